import { execFileSync } from "node:child_process";
import type { Page } from "@playwright/test";
import { createTable, expect, expectAccessible, open, query, test, type } from "./support";

/** The forms in which the two drivers differ from the explorer. */
const VALUES = [
  'r.db("test").table("items").filter(r.row("n").gt(1).and(r.row("n").eq(3).not()).or(false), {default: true}).orderBy(r.desc("n")).limit(2).coerceTo("array")',
  'items.between(1, r.maxval, {leftBound: "open"}).order_by({index: r.desc("id")})["n"].coerceTo("array")',
  'items.getAll(r.args([1, 2])).map(a => ({n: items.filter(b => b("n").lt(a("n"))).count()})).sum("n")',
  'items.group(function (item) { const n = item("n"); return n.mod(2); }).count().ungroup()',
  "[1, 2].fold(0, (sum, n) => sum.add(n), {emit: (sum, n, next) => [next]}).map(twice).append(twice(4))",
  String.raw`r.expr({"__proto__": null, self: true, "a'\"\\\n": "é😀", nested: {list: [[], {}, -1.5e-7]}})`,
  '[new Date("2024-05-06").toISO8601(), r.ISO8601("2024-05-06T01:00", {defaultTimezone: "+01:00"}).dayOfWeek().eq(r.monday)]',
  '[r.binary("hé").count(), r.add(r.args([1, 2])), r.and(), r.branch(null, 1, 2), r.do(() => 1), "a,b".split(","), r.point(1, 2).distance(r.point(1, 3), {unit: "km"})]',
  '[items.percentile(50, "n"), items.resample("at", "n", 2, {method: "count"})("value"), r.format("{a}", {a: "b"}), r.branch(true, items, items).get(1)]',
  'items.get(1).update({n: r.row("n"), gone: r.literal()}, {returnChanges: "always"})',
];
const DECLARATIONS = 'const items = r.table("items"), twice = n => n.mul(2)\n';
const PROGRAMS = { Python: "python3", JavaScript: "node" };

async function runShown(page: Page, program: string, password = ""): Promise<string> {
  await page.getByRole("button", { name: "Copy", exact: true }).click();
  await expect(page.getByRole("button", { name: "Copied" })).toBeVisible();
  const input = await page.evaluate(() => navigator.clipboard.readText());
  return execFileSync(program, ["-"], { input, encoding: "utf8", env: { ...process.env, PHOTONDB_PASSWORD: password } });
}

test.describe.configure({ mode: "serial" });
test.use({ permissions: ["clipboard-read", "clipboard-write"] });

test("copied code returns the same results with the official drivers", async ({ page, request }) => {
  await createTable(request, "items", "r.range(6).map(n => ({id: n, n: n, at: r.epochTime(n)}))");
  const queries = [...VALUES.map((text) => `${text}.toJSON()`), 'items.orderBy({index: "id"}).map(item => item.toJSON())'];
  const expected = (await Promise.all(queries.map((text) => query(request, `${DECLARATIONS};${text}`)))).flat();
  await open(page, "explorer");
  await type(page, "ReQL query", [DECLARATIONS, ...queries].join(";\n"));
  for (const [language, program] of Object.entries(PROGRAMS)) {
    await page.getByRole("button", { name: /^Code/ }).click();
    await page.getByRole("menuitem", { name: `Copy as ${language}` }).click();
    const lines = (await runShown(page, program)).trimEnd().split("\n");
    expect(lines.map((line) => (language === "Python" ? line : JSON.parse(line))), language).toEqual(expected);
    await page.keyboard.press("Escape");
  }
});

test("the panel connects through the real ports, and names the flags of closed ones", async ({ page, request }) => {
  await query(request, 'r.db("rethinkdb").table("users").get("admin").update({password: "two words"})');
  await page.request.post("/api/login", { data: { user: "admin", password: "two words" } });
  await open(page, "dashboard");
  await page.getByRole("button", { name: "Connect" }).click();
  for (const [client, program] of Object.entries({ ...PROGRAMS, HTTP: "sh" })) {
    await page.getByRole("button", { name: client }).click();
    expect(await runShown(page, program, "two words")).toContain(client === "HTTP" ? '"test"' : "items");
  }
  await page.getByRole("button", { name: "Redis" }).click();
  await expect(page.getByRole("dialog")).toContainText(`-p ${process.env["PHOTONDB_TEST_RESP_PORT"]} `);
  await page.getByRole("button", { name: "Firebase closed" }).click();
  await expect(page.getByRole("dialog")).toContainText("--tree-port");
  await expectAccessible(page, "connect");
});
