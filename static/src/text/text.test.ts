import { describe, expect, it } from "vitest";
import type { Document, Json } from "../api/types";
import { Seeded } from "../lib/seeded";
import { templateOf, type Declarations } from "../table/declarations";
import { columnOf, isRequired, type Column } from "../column/column";
import { printInterval, storedInterval } from "./interval";
import { printed, printKey, textOf } from "./printing";
import { parseEntry } from "./reading";

const time = (epoch_time: number): Document => ({ $reql_type$: "TIME", epoch_time, timezone: "+00:00" });

function column(type: string, labels?: string[]): Column {
  const sql = labels ? { columns: { c: { enumeration: { name: "mood", labels } } } } : {};
  return columnOf({ primary_key: "id", columns: [{ name: "c", type }], sql }, "c") as Column;
}

/** A type, a stored value, and the text that SQL returns for it. */
const VALUES: [string, Json, string][] = [
  ["boolean", false, "false"],
  ["smallint", -3, "-3"],
  ["bigint", 9_007_199_254_740_992, "9007199254740992"],
  ["bigint", "-0009007199254740993", "-9007199254740993"],
  ["real", 1e10, "1e+10"],
  ["real", 0.1, "0.1"],
  ["double precision", 1e10, "10000000000"],
  ["double precision", 1.5e-7, "1.5e-07"],
  ["double precision", "-Infinity", "-Infinity"],
  ["numeric(8, 2)", 1.1, "1.10"],
  ["numeric(8, 2)", "NaN", "NaN"],
  ["numeric(5, 0)", 100, "100"],
  ["numeric(30, 4)", "-12.5000", "-12.5000"],
  ["numeric(20, 0)", "1000", "1000"],
  ["numeric", "100.0000000000", "100"],
  ["numeric", "0.000000000001", "0.000000000001"],
  ["bytea", { $reql_type$: "BINARY", data: "3q2+7w==" }, "\\xdeadbeef"],
  ["date", time(1_710_028_800), "2024-03-10"],
  ["date", time(-63_517_824_000), "0044-03-15 BC"],
  ["timestamp", time(1_710_037_800), "2024-03-10 02:30:00"],
  ["timestamp", time(317_273_587_200.5), "12024-01-01 00:00:00.5"],
  ["timestamp", time(-0.25), "1969-12-31 23:59:59.75"],
  ["timestamptz", time(1_710_030_600.123456), "2024-03-10 00:30:00.123456+00"],
  ["time", "10:30:00.25", "10:30:00.25"],
  ["interval", "P7D", "7 days"],
  ["interval", "P1Y2M7DT3H4M5.5S", "1 year 2 mons 7 days 03:04:05.5"],
  ["interval", "P-1DT2H", "-1 days +02:00:00"],
  ["interval", "PT0S", "00:00:00"],
  ["uuid", "ae3c1df9-07fb-4b60-b149-2ba0e35fd5e7", "ae3c1df9-07fb-4b60-b149-2ba0e35fd5e7"],
  ["jsonb", "12", '"12"'],
  ["jsonb", { $json: "1234567890123456789" }, "1234567890123456789"],
  ["date", "Infinity", "infinity"],
];

describe("a declared column", () => {
  it.each(VALUES)("shows and reads a %s as SQL does: %j", (type, stored, text) => {
    expect(printed(column(type), stored).text).toBe(text);
    expect(parseEntry(column(type), textOf(column(type), stored))).toEqual(stored);
  });

  it.each(VALUES)("does the same in an array of %s: %j", (type, stored, text) => {
    const array = column(`${type}[]`);
    expect(textOf(array, [stored, null])).toBe(`[${text}, null]`);
    expect(parseEntry(array, `[${text}, null]`)).toEqual([stored, null]);
  });

  it("keeps any texts and JSON in an array", () => {
    const pieces = ['"', "\\", ",", "[", "}", " ", "\n", "null", "é"];
    for (let seed = 0; seed < 300; seed++) {
      const random = new Seeded(seed);
      const texts = Array.from({ length: random.below(4) }, () => random.text(pieces, 4));
      for (const [type, value] of [["text[]", texts], ["jsonb[]", [texts, { texts }]]] as [string, Json][]) {
        expect(parseEntry(column(type), textOf(column(type), value)), `seed ${seed}`).toEqual(value);
      }
    }
  });

  it.each([
    ["text[]", String.raw`{a, "b\"c",NULL,"NULL"}`, ["a", 'b"c', null, "NULL"]],
    ["interval[]", '{"8 days",-01:00}', ["P8D", "PT-1H"]],
    ["timestamptz", "2024-03-10 04:30+02", time(1_710_037_800)],
    ["timestamp", "2024-03-10 02:30+05", time(1_710_037_800)],
    ["jsonb", "null", { $json: null }],
    ["jsonb", "[0.1, 1e400, 0.10000000000000000001]", [0.1, { $json: "1".padEnd(401, "0") }, { $json: "0.10000000000000000001" }]],
    ["time", "9:30", "09:30:00"],
    ["uuid", "{AE3C1DF907FB4B60B1492BA0E35FD5E7}", "ae3c1df9-07fb-4b60-b149-2ba0e35fd5e7"],
  ])("reads other spellings of %s: %s", (type, text, stored) => expect(parseEntry(column(type), text)).toEqual(stored));

  it.each([["interval", "8 dais"], ["interval", "P"], ["time", "24:01"], ["uuid", "12"], ["bytea", "\\x1"], ["integer[]", "1, 2"], ["integer[]", "[[1]]"], ["integer[]", "[1,]"], ["date[]", "[2023-13-01]"]])(
    "says what a %s looks like: %s",
    (type, text) => expect(() => parseEntry(column(type), text)).toThrow(/^Write/),
  );

  it("names the words of an enum", () => {
    expect(column("text[]", ["sad", "ok"]).label).toBe("mood[]");
    expect(() => parseEntry(column("text[]", ["sad", "ok"]), "[ok, glad]")).toThrow("“glad” is not allowed. Choose “sad”, “ok”.");
  });

  it("shows a value of an unknown shape as JSON", () => expect(printed(column("interval"), { a: 1 }).text).toBe('{"a":1}'));
});

describe("an interval", () => {
  it.each([["1.5 months", "P1M15D"], ["1.5 weeks", "P10DT12H"], ["2h30m", "PT2H30M"], ["@ 1 day, 3 secs ago", "P-1DT-3S"], ["P1W", "P7D"], ["0.5 years", "P6M"]])("is read from %s", (text, stored) => {
    expect(storedInterval(text)).toBe(stored);
  });

  it("keeps its microseconds beside many hours", () => expect(printInterval("PT2000000000H0.000001S")).toBe("2000000000:00:00.000001"));
});

describe("a new document", () => {
  const table: Declarations = {
    primary_key: "_key",
    key_columns: ["shop", "n"],
    columns: [{ name: "shop", type: "text" }, { name: "n", type: "bigint", identity: true }, { name: "name", type: "text", nullable: false }, { name: "state", type: "text", nullable: false, default: "new" }, { name: "note", type: "text" }, { name: "twice", type: "integer" }],
    sql: { columns: { twice: { generated: "n * 2" } } },
  };

  it("requires what the server does not fill in, and proposes null only where it fits", () => {
    expect(table.columns?.filter(({ name }) => isRequired(columnOf(table, name) as Column)).map(({ name }) => name)).toEqual(["shop", "name"]);
    expect(templateOf(table)).toEqual({ note: null });
  });

  it("is named by the columns of its key", () => {
    expect(printKey(table, { shop: "a", n: "0009007199254740993" })).toBe("a, 9007199254740993");
    expect(printKey(table, { shop: "a" })).toBeNull();
  });
});
