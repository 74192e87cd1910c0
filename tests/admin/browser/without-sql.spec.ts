import { removeSql } from "./designer";
import { cell, createTable, expect, expectComplaint, explore, open, press, test, type } from "./support";

test.beforeAll(({ request }) => createTable(request, "cities", '[{id: 1, name: "Oslo"}]'));

test.beforeEach(async ({ page }) => {
  expectComplaint(/status of 400/);
  await removeSql(page);
});

test("the explorer says why SQL does not run, and runs ReQL", async ({ page }) => {
  await explore(page, 'r.table("cities")', "Table");
  await expect(cell(page, "Oslo")).toBeVisible();
  await press(page.getByRole("group", { name: "Language" }), "SQL");
  await type(page, "SQL query", "SELECT * FROM cities");
  await press(page, "Run");
  await expect(page.getByRole("alert")).toContainText("This server was built without SQL.");
});

test("no other page needs SQL", async ({ page }) => {
  const tabs = ["documents", "schema", "design", "indexes", "views", "rules", "settings"].map((tab) => `tables/test/cities/${tab}`);
  for (const place of ["dashboard", "tables", "schema", "users", "jobs", "jobs/slow", "backups", ...tabs]) {
    await open(page, place);
    await page.reload();
    await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
    await expect(page.getByText(/^(Loading|Reading documents)…$/), place).toHaveCount(0);
    await expect(page.getByRole("alert"), place).toHaveCount(0);
  }
});
