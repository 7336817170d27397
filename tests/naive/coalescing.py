"""The pause of an open loop, as the manual states it."""

from fractions import Fraction


def pause_ns(fastest_ns, answers_per_s):
    pause = min(100_000, fastest_ns // 2)
    batch = answers_per_s * Fraction(pause, 10**9)
    return pause if pause >= 30_000 and batch >= 3 else 0
