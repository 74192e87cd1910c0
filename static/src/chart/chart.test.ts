import { describe, expect, it } from "vitest";
import type { Json } from "../api/types";
import { calendarOf, printMoment } from "./calendar";
import { aligned, barsOf, binsOf, pointsOf, seriesOf, tableOf, type Chart } from "./chart";
import { suggest } from "./suggestion";

const time = (epoch_time: number): Json => ({ $reql_type$: "TIME", epoch_time, timezone: "+00:00" });
const chartOf = (rows: Json[]): Chart | null => suggest(tableOf(rows));

describe("the choice of a chart", () => {
  const cases: [string, Json[], Chart | null][] = [
    ["groups with a sum", [{ group: "Oslo", reduction: 3 }, { group: "Riga", reduction: 4 }], { kind: "bars", x: "group", y: "reduction" }],
    ["groups by a number", [{ group: 1, reduction: 3 }, { group: 2, reduction: 4 }], { kind: "bars", x: "group", y: "reduction" }],
    ["values over time", [{ id: 1, at: time(0), total: 3 }, { id: 2, at: time(9), total: 4 }], { kind: "line", x: "at", y: "total" }],
    ["rows of some categories", ["a", "a", "b", "a"].map((state, id) => ({ id, state, total: id })), { kind: "bars", x: "state", y: null }],
    ["two measures", [{ w: 1, h: 2 }, { w: 2, h: 3 }], { kind: "points", x: "w", y: "h" }],
    ["numbers alone", [1, 2, 3, 3], { kind: "histogram", x: "value", y: null }],
    ["one object of numbers", [{ a: 1, b: 2, c: "x" }], { kind: "bars", x: "field", y: "value" }],
    ["one group by a number", [{ group: 2024, reduction: 16 }], { kind: "bars", x: "group", y: "reduction" }],
    ["one group by a text", [{ group: "Oslo", reduction: 16 }], { kind: "bars", x: "group", y: "reduction" }],
    ["one year", [{ year: 2024, sum: 16 }], { kind: "bars", x: "year", y: "sum" }],
    ["groups by two fields", ["a", "b"].flatMap((city) => [1, 2].map((year) => ({ city, year, revenue: 5 }))), { kind: "bars", x: "city", y: "revenue", series: "year" }],
    ["a single value", [5], null],
    ["no rows", [], null],
    ["objects only", [{ a: {} }, { a: {} }], null],
  ];
  for (const [name, rows, chart] of cases) {
    it(`fits ${name}`, () => expect(chartOf(rows)).toEqual(chart));
  }
});

it("counts what shares a name, and combines it only on request", () => {
  const table = tableOf([{ city: "a", n: 1 }, { city: "b", n: 5 }, { city: "a", n: 2 }, { n: 1 }]);
  expect(barsOf(table, { kind: "bars", x: "city", y: null }).bars).toMatchObject([{ label: "a", value: 2 }, { label: "b", value: 1 }]);
  expect(barsOf(table, { kind: "bars", x: "city", y: "n" }).bars.map(({ value }) => value)).toEqual([1, 2, 5]);
  expect(barsOf(table, { kind: "bars", x: "city", y: "n", combination: "sum" }).bars).toMatchObject([{ label: "a", value: 3 }, { label: "b", value: 5 }]);
  const many = tableOf(Array.from({ length: 50 }, (_, id) => ({ name: `n${id}`, size: id })));
  const { bars, left_out } = barsOf(many, { kind: "bars", x: "name", y: "size" });
  expect([bars.length, bars[0]?.label, left_out]).toEqual([40, "n49", 10]);
});

it("orders points and fills ranges", () => {
  const table = tableOf([{ at: time(2), n: 1 }, { at: time(1), n: 5 }, { at: null, n: 5 }]);
  expect(pointsOf(table, { kind: "line", x: "at", y: "n" })).toEqual([[1000, 5], [2000, 1]]);
  const bins = binsOf(tableOf([0, 10, 10, 5]), { kind: "histogram", x: "value", y: null });
  expect([bins.length, bins[0]?.count, bins.at(-1)?.count]).toEqual([20, 1, 2]);
  expect(binsOf(tableOf([3, 3]), { kind: "histogram", x: "value", y: null })).toHaveLength(1);
});

it("draws a line for each share instead of one zigzag", () => {
  const table = tableOf([0, 1, 2].flatMap((day) => ["A", "B"].map((symbol, at) => ({ date: time(day), market: "X", price: day + 10 * at, symbol }))));
  const chart: Chart = { kind: "line", x: "date", y: "price", series: "symbol" };
  expect(suggest(table)).toEqual(chart);
  expect(seriesOf(table, chart)).toEqual([
    { label: "A", points: [[0, 0], [1000, 1], [2000, 2]] },
    { label: "B", points: [[0, 10], [1000, 11], [2000, 12]] },
  ]);
  expect(seriesOf(table, { ...chart, series: null })).toHaveLength(1);
});

it("keeps all points when it aligns series", () => {
  const columns = aligned([{ label: "A", points: [[1, 10], [1, 11], [3, 12]] }, { label: "B", points: [[1, 20], [2, 21]] }]);
  expect(columns).toEqual([[1, 1, 2, 3], [10, 11, null, 12], [null, 20, 21, null]]);
});

it("writes times in their own zone", () => {
  const printed = (...texts: string[]): string[] => {
    const calendar = calendarOf(texts.map((text) => ({ $reql_type$: "TIME", epoch_time: Date.parse(text) / 1000, timezone: text.slice(-6) })));
    return texts.map((text) => printMoment(Date.parse(text), calendar));
  };
  expect(printed("2026-03-29T00:00+01:00", "2026-03-30T00:00+02:00")).toEqual(["2026-03-29", "2026-03-30"]);
  expect(printed("1960-03-01T23:30-03:30")).toEqual(["1960-03-01 23:30:00"]);
});

it("draws groups as bars although one of them is null", () => {
  expect(suggest([null, "Drama", "Comedy"].map((group, reduction) => ({ group, reduction })))).toEqual({ kind: "bars", x: "group", y: "reduction" });
});
