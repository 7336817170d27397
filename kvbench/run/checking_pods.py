"""``check = true`` for pods: what their history came to, as any checked run says it."""

from pathlib import Path

from kvbench.control.history import Followed
from kvbench.run.checking import PROOF, PROOFS_MAX, Checked, nothing_lost

NOT_FOLLOWED = Followed("unknown", undecided=("the pods were not followed to the end of their phase",))


def checked_pods(followed: Followed | None, folder: Path) -> Checked:
    """The summary's ``check``. Writes PROOF to ``folder`` unless all is well."""
    found = followed or NOT_FOLLOWED
    sentence = sentence_of(found)
    if found.verdict != "ok":
        others = [*found.violations[PROOFS_MAX:], *found.undecided]
        parts = [sentence, *found.proofs[:PROOFS_MAX], *(["\n".join(["Also:", *others])] if others else [])]
        (folder / PROOF).write_text("\n\n".join(parts) + "\n", encoding="utf-8")
    return Checked(
        verdict=found.verdict,
        sentence=sentence,
        operations=found.versions,
        events=0,
        keys=found.pods,
        lost_keys=found.vanished,
        members_equal=None,
        duration_s=found.duration_s,
        history_bytes=found.memory_bytes,
        history_cpu_ns_per_operation=1e9 * found.cpu_s / max(found.versions, 1),
        violations=found.violations,
        undecided=found.undecided,
        not_checked=found.not_checked,
        rolled_back_writes=found.rolled_back_writes,
        deleted_keys=found.deleted_pods,
    )


def sentence_of(found: Followed) -> str:
    """What came of it, in a sentence."""
    if found.verdict == "unknown":
        return f"unknown: {found.undecided[0]}"
    how = f"followed through {found.versions:,} versions" if found.versions else "read back"
    followed = f"{found.pods:,} pods {how}"
    if found.verdict == "violated":
        return f"WRONG: {found.violations[0]}; {followed}"
    cost = f" (that took {found.cpu_s:.1f} s of CPU time"
    cost += f" and {found.memory_bytes / 1e6:,.0f} MB of memory)" if found.memory_bytes else ")"
    left_out = f"; not checked: {', '.join(found.not_checked)}" if found.not_checked else ""
    details = f", each bound once{cost}" if found.versions else ""
    return f"{nothing_lost(found.rolled_back_writes, found.deleted_pods)}: {followed}{details}{left_out}"
