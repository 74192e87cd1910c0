import { expect, test } from "vitest";
import { chainOf, stringOf } from "./chain";

const names = (text: string): string[] => chainOf(text).map(({ name }) => name);

test("only the outermost calls are links", () => {
  expect(names('// Totals\nr.table("a)").filter(row => row("n").count().gt(1))\n  .max("n")("n");')).toEqual(["table", "filter", "max", "bracket"]);
});

test("other texts have no links", () => {
  for (const text of ["", "r.", "r.table(", 'r.table("a").count', '[r.table("a")]', 'r.table("a") + 1', '"r".count()']) expect(names(text), text).toEqual([]);
});

test("a single string is an argument", () => {
  expect(chainOf('r.db("a").table("b", {}).get(1).count()').map(stringOf)).toEqual(["a", undefined, undefined, undefined]);
});
