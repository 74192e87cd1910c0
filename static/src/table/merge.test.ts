import { expect, it } from "vitest";
import { mergeEdits } from "./merge";

it("keeps the changes of both users, also in nested objects", () => {
  const base = { id: 1, a: 1, b: 1, gone: 1, home: { city: "Oslo", zip: 1 } };
  const mine = { id: 1, a: 2, b: 1, gone: 1, home: { city: "Riga", zip: 1 } };
  const theirs = { id: 1, a: 1, b: 2, added: null, home: { city: "Oslo", zip: 2 } };
  const { document, changes } = mergeEdits(base, mine, theirs);
  expect(document).toEqual({ id: 1, a: 2, b: 2, added: null, home: { city: "Riga", zip: 2 } });
  expect(changes.map(({ path, conflicts }) => [path.join("."), conflicts])).toEqual([["b", false], ["gone", false], ["home.zip", false], ["added", false]]);
});

it("marks the fields that both have changed differently", () => {
  const { document, changes } = mergeEdits({ a: 1, b: 1, c: 1 }, { a: 2, b: 3 }, { a: 2, b: 4, c: 5 });
  expect(document).toEqual({ a: 2, b: 3 });
  expect(changes.map(({ conflicts }) => conflicts)).toEqual([false, true, true]);
});

it("merges fields with the names of inherited properties", () => {
  const theirs = JSON.parse('{"__proto__": {"a": 1}, "constructor": 2}');
  expect(JSON.stringify(mergeEdits({}, {}, theirs).document)).toBe('{"__proto__":{"a":1},"constructor":2}');
});
