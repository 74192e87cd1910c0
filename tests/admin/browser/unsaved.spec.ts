import type { Locator, Page } from "@playwright/test";
import { createTable, expect, expectAccessible, expectComplaint, open, openRow, query, test, type } from "./support";

const field = (page: Page, name: string): Locator => page.getByRole("group", { name, exact: true }).getByLabel(name, { exact: true });
const button = (page: Page, name: string): Locator => page.getByRole("dialog").getByRole("button", { name, exact: true });
const question = (page: Page): Locator => page.getByRole("dialog", { name: "Discard your changes?" });

async function edit(page: Page, table: string): Promise<void> {
  await open(page, "tables");
  await open(page, `tables/test/${table}`);
  await openRow(page, "Lamp");
  await field(page, "name").fill("Desk lamp");
}

test("closing an edited document needs a confirmation", async ({ page, request }) => {
  await createTable(request, "closed", '{id: 1, name: "Lamp", price: 3}');
  await edit(page, "closed");
  const ways = [() => page.keyboard.press("Escape"), () => page.mouse.click(300, 500), () => button(page, "Close").click(), () => button(page, "Cancel").click()];
  for (const close of ways) {
    await close();
    await expect(button(page, "Keep editing")).toBeFocused();
    await page.keyboard.press("Enter");
    await expect(question(page)).toHaveCount(0);
  }
  for (let press = 0; press < 7; press++) await page.keyboard.press("Escape");
  await expectAccessible(page, "question");
  await button(page, "Keep editing").click();
  await expect(field(page, "name")).toHaveValue("Desk lamp");

  // An input that is not valid yet is a change, too.
  await field(page, "name").fill("Lamp");
  await field(page, "price").fill("3,5");
  await page.keyboard.press("Escape");
  await button(page, "Discard").click();
  await expect(page.getByRole("dialog")).toHaveCount(0);
  expect(await query(request, 'r.table("closed").get(1)')).toEqual({ id: 1, name: "Lamp", price: 3 });

  await openRow(page, "Lamp");
  await page.keyboard.press("Escape");
  await expect(page.getByRole("dialog")).toHaveCount(0);
});

test("leaving a page with changes needs a confirmation", async ({ page, request }) => {
  await createTable(request, "left", '{id: 1, name: "Lamp"}');
  await edit(page, "left");
  const answer = async (leave: () => Promise<unknown>, kind: string, accept: boolean): Promise<void> => {
    const [dialog] = await Promise.all([page.waitForEvent("dialog").then(async (shown) => (await (accept ? shown.accept() : shown.dismiss()), shown)), leave()]);
    expect(dialog.type()).toBe(kind);
  };
  const back = (): Promise<void> => page.evaluate(() => history.back());
  await answer(back, "confirm", false);
  await expect(page).toHaveURL(/tables\/test\/left$/);
  await answer(() => page.evaluate(() => void setTimeout(() => location.reload())), "beforeunload", false);
  await expect(field(page, "name")).toHaveValue("Desk lamp");
  await answer(back, "confirm", true);
  await expect(page.getByRole("heading", { name: "Tables" })).toBeVisible();

  const leave = (): Promise<void> => page.getByRole("link", { name: "Explorer" }).click();
  await open(page, "tables/test/left/settings");
  await type(page, "Write hook", "(context, before, after) => after");
  await answer(leave, "confirm", false);
  await page.getByRole("button", { name: "Save the hook" }).click();
  await expect(page.getByText("The write hook is set.")).toBeVisible();
  await page.getByRole("link", { name: "Indexes" }).click();
  await page.getByRole("button", { name: "Other index" }).click();
  await button(page, "Function").click();
  await type(page, "Function", 'row => row("name")');
  await page.mouse.click(300, 800);
  await button(page, "Discard").click();

  await open(page, "settings");
  await page.getByLabel("Tags").fill("east");
  await answer(leave, "confirm", false);
  await expect(page.getByLabel("Tags")).toHaveValue("east");
});

test("the changes of another user are shown and merged", async ({ page, request }) => {
  expectComplaint(/status of 400/);
  await createTable(request, "shared", '{id: 1, name: "Lamp", price: 3, size: {height: 40}}');
  await edit(page, "shared");
  await query(request, 'r.table("shared").get(1).update({name: "Lamp 2", size: {height: 45}})');
  await button(page, "Save").click();
  const changes = page.getByRole("region", { name: "Their changes" }).getByRole("row");
  await expect(changes).toHaveText([/Field/, /name you changed it, too\s*"Lamp"\s*"Lamp 2"/, /size\.height\s*40\s*45/]);
  await expect(field(page, "name")).toHaveValue("Desk lamp");
  await expectAccessible(page, "conflict");
  await button(page, "Keep my changes").click();
  await expect(field(page, "size")).toHaveValue(/45/);
  await button(page, "Save").click();
  await expect(page.getByRole("dialog")).toHaveCount(0);
  expect(await query(request, 'r.table("shared").get(1)')).toEqual({ id: 1, name: "Desk lamp", price: 3, size: { height: 45 } });

  await openRow(page, "Desk lamp");
  await field(page, "price").fill("4");
  await query(request, 'r.table("shared").get(1).update({price: 5})');
  await button(page, "Save").click();
  await button(page, "Discard my changes").click();
  await expect(field(page, "price")).toHaveValue("5");

  await field(page, "price").fill("6");
  await query(request, 'r.table("shared").get(1).delete()');
  await button(page, "Save").click();
  await expect(page.getByRole("alert")).toHaveText("Another user has deleted this document in the meantime.");
  await button(page, "Keep it as a new document").click();
  await button(page, "Insert").click();
  await expect(page.getByRole("dialog")).toHaveCount(0);
  expect(await query(request, 'r.table("shared").get(1)("price")')).toBe(6);

  await page.getByRole("button", { name: "New document", exact: true }).click();
  await type(page, "Document as JSON", '{"id": 1}');
  await button(page, "Insert").click();
  await expect(page.getByRole("alert")).toHaveText("A document with this key already exists.");
});

test("the text of a closed query stays in the history", async ({ page }) => {
  await open(page, "explorer");
  await type(page, "ReQL query", "r.expr(4711)");
  await page.getByRole("button", { name: "Close this query" }).click();
  await page.getByRole("button", { name: "History" }).click();
  await expect(page.getByRole("listitem").filter({ hasText: "r.expr(4711)" })).toContainText("not run");
});

// This test is the last one, because it sets a password.
test("an edit survives the end of the login", async ({ page, request, context }) => {
  expectComplaint(/401/);
  await createTable(request, "expired", '{id: 1, name: "Lamp"}');
  await edit(page, "expired");
  await query(request, 'r.db("rethinkdb").table("users").get("admin").update({password: "secret"})');
  const checked = page.waitForResponse("**/api/session");
  await button(page, "Save").click();
  await checked;
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("Log in again in another tab");

  expect((await context.request.post("/api/login", { data: { user: "admin", password: "secret" } })).ok()).toBe(true);
  await page.evaluate(() => dispatchEvent(new Event("focus")));
  await expect(page.getByRole("button", { name: "Log out", includeHidden: true })).toHaveCount(1);
  await button(page, "Save").click();
  await expect(page.getByRole("gridcell", { name: "Desk lamp" })).toBeVisible();
});
