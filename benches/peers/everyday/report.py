"""The times, their ratios and the comparison of answers, as Markdown."""

from dataclasses import dataclass
from itertools import pairwise, zip_longest
from statistics import geometric_mean

from peers.everyday.measurement import Failed, Measured, Outcome, Results
from peers.everyday.query import Form
from peers.tables import duration, grid, rounded


@dataclass(frozen=True)
class Goal:
    """Limits the cost of the naive form, relative to the cheapest of some others."""

    title: str
    baselines: tuple[Form, ...]
    ratio_max: int

    def ratio(self, outcomes: dict[Form, Outcome]) -> float | None:
        finished = measured(outcomes)
        baselines = [finished[form].processor_ns for form in self.baselines if form in finished]
        if Form.NAIVE not in finished or not baselines:
            return None
        return finished[Form.NAIVE].processor_ns / min(baselines)

    def cell(self, ratio: float | None) -> str:
        if ratio is None:
            return ""
        return f"**{rounded(ratio)}**" if ratio > self.ratio_max else rounded(ratio)


GOALS = [
    Goal("naive ÷ hand-written", (Form.TUNED,), 3),
    Goal("naive ÷ faster peer", (Form.POSTGRESQL, Form.MONGODB), 2),
]


def measured(outcomes: dict[Form, Outcome]) -> dict[Form, Measured]:
    return {form: outcome for form, outcome in outcomes.items() if isinstance(outcome, Measured)}


def time_cell(outcome: Outcome) -> str:
    if isinstance(outcome, Measured):
        return duration(outcome.processor_ns)
    return "failed" if isinstance(outcome, Failed) else "timed out"


def markdown(results: Results) -> str:
    forms = list(next(iter(results.values())))
    goals = [goal for goal in GOALS if any(form in forms for form in goal.baselines)]

    lines = []
    for name, outcomes in results.items():
        row_count = next((f"{len(each.rows):,}" for each in measured(outcomes).values()), "")
        times = [time_cell(outcomes[form]) for form in forms]
        lines.append([name, row_count, *times, *(goal.cell(goal.ratio(outcomes)) for goal in goals)])

    # Means can only be compared if they cover the same queries.
    complete = [outcomes for outcomes in results.values() if len(measured(outcomes)) == len(forms)]
    if complete:
        times = [duration(geometric_mean(measured(each)[form].processor_ns for each in complete)) for form in forms]
        ratios = [rounded(geometric_mean(filter(None, map(goal.ratio, complete)))) for goal in goals]
        lines.append([f"geometric mean of the {len(complete)} that all finished", "", *times, *ratios])

    parts = [grid(["server CPU for each query", "rows", *forms, *(goal.title for goal in goals)], lines), ""]
    for goal in goals:
        met = sum(ratio is not None and ratio <= goal.ratio_max for ratio in map(goal.ratio, results.values()))
        parts.append(f"* {goal.title} is at most {goal.ratio_max} for {met} of {len(results)} queries.")
    return "\n".join(parts)


def faults(results: Results) -> list[str]:
    """Describes the failed queries, and the first row in which two answers differ."""
    found = []
    for name, outcomes in results.items():
        for form, outcome in outcomes.items():
            if isinstance(outcome, Failed):
                found.append(f"{name} failed as {form}: {outcome.message}")

        finished = measured(outcomes)
        for left, right in pairwise(finished):
            for left_row, right_row in zip_longest(finished[left].rows, finished[right].rows, fillvalue="no row"):
                if left_row != right_row:
                    found.append(f"{name}: {left} returns {left_row}, but {right} returns {right_row}")
                    break
    return found
