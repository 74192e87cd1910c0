import { describe, expect, it } from "vitest";
import type { Json } from "../api/types";
import { parseNotation, printNotation } from "./notation";

const time = (epoch_time: number, timezone = "+00:00"): Json => ({ $reql_type$: "TIME", epoch_time, timezone });
const binary = (data: string): Json => ({ $reql_type$: "BINARY", data });
const shape = (type: string, coordinates: Json): Json => ({ $reql_type$: "GEOMETRY", type, coordinates });
const RING = [[0, 0], [0, 1], [1, 1], [0, 0]];

describe("the notation of documents", () => {
  it("writes special values as ReQL does", () => {
    const cases: [Json, string][] = [
      [time(0), 'r.ISO8601("1970-01-01T00:00:00.000+00:00")'],
      [time(1600000000.123, "+05:30"), 'r.ISO8601("2020-09-13T17:56:40.123+05:30")'],
      [binary("SGVsbG8="), 'r.binary("Hello")'],
      [binary("AP8="), 'Buffer.from("AP8=", "base64")'],
      [binary(""), 'r.binary("")'],
      [shape("Point", [10.75, -59.9]), "r.point(10.75, -59.9)"],
      [shape("LineString", [[0, 0], [1, 1]]), "r.line([0,0], [1,1])"],
      [shape("Polygon", [RING]), "r.polygon([0,0], [0,1], [1,1])"],
      [shape("Polygon", [RING, RING]), `r.geojson(${JSON.stringify({ type: "Polygon", coordinates: [RING, RING] })})`],
    ];
    for (const [value, text] of cases) {
      expect(printNotation(value)).toBe(text);
      expect(parseNotation(text)).toEqual(value);
    }
  });

  it("writes JSON if a call would change the value", () => {
    for (const value of [time(0.0000001), time(1e20), { $reql_type$: "TIME", epoch_time: 0, timezone: "+00:00", more: 1 }]) {
      expect(JSON.parse(printNotation(value as Json))).toEqual(value);
    }
  });

  it("is otherwise JSON", () => {
    const value = { id: 1, "a\"b": [true, null, -1.5e-7, "é\n\u0001"], empty: {}, none: [], deep: [[{ a: 1 }]] };
    expect(printNotation(value)).toBe(JSON.stringify(value, null, 2));
    expect(parseNotation(JSON.stringify(value))).toEqual(value);
    expect(Object.keys(parseNotation('{"__proto__": 1}') as object)).toEqual(["__proto__"]);
  });

  it("accepts names without quotes", () => {
    expect(parseNotation('{owner: "author", read: [{_key: 1}]}')).toEqual({ owner: "author", read: [{ _key: 1 }] });
  });

  it("accepts common forms of times", () => {
    expect(parseNotation('r.ISO8601("2026-01-31 12:00Z")')).toEqual(time(1769860800));
    expect(parseNotation('r.ISO8601("2026-01-31T12:00:00-0330")')).toEqual(time(1769873400, "-03:30"));
    expect(() => parseNotation('r.ISO8601("2026-01-31")')).toThrow(/time zone/);
  });

  it("reports errors with their position", () => {
    const wrong: [string, RegExp, number][] = [
      ["", /expected a value in line 1, but the text ends/, 0],
      ['{"a": 1,\n 2: 2}', /a name in line 2, but found “2”/, 10],
      ['{"a": 1 "b": 2}', /“,” or “}”/, 8],
      ["[1, 2", /“,” or “]”/, 6],
      ["[1,]", /a value/, 3],
      ['"open', /not closed/, 0],
      ["r.now()", /`r.now` is not supported here/, 0],
      ['r.point("a", 1)', /longitude/, 0],
      ["1 2", /the end of the text/, 2],
      ["toString()", /not supported/, 0],
    ];
    for (const [text, message, position] of wrong) {
      let error: unknown;
      try {
        parseNotation(text);
      } catch (thrown) {
        error = thrown;
      }
      expect(error, text).toMatchObject({ message: expect.stringMatching(message), position: Math.min(position, text.length) });
    }
  });
});
