"""A study: workloads x targets x variants, made in blocks of random order, and the answer that their runs give.

``plan`` says which runs there are, ``folder`` which of them are made already, ``making`` makes the others. ``findings``
has what they say, by ``compare``; ``answer`` puts it into a sentence, ``documents`` into text, ``pictures`` draws it,
and ``publishing`` writes the files.
"""
