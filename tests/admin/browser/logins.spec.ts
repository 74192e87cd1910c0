import type { Page } from "@playwright/test";
import { createTable, expect, expectComplaint, explore, open, press, query, test } from "./support";

test.describe.configure({ mode: "serial" });

const PASSWORD = "correct horse";
const QUERY = 'r.table("pay").filter({name: "Quentin"})';

async function logIn(page: Page, user: string): Promise<void> {
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(PASSWORD);
  await press(page, "Log in");
  await expect(page.getByRole("button", { name: "Log out" })).toBeVisible();
}

async function readPayAsAdmin(page: Page): Promise<void> {
  expectComplaint(/40[13]/);
  await open(page, "explorer");
  await logIn(page, "admin");
  await explore(page, QUERY, "Tree");
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("ninety");
}

const stored = (page: Page): Promise<string> => page.evaluate(() => JSON.stringify(localStorage));

async function expectNothingOfAdmin(page: Page): Promise<void> {
  await page.getByRole("link", { name: "Explorer" }).click();
  await press(page, "History");
  await expect(page.getByText("The queries that you run appear here.")).toBeVisible();
  await expect(page.locator("body")).not.toContainText(/ninety|Quentin/);
  expect(await stored(page)).not.toContain("Quentin");
}

test.beforeAll(async ({ request }) => {
  await createTable(request, "pay", '{id: 1, name: "Quentin", amount: "ninety"}');
  await query(request, `r.db("rethinkdb").table("users").insert({id: "clerk", password: "${PASSWORD}"})`);
  await query(request, `r.db("rethinkdb").table("users").get("admin").update({password: "${PASSWORD}"})`);
});

test("an empty form removes no password, and creates no user without one", async ({ page, request }) => {
  await open(page, "users");
  await logIn(page, "admin");
  const dialog = page.getByRole("dialog");
  await press(page.getByRole("region", { name: "User admin" }), "Password");
  await press(dialog, "Set password");
  await expect(dialog.locator("input:invalid")).toHaveCount(2);
  await press(dialog, "Cancel");

  await press(page, "User");
  await dialog.getByLabel("Name").fill("eve");
  await press(dialog, "Create");
  await expect(dialog.locator("input:invalid")).toHaveCount(2);
  await page.reload();
  await expect(page.getByRole("region", { name: "User clerk" })).toBeVisible();
  await expect(page.getByRole("region", { name: "User eve" })).toHaveCount(0);
  expect((await request.post("/api/query", { data: { query: "1" } })).status()).toBe(401);
});

test("a logout leaves nothing for the next user, in any tab", async ({ page, context }) => {
  await readPayAsAdmin(page);
  const tab = await context.newPage();
  await explore(tab, QUERY, "Tree");
  await expect(tab.getByRole("tree", { name: "Result" })).toContainText("ninety");

  await press(page, "Log out");
  for (const shown of [page, tab]) await expect(shown.getByRole("button", { name: "Log in" })).toBeVisible();
  expect(await stored(page)).not.toContain("Quentin");
  await logIn(page, "clerk");
  await expectNothingOfAdmin(page);
});

for (const isReloaded of [false, true]) {
  test(`after a login has expired, only its user gets the queries back${isReloaded ? ", also after a reload" : ""}`, async ({ page, context }) => {
    const expire = async (): Promise<void> => {
      await context.clearCookies();
      await (isReloaded ? page.reload() : open(page, "users"));
    };
    await readPayAsAdmin(page);
    await expire();
    await logIn(page, "admin");
    await open(page, "explorer");
    await expect(page.getByRole("textbox", { name: "ReQL query" })).toContainText("Quentin");

    await expire();
    await logIn(page, "clerk");
    await expectNothingOfAdmin(page);
  });
}
