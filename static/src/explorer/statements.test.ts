import { expect, it } from "vitest";
import { placeOf } from "./place";
import { meantTable } from "./spelling";
import { locate, statementsOf } from "./statements";

const texts = (...parameters: Parameters<typeof statementsOf>): string[] => statementsOf(...parameters).map(({ text }) => text);

it("splits any two queries at any separator, and nowhere else", () => {
  const queries = ['r.table("a;\\"b")\n  // c;\n  .count()', "r.\nnow()", "r.do(x => { const y = x;\nreturn y; })", 'r.expr({a: 1})\n("a")', "`a\n;b`", "new\nDate()", "1"];
  for (const first of queries) {
    for (const second of queries) {
      for (const separator of [";", "\n", ";;\r\n", " // it's\n", " /* ; */;"]) expect(texts(first + separator + second + separator)).toEqual([first, second]);
    }
  }
});

it("sends the declarations that a query needs", () => {
  const script = "const a = 1, b =\n2\nlet c = a.add(b); var count = 3\nr.now()\nlet a = 4\nc.count(a)";
  const last = "const a = 1, b =\n2;\nlet c = a.add(b);\nlet a = 4;\nc.count(a)";
  expect(texts(script)).toEqual(["r.now()", last]);
  expect(texts(script, { from: script.indexOf("c.count"), to: script.length })).toEqual([last]);
  expect(texts("const a = 1 // nothing")).toEqual([]);
});

it("finds an error in the script", () => {
  const script = '// é😀\nconst a = "ü"\n\na.wrong()';
  const places = statementsOf(script).map((statement) => {
    const offset = statement.text.indexOf("wrong") + 1;
    return placeOf(locate({ kind: "", message: "", position: { offset, line: 2, column: 3 } }, statement, script), script);
  });
  expect(places.map((place) => script.slice(place?.from, place?.to))).toEqual(["wrong"]);
});

it("proposes a table for a misspelt name", () => {
  const tables = [{ db: "shop", name: "movies" }, { db: "test", name: "movies" }, { db: "shop", name: "orders" }];
  expect(["Moveis", "orders", "people"].map((name) => meantTable(`Table \`test.${name}\` does not exist.`, tables))).toEqual(["test.movies", "shop.orders", null]);
});
