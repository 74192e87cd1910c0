import { describe, expect, it } from "vitest";
import type { Document, Json } from "../api/types";
import { Seeded } from "../lib/seeded";
import type { Declarations } from "../table/declarations";
import { parseCells, printCells, valueOfKind, valueOfType, type CellText } from "../text";
import { checkSize, checkUnchanged, editsOfBlock, fillRange, KeyChange, PASTED_ROWS_MAX, type Block } from "./pasting";

describe("the clipboard", () => {
  const cases: [string, CellText[][]][] = [
    ["", [[null]]],
    ["a", [["a"]]],
    ["a\r\n", [["a"]]],
    ["a\n\n", [["a"], [null]]],
    ["a\t\r\n\tb\r\n", [["a", null], [null, "b"]]],
    ["a\t", [["a", null]]],
    ['"two\r\nlines"\t"say ""hi"""\n', [["two\nlines", 'say "hi"']]],
    ['"Heroes"\t5" disk\t""', [['"Heroes"', '5" disk', ""]]],
    ['"open\tb\nc', [['"open', "b"], ["c"]]],
    ['"a" and "b"\tc', [['"a" and "b"', "c"]]],
  ];
  it.each(cases)("reads %j", (text, rows) => expect(parseCells(text)).toEqual(rows));

  const PIECES = ["a", "é", "😀", " ", "\t", "\n", '"', '""', ",", "\\", "0"];
  const quoted = (cell: string): string => `"${cell.replaceAll('"', '""')}"`;
  const writers: [string, RegExp, (cell: string) => boolean][] = [
    ["quotes each cell with a quote", /["\t\n]/, () => true],
    // Then a cell that begins with a quote is ambiguous.
    ["only quotes for tabs and line breaks", /[\t\n]/, (cell) => !cell.startsWith('"') || /[\t\n]/.test(cell)],
  ];
  it.each(writers)("returns the cells of a program that %s", (_, needsQuotes, isClear) => {
    for (let seed = 0; seed < 2000; seed++) {
      const random = new Seeded(seed);
      const width = 1 + random.below(4);
      const cells = Array.from({ length: 1 + random.below(4) }, () => Array.from({ length: width }, () => random.text(PIECES, 4)).map((cell) => (isClear(cell) ? cell : `x${cell}`)));
      const lineEnd = random.pick(["\n", "\r\n"]);
      const lines = cells.map((row) => row.map((cell) => (needsQuotes.test(cell) ? quoted(cell) : cell)).join("\t"));
      const end = lines.at(-1) === "" || random.below(2) === 0 ? lineEnd : "";
      expect(parseCells(lines.join(lineEnd) + end), `seed ${seed}`).toEqual(cells.map((row) => row.map((cell) => cell || null)));
    }
  });

  it("returns the cells that the grid has copied", () => {
    for (let seed = 0; seed < 2000; seed++) {
      const random = new Seeded(seed);
      const width = 1 + random.below(3);
      const cells = Array.from({ length: 1 + random.below(3) }, () => Array.from({ length: width }, () => random.pick([null, random.text(PIECES, 3), random.text(PIECES, 3)])));
      expect(parseCells(printCells(cells)), `seed ${seed}`).toEqual(cells);
    }
  });

  it("loses nothing but separators and quotes of any text", () => {
    const content = (text: string): string => text.replaceAll(/["\t\r\n]/g, "");
    for (let seed = 0; seed < 2000; seed++) {
      const text = new Seeded(seed).text([...PIECES, "\r"], 20);
      expect(content(parseCells(text).flat().join("")), `seed ${seed}`).toBe(content(text));
    }
  });
});

describe("a text", () => {
  const accepted: [string, string, Json][] = [
    ["text", " 007 ", " 007 "],
    ["varchar(3)", "TRUE", "TRUE"],
    ["integer", " 1e3 ", 1000],
    ["bigint", "9007199254740993", "9007199254740993"],
    ["numeric(38, 18)", "1234567890.123456789", "1234567890.123456789"],
    ["double precision", "0.30000000000000004", 0.1 + 0.2],
    ["boolean", "FALSE", false],
    ["date", "2024-02-29", "2024-02-29"],
    ["timestamptz", "2024-01-02 10:00:00.123456+01:00", "2024-01-02T10:00:00.123456+01:00"],
    ["timestamp", "2024-01-02", "2024-01-02T00:00Z"],
    ["jsonb", '{"a": [1]}', { a: [1] }],
    ["text[]", '["a"]', ["a"]],
  ];
  it.each(accepted)("becomes a %s: %s", (type, text, value) => expect(valueOfType(type, text)).toEqual(value));

  const refused = [["integer", "1.5"], ["integer", "0x10"], ["numeric", "1,000"], ["real", ""], ["boolean", "maybe"], ["date", "2023-13-01"], ["date", "1/2/2024"], ["timestamp", "noon"], ["jsonb", "{"]];
  it.each(refused)("is no %s: %s", (type, text) => expect(() => valueOfType(type, text)).toThrow(/^Write|not valid JSON/));
  it("is no day that the calendar lacks", () => expect(() => valueOfType("date", "2023-02-29")).toThrow("The day 2023-02-29 does not exist."));

  it("is not rounded in a field without a type", () => expect(() => valueOfKind("number", "9007199254740993")).toThrow("digits"));
});

describe("a block", () => {
  const table: Declarations = { primary_key: "id", columns: [{ name: "id", type: "integer" }, { name: "name", type: "text", nullable: false }, { name: "age", type: "integer" }] };
  const block = (text: string, columns = ["name", "age", "code"]): Block => ({ cells: parseCells(text), table, columns, kinds: new Map([["code", "number"]]) });
  const stored: Document[] = [{ id: 1, name: "Ann", age: 30, code: "007" }, { id: 2, name: "Bob" }];
  const results = (pasted: Block): (Document | null)[] => editsOfBlock(pasted, stored).map(({ after }) => after);

  it("follows the declared type, then that of the cell, then that of the column", () => {
    expect(results(block("1\t2\t008\n3\t4\t009\n5\t6"))).toEqual([{ id: 1, name: "1", age: 2, code: "008" }, { id: 2, name: "3", age: 4, code: 9 }, { name: "5", age: 6 }]);
  });

  it("clears cells, adds no empty fields, and skips what has not changed", () => {
    expect(results(block("\t\t\nBob\t\t"))).toEqual([{ id: 1, name: "", age: null, code: null }]);
  });

  it("tells an empty text from a blank cell", () => {
    expect(results(block('""\t""\t""'))).toEqual([{ id: 1, name: "", age: null, code: "" }]);
  });

  it("fills a range only with a single value", () => {
    const range = { top: 1, bottom: 3, left: 0, right: 2 };
    expect(fillRange([["a"]], range)).toEqual([["a", "a"], ["a", "a"]]);
    expect(fillRange([["a", "b"]], range)).toEqual([["a", "b"]]);
    expect(() => fillRange([["a"]], { ...range, bottom: 5000 })).toThrow("4,999 rows");
  });

  it("names the cell that it refuses", () => {
    expect(() => results(block("a\t1\nb\tmany"))).toThrow("Row 2 of the block has “many” for age. Write a whole number");
  });

  it("may repeat a primary key, but not change it", () => {
    expect(results(block("1\tAmy", ["id", "name"]))).toMatchObject([{ id: 1, name: "Amy" }]);
    expect(() => results(block("9\tAmy", ["id", "name"]))).toThrow(KeyChange);
  });

  it("must fit the grid", () => {
    expect(() => checkSize(block("a\t1\t2\t3"))).toThrow("4 columns");
    expect(() => checkSize(block("a\t1\t2\t"))).not.toThrow();
    expect(() => checkSize(block("a\n".repeat(PASTED_ROWS_MAX + 1)))).toThrow("1,001 rows");
  });

  it("keeps the changes of others, or stops", () => {
    const current = [{ ...stored[0], age: 31 }];
    expect(checkUnchanged(block("x"), stored.slice(0, 1), current)).toEqual(current);
    expect(() => checkUnchanged(block("x\t1"), stored.slice(0, 1), current)).toThrow("changed age");
    expect(() => checkUnchanged(block("x"), stored.slice(0, 1), [null])).toThrow("deleted");
  });
});
