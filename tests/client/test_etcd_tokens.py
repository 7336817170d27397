"""The token's header field against the plain HPACK encoder, and which refusals stop requests."""

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvbench.client import etcd_tokens
from kvbench.jit.records import new_table
from kvbench.wire import hpack

pytestmark = pytest.mark.kernels
TOKENS = st.binary() | st.just(b"x" * etcd_tokens.TOKEN_BYTES_MAX)


@given(st.lists(TOKENS, min_size=1, max_size=4))
def test_the_latest_token_is_sent_until_it_is_refused(texts):
    token = new_table(etcd_tokens.Token, 1)[0]
    for generation, text in enumerate(texts, 1):
        etcd_tokens.publish(token, text)
        block = np.zeros(etcd_tokens.room_needed(token), np.uint8)
        end = etcd_tokens.write(token, generation, block, 0)
        assert bytes(block[:end]) == (hpack.literal(b"token", text, False) if text else b"")
        etcd_tokens.refuse(token, generation - 1)
        assert not etcd_tokens.is_refused(token)
        etcd_tokens.refuse(token, generation)
        assert etcd_tokens.is_refused(token)
