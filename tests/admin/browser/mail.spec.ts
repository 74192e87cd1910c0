import { expect, expectComplaint, expectSound, open, test } from "./support";

test.describe.configure({ mode: "serial" });

const PASSWORD = "a long password";

test("the settings show their defaults, and are saved", async ({ page, request }) => {
  await open(page, "auth/settings");
  await expect(page.getByLabel("Users can change their address")).toBeChecked();
  await expect(page.getByText("A sign-up counts only when its address is verified by mail.")).toBeVisible();
  await page.getByLabel("Users can change their address").uncheck();
  for (const label of ["Anyone can sign up", "Common passwords", "mailed link"]) await page.getByLabel(label).check();
  await page.getByLabel("Languages of mails").fill("en, fr");
  await page.getByLabel("Return URLs").fill("http://localhost:5173/\napp://done");
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("button", { name: "Save" })).toBeDisabled();
  expect(await (await request.get("/api/auth/settings")).json()).toMatchObject({ verify_email: true, self_service: false, allow_common_passwords: true, login_links: true, mail_languages: ["en", "fr"] });
  await expectSound(page, "settings");
});

test("the mails of --dev-mode are shown, and only web pages become links", async ({ page, request }) => {
  await open(page, "auth/mail");
  await expect(page.getByText("No mails yet.")).toBeVisible();
  const mails = page.getByRole("article");
  for (const [email, redirect_uri] of [["ann@example.com", "http://localhost:5173/"], ["bob@example.com", "app://done"]] as const) {
    expect((await request.post("/api/auth/signup", { data: { email, password: PASSWORD, redirect_uri } })).status()).toBe(202);
    await expect(mails.first()).toContainText(email);
  }
  await expect(mails.first()).toContainText("app://done#photondb_action=verify");
  await expect(mails.getByRole("link")).toHaveText([/^http:\/\/localhost:5173\/#photondb_action=verify&code=/]);
  await expectSound(page, "mails");
  const code = (await mails.getByRole("link").getAttribute("href"))!.split("code=")[1];
  expect((await request.post("/api/auth/verify", { data: { code, password: PASSWORD } })).status()).toBe(200);
});

test("an account loses its verified mark, and is erased", async ({ page, request }) => {
  await open(page, "auth");
  const mark = page.getByRole("list", { name: "accounts" }).getByText("verified");
  await expect(mark).toBeVisible();
  await expectSound(page, "accounts");
  await page.getByRole("button", { name: "Edit ann@example.com" }).click();
  await page.getByLabel("The address is verified").uncheck();
  await page.getByRole("button", { name: "Save" }).click();
  await expect(mark).toHaveCount(0);

  await page.getByRole("button", { name: "More for ann@example.com" }).click();
  await page.getByRole("menuitem", { name: "Erase at once" }).click();
  await page.getByLabel("to confirm").fill("ann@example.com");
  await page.getByRole("button", { name: "Erase account" }).click();
  await expect(page.getByText("No accounts yet.")).toBeVisible();
  expect((await request.post("/api/auth/accounts", { data: { email: "ann@example.com", password: PASSWORD } })).status()).toBe(201);
});

test("a template is previewed as text, tried, used for an invitation, and removed", async ({ page }) => {
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const preview = page.getByRole("region", { name: "Preview" });
  const text = page.getByRole("textbox", { name: "Text" });
  await open(page, "auth/templates");
  await page.getByLabel("Kind of mail").selectOption("invitation");
  await page.getByLabel("Language").selectOption("de");
  await expect(preview).toContainText("bob@example.com hat Sie eingeladen.");
  await expectSound(page, "templates");

  await click("Language");
  await page.getByLabel("Language tag").fill("SV");
  await click("Add");
  expectComplaint(/status of 400/);
  await text.fill("{{lnik}}");
  await expect(preview.getByRole("alert")).toContainText("lnik is no variable");
  await text.fill("<b>Hej</b> {{email}} {{link}}");
  await expect(preview).toContainText("<b>Hej</b> ann@example.com http://localhost:5173/#");
  await click("Send a test mail");
  await page.getByLabel("E-mail address").fill("me@example.com");
  await click("Send");
  await click("Save");
  await expect(page.getByText("your own")).toBeVisible();

  await page.getByRole("link", { name: "Invitations" }).click();
  await click("Invitation");
  await page.getByLabel("E-mail address").fill("cy@example.com");
  const warning = page.getByText("so this mail will be in another language");
  await page.getByLabel("Language").fill("de");
  await expect(warning).toBeVisible();
  await page.getByLabel("Language").fill("sv-FI");
  await expect(warning).toHaveCount(0);
  await page.getByLabel("Claims").fill('{"tenant": 7}');
  await expectSound(page, "invite");
  await click("Invite");
  await expect(page.getByRole("list", { name: "invitations" })).toContainText('{"tenant":7}');
  await expectSound(page, "invitations");
  await page.getByRole("link", { name: "Mail", exact: true }).click();
  await expect(page.getByRole("article")).toContainText(["<b>Hej</b> cy@example.com http", "<b>Hej</b> me@example.com"]);

  await page.getByRole("link", { name: "Invitations" }).click();
  await click("Revoke cy@example.com");
  await click("Revoke invitation");
  await expect(page.getByText("No open invitations.")).toBeVisible();
  await page.getByRole("link", { name: "Templates" }).click();
  await page.getByLabel("Kind of mail").selectOption("invitation");
  await page.getByLabel("Language").selectOption("sv");
  await click("Remove");
  await click("Remove template");
  await expect(preview).toContainText("has invited you");
});

test("an outage is shown with its reason, and a server without mail names the flag", async ({ page }) => {
  let state: object = { mode: "smtp", from: "Shop <no-reply@example.com>", waiting: 3, sent: 12, refused: 1, error: "451 <b>Try later</b>" };
  await page.route("**/api/auth/mail", (route) => route.fulfill({ json: state }));
  await open(page, "auth/mail");
  await expect(page.getByRole("alert")).toContainText("451 <b>Try later</b>");
  await expect(page.getByRole("definition")).toHaveText(["Shop <no-reply@example.com>", "3", "12", "1"]);
  await expectSound(page, "outage");
  state = { mode: "off", from: null, waiting: 0, sent: 0, refused: 0, error: null };
  await expect(page.getByRole("region", { name: "Delivery" })).toContainText("--smtp-url");
});
