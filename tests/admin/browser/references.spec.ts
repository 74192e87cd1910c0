import { cell, expect, expectAccessible, expectFits, open, press, query, test } from "./support";

test.beforeAll(async ({ request }) => {
  await query(request, 'r.dbCreate("hall")');
  await query(request, `r.db("hall").tableCreate("seats", {primary_key: "_key", key_columns: ["day", "number"],
    columns: [{name: "day", type: "date"}, {name: "number", type: "bigint"}, {name: "label", type: "text"}]})`);
  await query(request, `r.db("hall").table("seats").insert([{day: "2030-01-31", number: "900719925474099301", label: "far"}, {day: "2030-01-31", number: 1, label: "near"}])`);
  await query(request, `r.tableCreate("tickets", {columns: [{name: "id", type: "integer"}, {name: "on", type: "date"}, {name: "seat", type: "bigint"}, {name: "after", type: "integer"}],
    foreign_keys: [{columns: ["on", "seat"], db: "hall", table: "seats"}, {columns: ["after"], table: "tickets"}]})`);
  const tickets = 'r.range(500).map(n => ({id: n, on: "2030-01-31", seat: r.branch(n.eq(499), "900719925474099301", n.eq(0), null, 1), after: r.branch(n.eq(499), 0, null)}))';
  expect(await query(request, `r.table("tickets").insert(${tickets})("errors")`)).toBe(0);
});

test("keys jump along a composite key and a self reference, and Back returns to the cell", async ({ page }) => {
  await open(page, "tables/test/tickets");
  await cell(page, "0").click();
  await expect(page.getByRole("row").nth(1).getByRole("link")).toHaveCount(0);
  await expectAccessible(page, "links in cells");
  for (const key of ["ControlOrMeta+End", "ArrowRight", "ArrowRight"]) await page.keyboard.press(key);
  await expect(page.getByText("seat: 900719925474099301")).toBeVisible();
  await page.keyboard.press(">");
  await expect(page.getByText("1 found")).toBeVisible();
  await cell(page, "far").click();
  for (const key of ["<", "Enter"]) await page.keyboard.press(key);
  await expect(cell(page, "499")).toBeVisible();
  await expect(page.getByText("1 found")).toBeVisible();

  await page.goBack();
  await expect(page.getByText("label: far")).toBeVisible();
  await page.goBack();
  await expect(page.getByText("seat: 900719925474099301")).toBeVisible();
  await expect(cell(page, "499")).toBeInViewport();
  for (const key of ["ArrowRight", ">"]) await page.keyboard.press(key);
  await expect(page.getByText("1 found")).toBeVisible();
  await expect(cell(page, "0")).toBeVisible();
  await page.goBack();
  await expect(page.getByText("after: 0")).toBeVisible();
  await expect(cell(page, "499")).toBeInViewport();
});

test("the diagram shows 60 tables with a cycle, in both themes and by keyboard", async ({ page, request }) => {
  await query(request, 'r.dbCreate("many")');
  const refers = (table: number): string => `{foreign_keys: [{columns: ["up"], table: "t${table}"}]}`;
  for (let at = 0; at < 60; at++) await query(request, `r.db("many").tableCreate("t${at}", ${refers(Math.floor(at / 4))})`);
  await query(request, `r.db("many").table("t1").config().update(${refers(20)})`);
  await open(page, "tables");
  await page.getByRole("region", { name: "Database many" }).getByRole("link", { name: "Diagram" }).click();
  await expect(page.getByText("60 tables, 60 references")).toBeVisible();
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    await expectAccessible(page, colorScheme);
  }
  await press(page, "Fit");
  for (const card of await page.getByRole("group", { name: /^Table / }).all()) await expect(card).toBeInViewport({ ratio: 0.99 });
  await page.getByTitle("Actual size").click();

  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "diagram");
  await page.getByRole("link", { name: "t20", exact: true }).focus();
  for (const table of ["t5", "t1", "t20"]) {
    for (const key of ["Tab", "Enter"]) await page.keyboard.press(key);
    await expect(page.getByRole("link", { name: table, exact: true })).toBeFocused();
    await expect(page.getByRole("group", { name: `Table ${table}`, exact: true })).toBeInViewport({ ratio: 0.99 });
  }
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "t20" })).toBeVisible();
});

test("the diagram shows one table, and those of other databases that it refers to", async ({ page }) => {
  await open(page, "tables/hall?view=diagram");
  await expect(page.getByRole("group", { name: "Table seats" }).getByRole("img", { name: "primary key" })).toHaveCount(2);
  await expect(page.getByText("1 table, 0 references")).toBeVisible();
  await open(page, "tables/test?view=diagram");
  await expect(page.getByRole("group", { name: "Table hall.seats" })).toContainText("other database");
});
