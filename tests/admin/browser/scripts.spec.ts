import { readFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { createTable, expect, expectAccessible, explore, open, query, test } from "./support";

async function run(page: Page, text: string): Promise<void> {
  for (const key of ["ControlOrMeta+a", "Delete"]) await page.getByRole("textbox", { name: "query" }).press(key);
  await page.keyboard.insertText(text);
  await page.keyboard.press("ControlOrMeta+Enter");
}

test.beforeEach(async ({ page, request }) => {
  await query(request, "r.tableList().forEach(name => r.tableDrop(name))");
  await createTable(request, "notes", "r.range(3).map(n => ({id: n}))");
  await open(page, "explorer");
});

test("the script of the guide runs, and each result can be seen", async ({ page }) => {
  const [, script = ""] = /```js\n([^]*?)```/.exec(readFileSync(process.env["PHOTONDB_GUIDE"] ?? "", "utf8")) ?? [];
  await run(page, script);
  await expect(page.getByRole("tree")).toContainText("Aliens");
  await page.getByLabel("Statement").selectOption({ index: 1 });
  await expect(page.getByRole("tree")).toContainText(/inserted\s*2/);
  await expectAccessible(page, "statements");
});

test("a mistake stops the statements", async ({ page, request }) => {
  await run(page, 'const notes = r.table("notes") // é\nnotes.insert({id: 3})\nnotes.cuont()');
  await expect(page.getByRole("alert").locator("pre")).toHaveText("3notes.cuont()");
  await expect(page.getByRole("note")).toHaveText("1 statement did not run");
  await run(page, 'r.table("notes").insert({id: 0}); r.table("notes").insert({id: 4}); r.now()');
  await expect(page.getByRole("note")).toHaveText("2 statements did not run");
  await run(page, 'r.table("ntoes"); r.table("notes").insert({id: 5})');
  await expect(page.getByRole("alert")).toContainText("Did you mean test.notes?");
  expect(await query(request, 'r.table("notes").count()')).toBe(3);
});

test("deleting a whole table needs a confirmation", async ({ page, request }) => {
  const count = (): Promise<unknown> => query(request, 'r.table("notes").count()');
  const whole = ['const all = r.table("notes"); all.insert({}); all.delete()', 'r.table("notes").filter("id").delete()', 'r.table("notes").replace(row => null)'];
  for (const text of [...whole, 'r.db("test").tableDrop("notes")', "DELETE FROM notes -- WHERE id = 1"]) {
    await run(page, text);
    await expect(page.getByRole("dialog", { name: "Delete a whole table?" })).toContainText("notes");
    await page.getByRole("button", { name: "Cancel" }).click();
  }
  for (const text of ['r.table("notes").update({id: 0})', "UPDATE notes SET id = 0", "ALTER TABLE notes DROP id"]) {
    await run(page, text);
    await expect(page.getByRole("dialog", { name: "Change a whole table?" })).toContainText("notes");
    await page.getByRole("button", { name: "Cancel" }).click();
  }
  expect(await count()).toBe(3);
  await run(page, 'r.table("notes").filter({id: 1}).delete()');
  await expect.poll(count).toBe(2);
  await run(page, 'r.table("notes").delete()');
  await page.getByRole("button", { name: "Run and delete" }).click();
  await expect.poll(count).toBe(0);
});

test("a long result has pages", async ({ page }) => {
  await explore(page, "r.range(2500)", "Tree");
  const pager = page.getByRole("group", { name: "Pages of the result" });
  for (const shown of ["1,001 to 2,000", "2,001 to 2,500 of 2,500"]) {
    await pager.getByRole("button", { name: "Next page" }).click();
    await expect(pager).toContainText(shown);
  }
  await expect(page.getByRole("treeitem").first()).toHaveText(/2000\s*2000/);
  await run(page, "r.range(2)");
  await expect(page.getByRole("treeitem")).toHaveCount(2);
});
