"""The costs and their ratios to a baseline, as Markdown."""

from statistics import geometric_mean

from peers.tables import duration, grid

# The CPU time in nanoseconds, by the titles of a case and of an interface.
Costs = dict[str, dict[str, float]]


def markdown(costs: Costs, baseline: str) -> str:
    ratios = {
        (case, interface): cost / row[baseline]
        for case, row in costs.items()
        for interface, cost in row.items()
        if baseline in row and interface != baseline
    }

    def cell(case: str, interface: str) -> str:
        ratio = ratios.get((case, interface))
        return duration(costs[case][interface]) + ("" if ratio is None else f" ({ratio:.2f})")

    interfaces = list(next(iter(costs.values())))
    rows = [[case, *(cell(case, interface) for interface in interfaces)] for case in costs]
    if not ratios:
        return grid(["server CPU", *interfaces], rows) + "\n"
    worst = max(ratios, key=ratios.__getitem__)
    return (
        f"{grid([f'server CPU (÷ {baseline})', *interfaces], rows)}\n\n"
        f"* Geometric mean of the ratios: {geometric_mean(ratios.values()):.2f}\n"
        f"* Worst ratio: {ratios[worst]:.2f}, for {' through '.join(worst)}\n"
    )
