import { addColumn, addForeignKey, beginTable, setColumn, statement } from "./designer";
import { cell, createTable, expect, paste, press, query, test } from "./support";

test.use({ permissions: ["clipboard-write"] });

test("a table is designed, filled from the clipboard, followed, and linked to another", async ({ page, request }) => {
  await createTable(request, "customers", '[{id: 1, name: "Ann"}, {id: 2, name: "Bob"}]');
  await query(request, 'r.table("customers").config().update({columns: [{name: "id", type: "integer"}, {name: "name", type: "text"}]})');
  await beginTable(page, "orders");
  await setColumn(page, 2, { name: "customer", type: "integer" });
  await addColumn(page, { name: "Note", value: "it's new" });
  await addForeignKey(page, "customers", "CASCADE");
  await expect(statement(page)).toContainText(/cascade/i);
  await press(page, "Create");

  await expect(page.getByText("No documents yet.")).toBeVisible();
  await paste(page, '\t1\t\r\n\t2\t"two\nlines"\r\n');
  await press(page, "Add 2 documents");
  await expect(cell(page, "it's new")).toBeVisible();
  await query(request, 'r.table("orders").insert({customer: 2, Note: "theirs"})');
  await expect(cell(page, "theirs")).toBeVisible();
  await expect(page.locator("h1 + .tag")).toHaveText("3");

  await page.getByRole("link", { name: "Go to customers" }).last().click();
  await cell(page, "Bob").click();
  await press(page, "Referring rows");
  await page.getByRole("menuitem", { name: "orders (customer)" }).click();
  await expect(page.getByText("2 found")).toBeVisible();
  await page.goBack();
  await expect(page.getByText("name: Bob")).toBeVisible();

  await page.getByRole("link", { name: "test", exact: true }).click();
  await page.getByRole("button", { name: "customer refers to customers" }).click();
  await expect(page.getByRole("link", { name: "customers" })).toBeFocused();
});
