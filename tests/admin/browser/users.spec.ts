import { expect, expectAccessible, expectComplaint, open, openRow, query, showJson, test, type } from "./support";

test.describe.configure({ mode: "serial" });

const PASSWORD = "correct horse";

test("users are created with permissions", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("orders")');
  await open(page, "users");
  await page.getByRole("button", { name: "User", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("ann");
  await dialog.getByLabel("Password", { exact: true }).fill("one");
  await dialog.getByLabel("Repeat the password").fill("two");
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(dialog.getByText("The two passwords differ.")).toBeVisible();
  await dialog.getByLabel("Repeat the password").fill("one");
  await expectAccessible(page, "new user");
  await dialog.getByRole("button", { name: "Create" }).click();

  const ann = page.getByRole("region", { name: "User ann" });
  await ann.getByLabel("read of ann on everything").selectOption("allow");
  await ann.getByRole("button", { name: "Access" }).click();
  await dialog.getByLabel("Table").selectOption("orders");
  await dialog.getByRole("button", { name: "Add" }).click();
  await ann.getByLabel("write of ann on test.orders").selectOption("deny");
  await expect(ann.getByLabel("write of ann on test.orders")).toHaveValue("deny");
  await expectAccessible(page, "permissions");
  const rows = await query(request, 'r.db("rethinkdb").table("permissions").filter({user: "ann"}).map(row => [row("table").default(null), row("permissions")]).coerceTo("array")');
  expect(rows).toEqual(
    expect.arrayContaining([
      [null, { read: true }],
      ["orders", { read: true, write: false }],
    ]),
  );
  // The rights of SQL appear when the user has one.
  await query(request, 'r.db("test").table("orders").grant("ann", {owner: true})');
  await expect(ann.getByLabel("owner of ann on test.orders")).toHaveValue("allow");
  await ann.getByRole("button", { name: "Clear test.orders of ann" }).click();
  await expect(ann.getByLabel("write of ann on test.orders")).toHaveCount(0);
});

test("once admin has a password, the pages ask for it", async ({ page }) => {
  await open(page, "users");
  await page.getByRole("region", { name: "User admin" }).getByRole("button", { name: "Password" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Password", { exact: true }).fill(PASSWORD);
  await dialog.getByLabel("Repeat the password").fill(PASSWORD);
  expectComplaint(/401/);
  await dialog.getByRole("button", { name: "Set password" }).click();
  await expect(page.getByRole("button", { name: "Log in" })).toBeVisible();
});

test("users can log in and out", async ({ page }) => {
  await open(page, "tables");
  const login = page.getByRole("button", { name: "Log in" });
  await expect(login).toBeVisible();
  await expectAccessible(page, "login");
  await page.getByLabel("Password").fill("wrong");
  expectComplaint(/401/);
  await login.click();
  await expect(page.getByRole("alert")).toBeVisible();
  await page.getByLabel("Password").fill(PASSWORD);
  await login.click();
  await expect(page.getByRole("heading", { name: "Tables" })).toBeVisible();
  // After a reload, the session still exists and can write.
  await page.reload();
  await page.getByRole("button", { name: "Database", exact: true }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("mine");
  await page.getByRole("dialog").getByRole("button", { name: "Create" }).click();
  await expect(page.getByText("Created database mine.")).toBeVisible();
  await page.getByRole("button", { name: "Log out" }).click();
  await expect(login).toBeVisible();
});

test("users with few permissions see the allowed pages", async ({ page, request }) => {
  await open(page, "tables");
  await page.getByLabel("User").fill("ann");
  await page.getByLabel("Password").fill("one");
  expectComplaint(/403/);
  await page.getByRole("button", { name: "Log in" }).click();
  await expect(page.getByRole("link", { name: "orders" })).toBeVisible();
  await page.getByRole("link", { name: "orders" }).click();
  await expect(page.getByText("No documents yet.")).toBeVisible();
  // The page omits everything that needs system tables, and explains which permission is missing.
  await expect(page.getByRole("alert")).toHaveCount(0);
  for (const place of ["users", "jobs", "jobs/slow", "logs"]) {
    await open(page, place);
    await expect(page.getByRole("heading", { name: "You do not have permission to see this" })).toBeVisible();
    await expect(page.getByRole("alert")).toHaveCount(0);
  }
  // Every user can change the settings of the browser.
  await open(page, "settings");
  await expect(page.getByRole("main").getByRole("heading")).toHaveText(["Settings", "This browser", "Your permissions"]);
  await open(page, "dashboard");
  await expectAccessible(page, "no right");
  await expect(page.locator(".tile")).toHaveCount(0);
  const allow = 'r.db("rethinkdb").grant("ann", {read: true})';
  await open(page, "logs");
  await expect(page.getByText(allow)).toBeVisible();
  const granted = await request.post("/api/query", { data: { query: allow }, headers: { Authorization: `Basic ${btoa(`admin:${PASSWORD}`)}` } });
  expect(granted.ok()).toBe(true);
  await page.getByRole("button", { name: "Try again" }).click();
  await expect(page.getByText(allow)).toHaveCount(0);
  await open(page, "dashboard");
  await expect(page.locator(".tile").first()).toBeVisible();
});

test("users with a single table can edit it, whatever its primary key", async ({ page, request }) => {
  const headers = { Authorization: `Basic ${btoa(`admin:${PASSWORD}`)}` };
  const admin = async (text: string): Promise<unknown> => {
    const response = await request.post("/api/query", { data: { query: text }, headers });
    expect(response.ok(), `${text}: ${await response.text()}`).toBe(true);
    return (await response.json()).result;
  };
  await admin('r.db("test").tableCreate("goods", {primaryKey: "code"})');
  await admin('r.db("test").tableCreate("secret")');
  await admin('r.db("test").table("goods").insert([{code: "a1", name: "Lamp"}, {code: "b2", name: "Chair"}])');
  await admin('r.db("rethinkdb").table("users").insert({id: "bob", password: "two"})');
  await admin('r.db("test").table("goods").grant("bob", {read: true})');

  await open(page, "dashboard");
  await page.getByLabel("User").fill("bob");
  await page.getByLabel("Password").fill("two");
  expectComplaint(/403/);
  await page.getByRole("button", { name: "Log in" }).click();
  const access = page.getByRole("region", { name: "Your permissions" });
  await expect(access.getByRole("link", { name: "test.goods" })).toBeVisible();
  await expect(access.getByRole("row")).toHaveCount(2);
  await expect(page.getByText("You do not have permission")).toHaveCount(0);
  await expect(page.getByRole("navigation", { name: "Pages" }).getByRole("link")).toHaveText(["Dashboard", "Explorer", "Tables", "Settings", "Manual"]);
  await expectAccessible(page, "access");

  await access.getByRole("link", { name: "test.goods" }).click();
  await expect(page.getByRole("gridcell", { name: "Lamp" })).toBeVisible();
  await expect(page.getByRole("columnheader", { name: "code" })).toHaveAttribute("aria-sort", "ascending");
  // Users who can only read see no controls for writing.
  await expect(page.getByRole("button", { name: "New document", exact: true })).toHaveCount(0);
  await expect(page.getByRole("checkbox")).toHaveCount(0);
  await expect(page.getByRole("link", { name: "Settings" })).toHaveCount(1);
  await openRow(page, "Lamp");
  await expect(page.getByRole("dialog").getByRole("button", { name: "Save" })).toHaveCount(0);
  await page.getByRole("dialog").getByRole("button", { name: "Close" }).last().click();
  await open(page, "tables");
  await expect(page.getByRole("link", { name: "goods" })).toBeVisible();
  await expect(page.getByText("secret")).toHaveCount(0);
  await expect(page.getByRole("button", { name: "Table", exact: true })).toHaveCount(0);
  await open(page, "explorer");
  await expect(page.getByRole("textbox", { name: "ReQL query" })).toContainText('table("goods")');

  // With more permissions the page offers more.
  await admin('r.db("test").table("goods").grant("bob", {write: true, config: true})');
  await open(page, "tables/test/goods");
  await page.reload();
  await openRow(page, "Chair");
  await showJson(page);
  await type(page, "Document as JSON", '{"code": "b2", "name": "Bench"}');
  await page.keyboard.press("ControlOrMeta+s");
  await expect(page.getByRole("gridcell", { name: "Bench" })).toBeVisible();
  await open(page, "tables/test/goods/settings");
  await page.getByLabel("Durability").selectOption("soft");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await expect(page.getByText("Saved.")).toBeVisible();
  expect(await admin('r.db("test").table("goods").config()("durability")')).toBe("soft");
});
