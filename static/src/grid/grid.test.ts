import { expect, it } from "vitest";
import type { Json } from "../api/types";
import { href, parseRoute } from "../lib/route";
import { defaultOf, longNumbersOf } from "../table/declarations";
import { draftOf, exactNumber, parseDraft } from "../text";
import { nextSort, parseState, printState, type GridState } from "./address";
import { predicateOf, problemOf } from "./conditions";
import { arrange, DEFAULT_LAYOUT, mark, move, rankColumns } from "./layout";

it.each(["", "a.b", "-a,b", "?&#=%+ ", "__proto__", '"]', "eq", "é😀"])("keeps the name %j in the address", (name) => {
  const state: GridState = {
    filter: { conditions: [{ path: [name, null, name], operator: "ne", value: [name] }], text: "{a: '?'}" },
    sort: [{ column: name, descending: true }, { column: "b", descending: false }],
    layout: { order: [name, "b"], hidden: [name], pinned: [name] },
  };
  expect(parseState(parseRoute(href(["tables"], printState(state))).parameters)).toEqual({ ...state, damaged: 0 });
});

it.each(["", "[", "1", "[]", '["eq",1]', '["a","delete",1]', '["a","constructor",1]', '["a",{},"eq",1]'])("reports the damaged condition %j", (where) => {
  expect(parseState(new URLSearchParams({ where }))).toMatchObject({ filter: { conditions: [] }, damaged: 1 });
});

it("sorts ascending, descending, then not at all", () => {
  const both = nextSort(nextSort([], "a", false), "b", true);
  expect(nextSort(both, "a", true)).toEqual([{ column: "a", descending: true }, { column: "b", descending: false }]);
  expect(nextSort(nextSort(both, "b", false), "b", false)).toEqual([]);
});

it("moves and pins columns, and appends new ones", () => {
  const moved = move(DEFAULT_LAYOUT, ["a", "b", "c"], "a", "c");
  expect(arrange(["new", "a", "b"], moved)).toEqual(["b", "a", "new"]);
  const pinned = move(mark(moved, "pinned", "c", true), ["a", "b", "c"], "a", "c");
  expect(arrange(["a", "b", "c"], pinned)).toEqual(["a", "c", "b"]);
});

it("puts a generated key last, and a chosen one first", () => {
  const rows = [1, 2, 3].map((n) => ({ _id: `65a1b2c3d4e5f60718293a4${n}`, a: null, b: {}, n, titel: `Film ${n}` }));
  expect(rankColumns(rows, "_id")).toEqual(["titel", "n", "b", "_id", "a"]);
  expect(rankColumns(rows, "n")[0]).toBe("n");
});

it("reads back the draft of every value", () => {
  const time = { $reql_type$: "TIME", epoch_time: 1.5, timezone: "-05:00" };
  const values: Json[] = ["007", "", "null", " a\r\nb", -1e-9, 1e21, 2 ** 62, false, time, [time, { a: null }], { $reql_type$: "BINARY", data: "AP8=" }];
  expect(values.map((value) => parseDraft(draftOf(value)))).toEqual(values);
});

it.each([1.001, -0.000_001, 1_704_189_600.123_456, 1_704_189_600.999_999, 253_402_000_000.001])("keeps all digits of the time %d", (epoch_time) => {
  const time = { $reql_type$: "TIME", epoch_time, timezone: "+05:30" };
  expect(parseDraft(draftOf(time))).toEqual(time);
});

it("refuses drafts that would become another value", () => {
  for (const text of ["", "1,5", "9007199254740993"]) expect(() => parseDraft({ kind: "number", text })).toThrow(/number/);
  expect(() => parseDraft({ kind: "time", text: "1/2/2026" })).toThrow(/Write a time/);
  expect(() => parseDraft({ kind: "time", text: "2026-02-30" })).toThrow("The day 2026-02-30 does not exist.");
});

it("reads every notation of a long number without rounding", () => {
  const cases = { ".5": 0.5, " +5. ": 5, "-.50": -0.5, "-0": 0, "5E3": 5000, "0012.5e-1": 1.25, "1.2345678901234567891e17": "123456789012345678.91", "-1e17": "-100000000000000000", "1e-20": "0.00000000000000000001" };
  for (const [text, exact] of Object.entries(cases)) expect(exactNumber(text), text).toBe(exact);
  expect(exactNumber(1e-7)).toBe(1e-7);
});

it("knows which columns store numbers as texts", () => {
  const types = ["numeric", "numeric(16, 2)", "numeric(15, 2)", "numeric(20, 2)[]", "bigint", "text"];
  const table = { primary_key: "id", columns: types.map((type) => ({ name: type, type })) };
  expect(types.map((type) => longNumbersOf(table, type))).toEqual(["decimal", "decimal", null, null, "bigint", null]);
});

it("shows a default as SQL wrote it, unless ReQL has changed it", () => {
  const table = { primary_key: "id", sql: { columns: { n: { default: { sql: "1 + 1", reql: "2" } } } } };
  const defaults = [{ default: 2 }, { default: 3 }, { identity: true }, {}].map((setting) => defaultOf(table, { name: "n", type: "integer", ...setting }));
  expect(defaults).toEqual(["1 + 1", "3", "identity", null]);
});

it.each(["1,000", "", ".", "e5", "0x10", "1e999", "infinite", true, {}])("refuses to compare a long number with %j", (value) => {
  const table = { primary_key: "id", columns: [{ name: "n", type: "numeric(20, 2)" }] };
  for (const operator of ["eq", "ne", "gt"] as const) expect(predicateOf({ path: ["n"], operator, value }, table).text).toMatch(/^row => r.error.*not a number/);
  for (const operator of ["contains", "type", "empty"] as const) expect(problemOf({ path: ["n"], operator, value }, table)).toBeNull();
});

it("finds a long number that is not finite by its stored word", () => {
  const table = { primary_key: "id", columns: [{ name: "n", type: "numeric" }] };
  expect(predicateOf({ path: ["n"], operator: "eq", value: "Infinity" }, table).text).toBe('row => row("n").eq("Infinity")');
});
