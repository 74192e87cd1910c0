"""Measures the CPU time that a server spends on a query."""

import statistics
import time
from dataclasses import dataclass

from peers.error import BenchmarkError
from peers.everyday.answers import canonical_rows
from peers.everyday.query import Form, Query
from peers.everyday.sessions.interface import Session
from peers.processor import processor_ns

# A query that costs more gets only one turn after its warm-up.
SLOW_NS = 300e6
# A server is idle if it uses less than this share of a core during a sample.
IDLE_SHARE = 0.05
IDLE_SAMPLE_SECONDS = 0.2
IDLE_TIMEOUT_SECONDS = 60


@dataclass(frozen=True)
class Measured:
    processor_ns: float
    rows: list[str]


class TimedOut:
    pass


@dataclass(frozen=True)
class Failed:
    message: str


Outcome = Measured | TimedOut | Failed
# By the name of the query.
Results = dict[str, dict[Form, Outcome]]


@dataclass(frozen=True)
class Meter:
    session: Session
    process: int
    turn_seconds: float
    runs: int

    def measure(self, query: Query, form: Form) -> Outcome:
        try:
            warm_up = self.turn(query, form)
            turns = [self.turn(query, form)]
            if turns[0].processor_ns < SLOW_NS:
                turns += [self.turn(query, form) for _ in range(self.runs - 1)]
        except TimeoutError:
            self.wait_until_idle()
            return TimedOut()
        except BenchmarkError as error:
            return Failed(str(error))

        if any(turn.rows != warm_up.rows for turn in turns):
            return Failed("the answer changed when the query was repeated")
        return Measured(statistics.median(turn.processor_ns for turn in turns), warm_up.rows)

    def turn(self, query: Query, form: Form) -> Measured:
        before = processor_ns(self.process)
        deadline = time.monotonic() + self.turn_seconds
        rows = self.session.run(query, form)
        count = 1
        while time.monotonic() < deadline:
            self.session.run(query, form)
            count += 1
        return Measured((processor_ns(self.process) - before) / count, canonical_rows(query, rows))

    def wait_until_idle(self) -> None:
        """Otherwise, the next query would be charged for what remains of a load or a stopped query."""
        deadline = time.monotonic() + IDLE_TIMEOUT_SECONDS
        while time.monotonic() < deadline:
            before = processor_ns(self.process)
            time.sleep(IDLE_SAMPLE_SECONDS)
            if processor_ns(self.process) - before < IDLE_SHARE * IDLE_SAMPLE_SECONDS * 1e9:
                return
        raise BenchmarkError(f"the server is still busy after {IDLE_TIMEOUT_SECONDS} s without a query")
