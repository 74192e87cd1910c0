"""Lets the interfaces take turns, so that a change in the machine's load affects all alike."""

from collections.abc import Callable, Mapping
from statistics import median

# Works for about so many seconds, and returns the server's CPU time for each operation.
Turn = Callable[[float], float]

WARM_UP_SECONDS_MAX = 0.2
# A turn waits this long at most for the background work that earlier ones have caused.
SETTLE_SECONDS_MAX = 10


def medians_ns(turns: Mapping[str, Turn], runs: int, seconds: float) -> dict[str, float]:
    for turn in turns.values():
        turn(min(seconds, WARM_UP_SECONDS_MAX))
    rounds = [{name: turn(seconds) for name, turn in turns.items()} for _ in range(runs)]
    return {name: median(costs[name] for costs in rounds) for name in turns}
