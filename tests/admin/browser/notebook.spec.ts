import type { Locator, Page } from "@playwright/test";
import { expect, explore, open, press, query, test, type } from "./support";

const editorOf = (page: Page): Locator => page.getByRole("textbox", { name: /query$/ });
const databaseOf = (page: Page): Locator => page.getByRole("combobox", { name: "Default database" });
const notesOf = (page: Page): Locator => page.getByRole("complementary", { name: "History and saved queries" });

test("a reload keeps the last edit, unless the text may contain a password", async ({ page }) => {
  await open(page, "explorer");
  await press(page, "New query");
  await editorOf(page).click();
  await page.keyboard.insertText("DELETE FROM acct WHERE password_changed_at < '2020-01-01' AND id = 1");
  await page.keyboard.type("2");
  await page.reload();
  await expect(editorOf(page)).toHaveText(/^DELETE .* id = 12$/);

  await press(page, "New query");
  await editorOf(page).click();
  await page.keyboard.insertText("CREATE USER eve PASSWORD 'hunter2'");
  await expect(page.getByText("A reload empties the tab.")).toBeVisible();
  expect(await page.evaluate(() => JSON.stringify([localStorage, sessionStorage]))).not.toContain("hunter2");
});

test("two windows keep their texts, and share one history", async ({ page, context }) => {
  await explore(page, 'r.expr("zero")', "Tree");
  const other = await context.newPage();
  await explore(other, 'r.expr("second")', "Tree");
  await expect(other.getByRole("tree", { name: "Result" })).toContainText("second");
  await explore(page, 'r.expr("first")', "Tree");
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("first");

  await Promise.all([page.reload(), other.reload()]);
  await expect(editorOf(page)).toHaveText('r.expr("first")');
  await expect(editorOf(other)).toHaveText('r.expr("second")');
  await press(other, "History");
  await expect(notesOf(other).getByRole("listitem")).toHaveText([/first/, /second/, /zero/]);
});

test("tabs, the history and saved queries keep their database", async ({ page, request }) => {
  await open(page, "explorer");
  await expect(databaseOf(page)).toHaveValue("test");
  // The list learns of a database that another client has created.
  await query(request, 'r.dbCreate("shop").do(_ => r.db("shop").tableCreate("carts"))');
  await databaseOf(page).focus();
  await databaseOf(page).selectOption("shop");
  await explore(page, "r.tableList()", "Tree");
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("carts");
  await press(page, "Save");
  await page.getByRole("dialog").getByLabel("Name").fill("Tables of the shop");
  await press(page.getByRole("dialog"), "Save");
  await expect(page.getByRole("dialog")).toBeHidden();

  await press(page, "New query");
  await databaseOf(page).selectOption("test");
  await type(page, "ReQL query", "r.expr(1)");
  await press(page, "History");
  await notesOf(page).getByRole("button", { name: /tableList.* in shop/ }).click();
  await expect(databaseOf(page)).toHaveValue("shop");

  // Another browser has nothing stored.
  await page.evaluate(() => localStorage.clear());
  await page.reload();
  await expect(databaseOf(page)).toHaveValue("test");
  await press(page, "History");
  await press(notesOf(page), "Saved");
  await notesOf(page).getByRole("button", { name: /^Tables of the shop/ }).click();
  await expect(databaseOf(page)).toHaveValue("shop");
});
