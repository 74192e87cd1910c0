import type { APIRequestContext, Page } from "@playwright/test";
import { createTable, expect, expectAccessible, expectComplaint, expectFits, open, query, test, type } from "./support";

test.describe.configure({ mode: "serial" });

const EMAIL = "<i>ann</i>+1@example.com";

/** Checks the current state in both themes, and in a narrow window. */
async function expectSound(page: Page, what: string): Promise<void> {
  await expectAccessible(page, what);
  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize({ width: 360, height: 740 });
  await expectAccessible(page, `${what}, dark and narrow`);
  await expectFits(page, what);
  expect(await page.getByRole("main").evaluate((main) => main.scrollWidth - main.clientWidth), what).toBe(0);
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize({ width: 1440, height: 900 });
}

async function grant(request: APIRequestContext, data: object): Promise<{ access_token?: string; refresh_token?: string }> {
  return (await request.post("/api/auth/token", { data })).json();
}

test("settings are saved, and the signing key is rotated", async ({ page, request }) => {
  await open(page, "auth/settings");
  await page.getByLabel("Anyone can get a guest account").check();
  await page.getByLabel("Return URLs").fill("http://localhost:5173/\nnowhere");
  expectComplaint(/400/);
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("alert")).toContainText("nowhere");
  await expectSound(page, "settings");
  await page.getByLabel("Return URLs").fill("http://localhost:5173/\n\napp://done");
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByText("Saved.")).toBeVisible();
  expect(await (await request.get("/api/auth/settings")).json()).toMatchObject({ signup: false, guests: true, redirect_urls: ["http://localhost:5173/", "app://done"] });

  const keys = async (): Promise<string> => (await request.get("/api/auth/jwks")).text();
  const before = await keys();
  await page.getByRole("button", { name: "Rotate the key" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Rotate" }).click();
  await expect(page.getByText("now signed with a new key")).toBeVisible();
  expect(await keys()).not.toBe(before);
});

test("accounts are paged, found, edited, logged out, deleted and restored", async ({ page, request }) => {
  for (let number = 0; number < 52; number++) expect((await request.post("/api/auth/signup", { data: { guest: true } })).ok()).toBe(true);
  expect((await request.post("/api/auth/accounts", { data: { email: EMAIL, password: "first password" } })).status()).toBe(201);
  await open(page, "auth");
  const accounts = page.getByRole("list", { name: "accounts" }).getByRole("listitem");
  await expect(accounts).toHaveCount(50);
  await page.getByRole("button", { name: "Next" }).click();
  await expect(accounts).toHaveCount(3);
  await page.getByLabel("Find accounts").fill("no such");
  await expect(page.getByText("No account matches.")).toBeVisible();
  await page.getByLabel("Find accounts").fill("</i>+1");
  await expect(accounts).toContainText([EMAIL]);

  const dialog = page.getByRole("dialog");
  await page.getByRole("button", { name: `Edit ${EMAIL}` }).click();
  await type(page, "Claims", "[7]");
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(dialog.getByRole("alert")).toHaveText("The claims must be a JSON object.");
  await expectSound(page, "account");
  await type(page, "Claims", '{"plan": "pro"}');
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(accounts).toContainText('{"plan":"pro"}');
  await expectSound(page, "accounts");

  const choose = async (name: string): Promise<void> => {
    await page.getByRole("button", { name: `More for ${EMAIL}` }).click();
    await page.getByRole("menuitem", { name }).click();
  };
  await choose("Issue a reset code");
  const code = await dialog.locator("code").innerText();
  await expectSound(page, "reset code");
  await dialog.getByRole("button", { name: "Done" }).click();
  const { refresh_token } = await grant(request, { grant_type: "reset_code", code, password: "second password" });
  expect(refresh_token).toBeDefined();
  await choose("End all sessions");
  await expect(page.getByText("Ended the sessions")).toBeVisible();
  expect(await grant(request, { grant_type: "refresh_token", refresh_token })).not.toHaveProperty("access_token");

  const login = { grant_type: "password", email: EMAIL, password: "second password" };
  await choose("Delete");
  await dialog.getByRole("button", { name: "Delete account" }).click();
  await expect(accounts).toContainText("will be erased");
  expect(await grant(request, login)).not.toHaveProperty("access_token");
  await page.getByRole("button", { name: `Restore ${EMAIL}` }).click();
  await expect(page.getByText(`Restored ${EMAIL}.`)).toBeVisible();
  expect(await grant(request, login)).toHaveProperty("access_token");
});

test("a key has a scope, databases and an expiry", async ({ page, request }) => {
  await open(page, "auth/keys");
  await page.getByRole("button", { name: "Key", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel(/^User/).fill("stranger");
  await dialog.getByLabel("Scope").selectOption("read and write");
  await dialog.getByLabel("Databases").fill("test");
  await dialog.getByLabel("Expires").fill("2099-01-31T12:00");
  expectComplaint(/40[04]/);
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(dialog.getByRole("alert")).toContainText("stranger");
  await expectSound(page, "new key");
  await dialog.getByLabel(/^User/).fill("app");
  await dialog.getByRole("button", { name: "Create" }).click();
  await dialog.getByRole("button", { name: "Done" }).click();
  await expect(page.getByRole("list", { name: "API keys" })).toContainText(/read_write.*only in test.*valid until 2099-01-31 12:00:00/);
  await expectSound(page, "keys");
  expect((await (await request.get("/api/auth/keys")).json()).items).toMatchObject([{ user: "app", scope: "read_write", databases: ["test"] }]);
});

// Storing a provider does not contact it.
test("each kind of provider has a form that the server accepts", async ({ page, request }) => {
  await open(page, "auth/providers");
  const dialog = page.getByRole("dialog");
  const add = async (kind: string): Promise<void> => {
    await page.getByRole("button", { name: "Provider", exact: true }).click();
    await dialog.getByLabel("Kind").selectOption(kind);
    await dialog.getByLabel("Client id").first().fill(`id-${kind}`);
    await dialog.getByLabel("Client secret").fill("hush");
    if (kind === "azure") await dialog.getByLabel("Tenants").fill("one, two");
    if (["auth0", "keycloak", "oidc"].includes(kind)) await dialog.getByLabel(/^Issuer/).fill(`http://localhost:1/${kind}`);
    await dialog.getByRole("button", { name: "Add" }).click();
  };
  for (const kind of ["google", "github", "azure", "auth0", "keycloak", "oidc"]) {
    await add(kind);
    await expect(page.getByRole("list", { name: "providers" })).toContainText(`id-${kind}`);
  }
  await expectSound(page, "providers");
  await add("google");
  await expect(dialog.getByRole("alert")).toContainText("with the name google already");
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Discard" }).click();

  await page.getByRole("button", { name: "Edit provider azure" }).click();
  await expect(dialog).toContainText("/api/auth/callback");
  await dialog.getByText("More settings").click();
  await dialog.getByLabel("Claims to copy").fill("groups");
  await expectSound(page, "provider");
  await dialog.getByRole("button", { name: "Save" }).click();
  await page.getByRole("button", { name: "Remove provider google" }).click();
  await dialog.getByRole("button", { name: "Remove provider" }).click();
  await expect(page.getByRole("list", { name: "providers" }).getByRole("listitem")).toHaveCount(5);
  const { items } = await (await request.get("/api/auth/providers")).json();
  expect(items).toContainEqual(expect.objectContaining({ name: "azure", audience: "id-azure", tenants: ["one", "two"], claims: ["groups"], has_client_secret: true }));
});

test("each template does what it says", async ({ page, request }) => {
  await createTable(request, "posts", '[{id: 1, owner: "ann", tenant: 8, team: "b"}, {id: 2, tenant: 7, public: true}, {id: 3, team: "a"}]');
  await createTable(request, "members", '{user: "ann", team: "a"}');
  await query(request, 'r.table("members").indexCreate("user").do(made => r.table("members").indexWait().count())');
  await open(page, "tables/test/posts/rules");
  for (const [template, ids] of [["Owner", [1]], ["Tenant", [2]], ["Public", [1, 2]], ["Membership", [3]]] as const) {
    await page.getByRole("button", { name: template }).click();
    await page.getByRole("button", { name: "Save" }).click();
    await expect(page.getByRole("button", { name: "Discard" })).toHaveCount(0);
    const data = { query: 'r.table("posts").orderBy("id")("id")', options: { auth: { uid: "ann", tenant: 7 } } };
    expect((await (await request.post("/api/query", { data })).json()).result, template).toEqual(ids);
  }
  await page.getByLabel("Run as").fill("ann");
  await type(page, "Query to try", 'r.table("posts").insert({id: "<b>", team: "b"})');
  await page.keyboard.press("ControlOrMeta+Enter");
  await expect(page.getByRole("region", { name: "Decisions of the rules" })).toContainText(/insert of test.posts 0 allowed 1 denied.*<b>/);
  await expectSound(page, "rules");
});

test("wrong rules are refused and stay in the editor", async ({ page, request }) => {
  await open(page, "tables/test/posts/rules");
  for (const [text, message] of [['{\n"owner" 1}', "in line 2"], ['{"ownr": "a"}', "ownr"], ['{"insert": "row =>"}', "insert"]] as const) {
    await type(page, "Rules as JSON", text);
    await page.getByRole("button", { name: "Save" }).click();
    await expect(page.getByRole("alert")).toContainText(message);
  }
  await query(request, 'r.table("posts").config().update({rules: r.literal({owner: "owner"})})');
  await expect(page.getByText("Someone else has changed the rules.")).toBeVisible();
  await expect(page.getByRole("textbox", { name: "Rules as JSON" })).toContainText("row =>");
  await page.getByRole("button", { name: "Discard" }).click();
  await page.getByRole("button", { name: "Remove", exact: true }).click();
  await page.getByRole("button", { name: "Remove rules" }).click();
  await expect(page.getByText("This table has no rules")).toBeVisible();

  await open(page, "explorer?as=%7Buid");
  await type(page, "ReQL query", 'r.table("posts").limit(3).delete()');
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await expect(page.getByRole("alert")).toContainText("The auth cannot be read");
  await page.getByLabel("Run as").fill("ann");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("has no rules");
  await expectSound(page, "run as");
  expect(await query(request, 'r.table("posts").count()')).toBe(3);
});
