import { expect, it } from "vitest";
import type { Document } from "../api/types";
import { printPath } from "../grid/conditions";
import { binsOf } from "./bins";
import { FIELDS_MAX, summarize } from "./schema";

const DOCUMENTS: Document[] = [
  { id: 1, city: "Oslo", age: 30, at: { $reql_type$: "TIME", epoch_time: 5, timezone: "+00:00" }, home: { zip: 1 }, tags: ["a", 2] },
  { id: 2, city: "Oslo", age: null, at: { $reql_type$: "TIME", epoch_time: 1, timezone: "+00:00" }, home: { zip: 2, floor: 3 } },
  { id: 3, city: "Riga", age: "old", home: "none" },
  { id: 4, city: "Oslo", age: 5 },
];

it("lists fields with their shares and types", () => {
  const fields = summarize(DOCUMENTS);
  expect(fields.map(({ path }) => printPath(path))).toEqual(["id", "city", "age", "home", "home.zip", "home.floor", "at", "tags", "tags[]"]);
  const field = (name: string): (typeof fields)[number] | undefined => fields.find(({ path }) => printPath(path) === name);
  expect(field("id")).toMatchObject({ share: 1, unique: true, range: ["1", "4"], types: [{ type: "number", share: 1 }] });
  expect(field("city")).toMatchObject({ unique: false, values: [{ text: "Oslo", share: 0.75 }, { text: "Riga", share: 0.25 }] });
  expect(field("age")?.types).toEqual([{ type: "number", share: 0.5 }, { type: "null", share: 0.25 }, { type: "string", share: 0.25 }]);
  expect(field("age")?.range).toBeNull();
  expect(field("at")).toMatchObject({ share: 0.5, range: ["1970-01-01 00:00:01.000Z", "1970-01-01 00:00:05.000Z"] });
  // One of the two `home` objects has a field `floor`.
  expect(field("home.floor")?.share).toBe(0.5);
  expect(field("tags[]")).toMatchObject({ share: 1, types: [{ type: "string", share: 0.5 }, { type: "number", share: 0.5 }] });
});

it("puts every number into one bar with round bounds", () => {
  for (const amounts of [[0.1, 0.3, 0.7, 1.2], [-89.2, 0, 145.6], [1, 1e9], [1e-9, 3e-9]]) {
    expect(binsOf(amounts, 1, false).reduce((sum, { share }) => sum + share, 0)).toBe(amounts.length);
  }
  expect(binsOf([0.3, 1.2], 2, false)[0]).toEqual({ from: 0.3, to: 0.4, share: 0.5 });
  for (const amounts of [[], [5, 5], [-1e308, 1e308]]) expect(binsOf(amounts, 1, false)).toEqual([]);
});

it("keeps values apart that look the same", () => {
  expect(summarize([1, 1, "1", "1"].map((size) => ({ size })))[0]?.values.map(({ value }) => value)).toEqual([1, "1"]);
});

it("stays small for documents that are dictionaries", () => {
  const dictionary = Object.fromEntries(Array.from({ length: 5000 }, (_, at) => [`key${at}`, at]));
  expect(summarize([dictionary])).toHaveLength(FIELDS_MAX);
  expect(summarize([])).toEqual([]);
});
