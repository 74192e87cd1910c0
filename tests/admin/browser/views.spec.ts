import { createTable, expect, expectAccessible, expectComplaint, expectFits, explore, open, query, showJson, test, type } from "./support";

const ORDERS = '[{id: 1, city: "Oslo", total: 10}, {id: 2, city: "Rome", total: 20}, {id: 3, city: "Oslo", total: 5}]';
const setView = (source: string, into: string, text: string): string => `r.table("${source}").config().update(${JSON.stringify({ views: [{ into, query: text }] })})`;

test("a view is created from the example, cannot be edited, and is removed", async ({ page, request }) => {
  await createTable(request, "orders", ORDERS);
  await open(page, "tables/test/orders");
  await page.getByRole("link", { name: "Views" }).click();
  await expect(page.getByText("No views read this table.")).toBeVisible();
  await page.getByRole("button", { name: "New view" }).click();
  const dialog = page.getByRole("dialog");
  const example = 'r.table("orders").group("city").sum("total")';
  await expect(dialog.getByRole("textbox", { name: "Query of the view" })).toHaveText(example);
  await type(page, "Query of the view", 'r.table("orders").limit(3)');
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(dialog.getByRole("alert")).toContainText("can't be a view");
  await expectAccessible(page, "new view");
  await type(page, "Query of the view", example);
  await dialog.getByRole("button", { name: "Create" }).click();
  const entry = page.getByRole("list", { name: "Views" }).getByRole("listitem");
  await expect(entry).toHaveText(`orders_by_city ready ${example}`);
  await query(request, 'r.table("orders").insert({id: 4, city: "Oslo", total: "7"})');
  await expect(entry).toContainText("incomplete The query fails for 1 document or group.");
  await expectAccessible(page, "views");
  // The server refuses to read a view while it is incomplete.
  await query(request, 'r.table("orders").get(4).delete()');
  await expect(entry).toHaveText(`orders_by_city ready ${example}`);

  await entry.getByRole("link", { name: "orders_by_city" }).click();
  const about = page.getByRole("region", { name: "About this view" });
  await expect(about).toContainText("A read-only view of orders.");
  await expect(about).toContainText(example);
  await page.getByRole("row", { name: /Oslo.*15/ }).getByRole("button").click();
  await showJson(page);
  await expect(dialog.getByRole("textbox", { name: "Document as JSON" })).toHaveAttribute("contenteditable", "false");
  await expect(dialog.getByRole("button", { name: /^(Save|Delete)$/ })).toHaveCount(0);
  await page.keyboard.press("Escape");
  await expect(page.getByRole("button", { name: /^(Document|Import|Undo)$/ })).toHaveCount(0);
  await page.setViewportSize({ width: 360, height: 740 });
  await page.emulateMedia({ colorScheme: "dark" });
  await expectFits(page, "a view at 360 px");
  await expectAccessible(page, "a view");

  await about.getByRole("link", { name: "orders" }).click();
  await page.getByRole("button", { name: "Remove view orders_by_city" }).click();
  await dialog.getByRole("button", { name: "Remove view" }).click();
  await expect(page.getByText("No views read this table.")).toBeVisible();
  await open(page, "tables/test/orders_by_city");
  await expect(page.getByRole("button", { name: "New document", exact: true })).toBeVisible();
  await expect(about).toHaveCount(0);
});

test("a query is saved as a view, which is listed at a table that it joins", async ({ page, request }) => {
  await createTable(request, "sales", ORDERS);
  await createTable(request, "cities", '[{id: "Oslo", name: "<b>Oslo</b>"}]');
  const save = page.getByRole("button", { name: "Save as view" });
  await explore(page, 'r.table("sales").limit(2)', "Table");
  await expect(page.getByText("2 rows")).toBeVisible();
  await expect(save).toHaveCount(0);
  const text = 'r.table("sales").eqJoin("city", r.table("cities")).zip().filter({name: "<b>Oslo</b>"}).sum("total")';
  await explore(page, text, "Tree");
  await save.click();
  // A view that this page does not know about is kept.
  await query(request, setView("sales", "counted", 'r.table("sales").count()'));
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("in_oslo");
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(page.getByText("Created view in_oslo.")).toBeVisible();
  await query(request, 'r.table("in_oslo").sync()');
  expect(await query(request, 'r.table("in_oslo").get("all")("reduction")')).toBe(15);

  await open(page, "tables/test/cities/views");
  await expect(page.getByRole("list", { name: "Views" })).toHaveText(`in_oslo a view of sales that joins this table ready ${text}`);
  await page.getByRole("button", { name: "Remove view in_oslo" }).click();
  await dialog.getByLabel("Also drop its table").check();
  await dialog.getByRole("button", { name: "Remove view" }).click();
  await expect(page.getByText("No views read this table.")).toBeVisible();
  expect(await query(request, "r.tableList()")).not.toContain("in_oslo");
  expect(await query(request, 'r.table("sales").config()("views")("into")')).toEqual(["counted"]);
});

// This test is last, because the others need a server without passwords.
test("a user who may not see the source cannot edit a view either", async ({ page, request }) => {
  await createTable(request, "wages", ORDERS);
  await query(request, setView("wages", "payroll", 'r.table("wages").group("city").sum("total")'));
  await query(request, 'r.db("rethinkdb").table("users").insert({id: "ann", password: "one"})');
  await query(request, 'r.table("payroll").grant("ann", {read: true, write: true})');
  await query(request, 'r.table("payroll").sync()');
  await query(request, 'r.db("rethinkdb").table("users").get("admin").update({password: "two"})');
  expectComplaint(/40[13]/);
  await open(page, "tables/test/payroll");
  await page.getByLabel("User").fill("ann");
  await page.getByLabel("Password").fill("one");
  await page.getByRole("button", { name: "Log in" }).click();
  await expect(page.getByRole("region", { name: "About this view" })).toHaveText("A read-only view of wages. ready");
  await expect(page.getByRole("row", { name: /Rome/ })).toBeVisible();
  await expect(page.getByRole("button", { name: "New document", exact: true })).toHaveCount(0);
  await expect(page.getByRole("link", { name: "Views" })).toHaveCount(0);
});
