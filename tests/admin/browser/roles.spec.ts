import type { Page } from "@playwright/test";
import { createTable, expect, expectAccessible, expectComplaint, open, query, test } from "./support";

test.describe.configure({ mode: "serial" });

const USERS = 'r.db("rethinkdb").table("users")';
const PASSWORD = "correct horse";

async function logIn(page: Page, user: string): Promise<void> {
  await open(page, "tables");
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(PASSWORD);
  await page.getByRole("button", { name: "Log in" }).click();
}

test("users get roles, lose the permission delete, and are restored", async ({ page, request }) => {
  await open(page, "users");
  await page.getByRole("button", { name: "User", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("ann");
  for (const label of ["Password", "Repeat the password"]) await dialog.getByLabel(label, { exact: true }).fill(PASSWORD);
  await dialog.getByLabel("Role").selectOption("dba");
  await dialog.getByRole("button", { name: "Create" }).click();
  const ann = page.getByRole("region", { name: "User ann" });
  await expect(ann).toContainText("manages users");
  await ann.getByRole("button", { name: "Role" }).click();
  await dialog.getByLabel("Role").selectOption("service");
  await dialog.getByRole("button", { name: "Save" }).click();
  await ann.getByLabel("delete of ann on everything").selectOption("deny");
  const state = `[${USERS}.get("ann")("role"), r.db("rethinkdb").table("permissions").filter({user: "ann"})("permissions").coerceTo("array")]`;
  await expect.poll(() => query(request, state)).toEqual(["service", [{ delete: false }]]);

  const remove = ann.getByRole("button", { name: "Delete user ann" });
  await remove.click();
  await dialog.getByRole("button", { name: "Delete user" }).click();
  await expect(ann).toContainText("will be erased");
  await expectAccessible(page, "deleted user");
  await ann.getByRole("button", { name: "Restore" }).click();
  await expect(ann.getByLabel("delete of ann on everything")).toHaveValue("deny");
  await remove.click();
  await dialog.getByLabel("Drop at once").check();
  await dialog.getByRole("button", { name: "Drop user" }).click();
  await expect(ann).toHaveCount(0);
});

test("each role gets a user, and admin a password", async ({ request }) => {
  await createTable(request, "notes", '{id: 1, text: "Milk"}');
  expect((await request.post("/api/auth/keys", { data: { user: "app", scope: "readonly" } })).status()).toBe(201);
  const users = ["user", "service", "dba", "system"].map((role) => ({ id: `a_${role}`, password: PASSWORD, role }));
  expect(await query(request, `${USERS}.insert(${JSON.stringify(users)})("inserted")`)).toBe(4);
  await query(request, `${USERS}.get("admin").update({password: "${PASSWORD}"})`);
});

for (const [role, pages] of [
  ["service", ["Dashboard", "Explorer", "Tables", "Trees", "Auth", "Settings", "Manual"]],
  ["dba", ["Dashboard", "Explorer", "Tables", "Trees", "Users", "Auth", "Plugins", "Jobs", "Logs", "Settings", "Manual"]],
  ["system", ["Dashboard", "Explorer", "Tables", "Schema", "Trees", "Users", "Auth", "Plugins", "Jobs", "Backups", "Logs", "Settings", "Manual"]],
] as const) {
  test(`the role ${role} sees the pages that it may use`, async ({ page }) => {
    await logIn(page, `a_${role}`);
    const links = page.getByRole("navigation", { name: "Pages" }).getByRole("link");
    await expect(links).toHaveText([...pages]);
    // Only the dashboard is refused, and explains that. Other refusals fail the test with a message in the console.
    if (role === "service") expectComplaint(/403/);
    for (const name of pages) {
      await links.filter({ hasText: name }).click();
      await expect(page.getByRole("heading", { level: 1 })).toContainText(name === "Dashboard" ? /./ : name);
      await expect(page.getByText("Loading…")).toHaveCount(0);
      await expect(page.getByRole("alert"), name).toHaveCount(0);
    }
    await open(page, "auth/keys");
    await expect(page.getByRole("main")).toContainText(role === "service" ? "Only admin and users with the role dba or system" : "user app");
    await open(page, "tables/test/notes");
    await expect(page.getByRole("gridcell", { name: "Milk" })).toBeVisible();
    await expect(page.getByRole("button", { name: "New document", exact: true })).toBeVisible();
    await expect(page.getByRole("link", { name: "Rules" })).toHaveCount(role === "service" ? 0 : 1);
  });
}

test("a restricted user gets an explanation, and can log out", async ({ page }) => {
  await logIn(page, "a_user");
  await expect(page.getByRole("heading", { name: "This user cannot use the admin interface" })).toBeVisible();
  await expectAccessible(page, "restricted");
  await page.reload();
  await page.getByRole("button", { name: "Log out" }).click();
  await expect(page.getByRole("button", { name: "Log in" })).toBeVisible();
});
