import type { Locator, Page } from "@playwright/test";
import { createTable, expect, explore, exportAs, open, openRow, query, showJson, test, type } from "./support";

/** Names that JavaScript's objects inherit or treat specially. */
const INHERITED = ["__proto__", "constructor", "hasOwnProperty", "toJSON", "toString", "valueOf"];
const NAMES = ["", " two  spaces", ...INHERITED, "a.b", "length"];

const cell = (page: Page, name: string): Locator => page.getByRole("gridcell", { name, exact: true });
const fieldsOf = (row: number): string => NAMES.map((name, at) => `${JSON.stringify(name)}: ${row * 100 + at}`).join(", ");

test.describe.configure({ mode: "serial" });

test("every field name is a column of the grids and the exports", async ({ page, request }) => {
  await createTable(request, "fields", `[{id: 1, ${fieldsOf(1)}}, {id: 2, ${fieldsOf(2)}}, {id: 3}]`);
  for (const show of [() => open(page, "tables/test/fields"), () => explore(page, 'r.table("fields")', "Table")]) {
    await show();
    for (const at of NAMES.keys()) await expect(cell(page, String(200 + at))).toBeVisible();
    await expect(page.getByRole("row").last()).toHaveText("3");
    // The columns are side by side.
    expect((await cell(page, "2").boundingBox())?.y).toBe((await cell(page, "203").boundingBox())?.y);
    const [head = "", , second = "", third] = (await exportAs(page, "CSV")).split("\r\n");
    const values = second.split(",");
    expect(NAMES.map((name) => values[head.replaceAll('"', "").split(",").indexOf(name)])).toEqual(NAMES.map((_, at) => String(200 + at)));
    expect(third).toBe(`3${",".repeat(NAMES.length)}`);
  }
});

test("every field name works in trees, charts, the schema and indexes", async ({ page, request }) => {
  await explore(page, 'r.table("fields")', "Tree");
  for (const name of INHERITED) await expect(page.getByRole("treeitem", { name: new RegExp(`^${name}: 20`) })).toHaveCount(1);
  await page.getByRole("tab", { name: "Chart" }).click();
  await page.getByRole("button", { name: "Bars" }).click();
  for (const [at, name] of NAMES.entries()) {
    await page.getByLabel("Field along the chart").selectOption({ value: name });
    // The option that counts rows has an empty value, too.
    await page.getByLabel("Measured field").selectOption(name === "" ? { label: name } : { value: name });
    await expect(page.getByRole("region", { name: "Chart" }).getByRole("listitem")).toHaveText([1, 2].map((row) => new RegExp(`${row}0${at}\\s*${row}0${at}`)));
  }
  // Completion looks up the name before the cursor.
  await type(page, "ReQL query", 'r.table("fields").filter({constructor: "');
  await page.keyboard.press("Control+Space");

  await open(page, "tables/test/fields/schema");
  for (const name of INHERITED) await expect(page.getByRole("row", { name: new RegExp(`^${name} 67 %`) })).toBeVisible();

  for (const name of ["__proto__", "a.b"]) {
    await open(page, "tables/test/fields/indexes");
    await expect(page.locator("datalist option")).toHaveCount(NAMES.length + 1);
    await page.getByLabel("Field of a new index").fill(name);
    await page.getByRole("button", { name: "Create index" }).click();
    await expect(page.getByRole("row", { name: new RegExp(`^${name} .* ready`) })).toBeVisible();
    expect(await query(request, `r.table("fields").orderBy({index: "${name}"})("id")`)).toEqual([1, 2]);
  }
  await open(page, "constructor");
  await expect(page.getByRole("region", { name: "Issues" })).toBeVisible();
});

test("every field name can be added, edited and watched", async ({ page, request, context }) => {
  const watcher = await context.newPage();
  await open(watcher, "tables/test/fields/changes");
  await expect(watcher.getByText("Live", { exact: true })).toBeVisible();
  await open(page, "tables/test/fields");
  await openRow(page, "3");
  for (const name of INHERITED) {
    await page.getByLabel("Name of the new field").fill(name);
    await page.getByRole("button", { name: "Add", exact: true }).click();
    await page.getByRole("group", { name, exact: true }).getByLabel(name, { exact: true }).fill(`my ${name}`);
  }
  await showJson(page);
  await page.getByRole("button", { name: "Save" }).click();
  await expect(cell(page, "my __proto__")).toBeVisible();
  expect(await query(request, 'r.table("fields").get(3).without("id").coerceTo("array")')).toEqual(INHERITED.map((name) => [name, `my ${name}`]));
  await expect(watcher.getByRole("definition")).toHaveText(INHERITED.map((name) => `my ${name}`));
});

test("tables, primary keys and keys can have any name", async ({ page, request }) => {
  for (const name of ["__proto__", "constructor"]) {
    const keys = [1, "1", ...INHERITED];
    await createTable(request, name, `r.expr(${JSON.stringify(keys)}).map(key => r.object("${name}", key, "text", "some words"))`, name);
    await query(request, `r.table("${name}").indexCreate("words", row => ({text: row("text")}))`);
    await query(request, `r.table("${name}").indexWait().count()`);
    await open(page, "tables");
    await page.reload();
    await page.getByRole("link", { name, exact: true }).click();
    await openRow(page, "toString");
    await page.getByRole("group", { name: "text" }).getByLabel("text", { exact: true }).fill("other words");
    await page.getByRole("button", { name: "Save" }).click();
    await expect(cell(page, "other words")).toBeVisible();

    // A new document gets a generated key.
    await page.getByRole("button", { name: "New document", exact: true }).click();
    await type(page, "Document as JSON", '{"text": "new words"}');
    await page.getByRole("button", { name: "Insert", exact: true }).click();
    await expect(cell(page, "new words")).toBeVisible();

    await page.getByRole("link", { name: "Search" }).click();
    await page.getByRole("searchbox", { name: "Search" }).fill("words");
    await expect(page.getByRole("main").getByRole("listitem")).toHaveCount(keys.length + 1);
  }
});

test("a saved query has a name of 100 characters in any script", async ({ page }) => {
  await open(page, "explorer");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  const name = "я😀".repeat(50);
  await page.getByRole("dialog").getByLabel("Name").clear();
  await page.keyboard.insertText(name);
  await page.keyboard.press("Enter");
  await expect(page.getByText(`Saved as “${name}”.`)).toBeVisible();
});
