/** Seeded property tests of the splitters for ReQL and SQL. With PHOTONDB_LONG, they search for longer, from a new seed. */
import { describe, expect, it } from "vitest";
import { sqlLossesOf } from "../sql/losses";
import { onlyReads, sqlStatementsOf } from "../sql/statements";
import { statementsOf } from "./statements";
import { tokenize } from "./tokens";

const IS_LONG = Boolean(import.meta.env["PHOTONDB_LONG"]);
const ROUNDS = IS_LONG ? 100_000 : 500;
const FRAGMENTS = [..."'\"`\\;()[]{}=.,$e1 \n\r\u200bİé😀", "//", "--", "/*", "*/", "$$", "$a$", "E'", "=>", "const ", "new", "; DROP TABLE t;"];

let state = IS_LONG ? Date.now() % 2 ** 32 : 1;

function below(limit: number): number {
  state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
  return Math.floor((state / 2 ** 32) * limit);
}

const oneOf = (...choices: string[]): string => choices[below(choices.length)] ?? "";
const several = (make: () => string, most = 4): string[] => Array.from({ length: 1 + below(most) }, make);
const noise = (most = 6): string => several(() => oneOf(...FRAGMENTS), most).join("");
const line = (start: string): string => `${start}${noise().replaceAll(/[\n\r]/g, "")}${oneOf("\n", "\r", "\r\n")}`;
const comment = (inner = ""): string => `/* ${noise().replaceAll("*", "")} ${inner} */`;

function property(name: string, check: () => void): void {
  it(name, { timeout: 600_000 }, () => {
    for (let round = 0; round < ROUNDS; round++) check();
  });
}

function expectAscending(spans: { start: number; end: number }[], text: string): void {
  const isSound = spans.every(({ start, end }, at) => (spans[at - 1]?.end ?? 0) <= start && start < end && end <= text.length);
  expect(isSound, JSON.stringify(text)).toBe(true);
}

describe("ReQL", () => {
  const blank = (): string => oneOf("", "\n", "\u200b", line("//"), comment());
  const texts = (script: string): string[] => statementsOf(script).map(({ text }) => text);

  function expression(depth = 2): string {
    if (depth === 0) return oneOf(JSON.stringify(noise()), `\`${noise().replaceAll(/[\\`$]/g, "\\$&")}\``, "1.5", "café", "名前", "new\nDate()");
    const inner = expression(below(depth));
    return oneOf(inner, `r.expr(${inner})${blank()}.${blank()}count()`, `r.do(x => { const y = ${inner};${blank()}return y })`, `r.expr([${blank()}${inner}])${blank()}(0)`);
  }

  property("finds the statements of a script", () => {
    const queries = several(() => expression());
    const script = queries.map((query) => query + blank() + oneOf(";", "\n", line("//")) + blank()).join("");
    expect(texts(script), JSON.stringify(script)).toEqual(queries);
  });

  property("sends exactly the declarations that are used", () => {
    const name = oneOf("a", "$b", "größe", "é", "表");
    const declaration = `${oneOf("const", "let", "var")} ${name}${blank()}=${blank()}${expression()}`;
    expect(texts(`${declaration}\nconst ${name}ü = ${expression()}\n${name}.count()`)).toEqual([`${declaration};\n${name}.count()`]);
  });

  property("divides any text in order", () => {
    const text = noise(30);
    expectAscending(tokenize(text), text);
    expectAscending(statementsOf(text).flatMap(({ pieces }) => pieces.slice(-1)).map(({ from, to }) => ({ start: from, end: to })), text);
  });
});

describe("SQL", () => {
  const blank = (): string => oneOf(" ", "\n", line("--"), comment(comment()));
  const operand = (): string =>
    oneOf(`'${noise().replaceAll("'", "''")}'`, `E'${noise().replaceAll(/['\\]/g, oneOf("\\$&", "$&$&"))}'`, `"${noise().replaceAll('"', '""')}"`, `$é€$${noise()}$é€$`, "$1", "a$b$", "İ", "date'\\'");

  property("finds the statements of a script, and those that empty a table", () => {
    const statements = several(() => oneOf(`SELECT${blank()}${several(operand).join(`,${blank()}`)}`, "DELETE FROM İ"));
    const sql = statements.map((statement) => blank() + statement + blank()).join(oneOf(";", ";;"));
    const deletions = statements.filter((statement) => statement.startsWith("DELETE"));
    expect(sqlStatementsOf(sql).map((words) => sql.slice(words[0]?.start, words.at(-1)?.end)), JSON.stringify(sql)).toEqual(statements);
    expect(sqlLossesOf(sql)).toEqual(deletions);
    expect(onlyReads(sql)).toBe(deletions.length === 0);
  });

  property("divides any text in order", () => {
    const text = noise(30);
    expectAscending(sqlStatementsOf(text).flat(), text);
  });
});

it("reads a comment that is never closed only once", () => {
  const text = `a ${"/* ;".repeat(100_000)}`;
  expect(statementsOf(text)).toHaveLength(1);
  expect(sqlStatementsOf(text)).toHaveLength(1);
});
