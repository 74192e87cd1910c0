import { describe, expect, it } from "vitest";
import type { Json } from "../api/types";
import { barsOf, binsOf, pointsOf, seriesOf, suggest, tableOf, ticks, type Chart } from "./chart";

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
    ["a single value", [5], null],
    ["no rows", [], null],
    ["objects only", [{ a: {} }, { a: {} }], null],
  ];
  for (const [name, rows, chart] of cases) {
    it(`fits ${name}`, () => expect(chartOf(rows)).toEqual(chart));
  }
});

it("counts or adds up what shares a name", () => {
  const table = tableOf([{ city: "a", n: 1 }, { city: "b", n: 5 }, { city: "a", n: 2 }, { n: 1 }]);
  expect(barsOf(table, { kind: "bars", x: "city", y: null }).bars).toMatchObject([{ label: "a", value: 2 }, { label: "b", value: 1 }]);
  expect(barsOf(table, { kind: "bars", x: "city", y: "n" }).bars).toMatchObject([{ label: "a", value: 3 }, { label: "b", value: 5 }]);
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

it("marks axes with round numbers", () => {
  expect(ticks(0, 100)).toEqual([0, 20, 40, 60, 80, 100]);
  expect(ticks(0.12, 0.31)).toEqual([0.15, 0.2, 0.25, 0.3]);
  expect(ticks(-3, 3)).toEqual([-2, 0, 2]);
  expect(ticks(5, 5).length).toBeGreaterThan(0);
});

it("draws groups as bars although one of them is null", () => {
  expect(suggest([null, "Drama", "Comedy"].map((group, reduction) => ({ group, reduction })))).toEqual({ kind: "bars", x: "group", y: "reduction" });
});
