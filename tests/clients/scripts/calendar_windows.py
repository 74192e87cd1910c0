"""Compares calendar windows with those of pandas, in years in which zones changed their clocks in unusual ways.
Argument: the Python example of the guide on time series, which defines `Resample`."""
import os
import random
import sys
import time

import pandas as pd
from rethinkdb import r

ZONES = {
    "Europe/Berlin": 2024,
    "America/New_York": 1969,
    "America/Sao_Paulo": 2018,  # Midnight is skipped.
    "Asia/Beirut": 2021,  # The same, and the last hour of a day is repeated.
    "America/Havana": 2024,  # Midnight is repeated.
    "America/St_Johns": 2009,  # Clocks are set back a minute after midnight.
    "Australia/Lord_Howe": 2024,  # Clocks change by half an hour.
    "America/Caracas": 2016,  # The same, but only once.
    "Asia/Kathmandu": 2024,  # The offset is +05:45.
    "Africa/Casablanca": 2018,  # Four changes in a year.
    "Pacific/Apia": 2011,  # 30 December is skipped.
    "UTC": 2024,
}
UNITS = {"day": "D", "week": "W-MON", "month": "MS", "quarter": "QS", "year": "YS"}
PATIENCE_SECONDS = 120

conn = r.connect("127.0.0.1", int(os.environ["PHOTONDB_PORT"]))


def readings(zone: str, year: int) -> pd.Series:
    """Numbers at random times in 14 months with a gap, and densely around each change of the clocks."""
    chance = random.Random(zone)
    hours = pd.date_range(f"{year}-01-10", f"{year + 1}-03-01", freq="h", tz="UTC").as_unit("ms")
    offsets = pd.Series(hours.tz_convert(zone).tz_localize(None) - hours.tz_localize(None), index=hours)
    times = {hour + chance.randrange(3_600_000) for hour in chance.sample(hours[hours.month != 8].asi8.tolist(), 300)}
    for change in hours[offsets.diff().abs() > pd.Timedelta(0)].asi8.tolist():
        edges = [change + quarter * 900_000 for quarter in range(-12, 12)]
        times.update(edges + [edge - 1 for edge in edges])
    index = pd.to_datetime(sorted(times), unit="ms", utc=True).as_unit("ms").tz_convert(zone)
    return pd.Series([chance.randrange(100) for _ in index], index=index)


def windows(series: pd.Series, unit: str) -> list[tuple[str, int, int]]:
    """The start, the count and the sum of each window."""
    zone = series.index.tz
    # pandas turns a skipped day into an empty window in the wrong place, so it gets the local times of that zone.
    is_local = str(zone) == "Pacific/Apia"
    source = series.tz_localize(None) if is_local else series
    steps = source.resample(UNITS[unit], closed="left", label="left").agg(["count", "sum"])
    if is_local:
        steps = steps.drop(pd.Timestamp("2011-12-30"), errors="ignore").tz_localize(zone)
    return [(start.isoformat(), count, total) for start, count, total in steps.itertuples()]


def compare(what: str, found: list, expected: list) -> None:
    assert found == expected, f"{what}: {sorted(set(found) ^ set(expected))[:6]}"


def start_rollups(table: str, zone: str, series: pd.Series) -> None:
    r.table_create(table, durability="soft").run(conn)
    times = (r.epoch_time(ms / 1000) for ms in series.index.asi8.tolist())
    r.table(table).insert([{"ts": ts, "t": t} for ts, t in zip(times, series.tolist())]).run(conn)
    rule = {"time": "ts", "every": 1, "timezone": zone, "fields": ["t"]}
    rules = [rule | {"into": f"{table}_{unit}", "unit": unit} for unit in UNITS]
    result = r.table(table).config().update({"rollups": rules}).run(conn)
    assert result["replaced"] == 1, result


def rolled_up(table: str, documents: int) -> list[tuple[str, int, int]]:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while r.branch(r.table_list().contains(table), r.table(table).sum("count"), 0).run(conn) < documents:
        assert time.monotonic() < deadline, f"{table} is incomplete"
        time.sleep(0.1)
    rows = r.table(table).order_by("id").map(lambda row: [row["ts"].to_iso8601(), row["count"], row["t"]["sum"]])
    return [tuple(row) for row in rows.run(conn)]


def resampled(term: type, table: str, unit: str, zone: str) -> list[tuple[str, int, int]]:
    counts, sums = (
        term(r.table(table), "ts", "t", 1, unit=unit, timezone=zone, **options)
        for options in ({"method": "count"}, {"method": "sum", "fill": 0})
    )
    # The server writes the times, because the driver misreads negative offsets with minutes.
    rows = r.map(counts, sums, lambda count, total: [count["time"].to_iso8601(), count["value"], total["value"]])
    return [tuple(row) for row in rows.run(conn)]


def main() -> None:
    r.table_create("measurements").run(conn)
    example = {"r": r, "conn": conn}
    exec(sys.argv[1], example)  # noqa: S102
    assert example["months"] == []
    all_series = {zone: readings(zone, year) for zone, year in ZONES.items()}
    for zone, series in all_series.items():
        start_rollups(zone.replace("/", "_"), zone, series)
    for zone, series in all_series.items():
        table = zone.replace("/", "_")
        for unit in UNITS:
            expected = windows(series, unit)
            compare(f"resample by {unit} in {zone}", resampled(example["Resample"], table, unit, zone), expected)
            filled = [window for window in expected if window[1] > 0]
            compare(f"rollup by {unit} in {zone}", rolled_up(f"{table}_{unit}", len(series)), filled)
    print(len(ZONES), "zones are equal")


main()
