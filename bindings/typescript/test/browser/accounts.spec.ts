import { expect, type Page, test } from "@playwright/test";
import { Mailbox } from "../mailbox.js";
import { add, goOffline, inspect, keptLink, lists, PASSWORD, signUp, start, stop, stored, tasks } from "./example.js";

const SECOND_PASSWORD = "another long password";
const THIRD_PASSWORD = "the third long password";

test.afterEach(stop);

const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
const title = (page: Page) => page.getByRole("heading", { level: 1 });
const section = (page: Page, name: string) => page.getByRole("region", { name });

/** Fills in the form that has this button, and sends it. */
async function submit(page: Page, name: string, fields: Record<string, string> = {}): Promise<void> {
  const button = page.getByRole("button", { name, exact: true });
  for (const [label, text] of Object.entries(fields)) await page.locator("form", { has: button }).getByLabel(label, { exact: true }).fill(text);
  await button.click();
}

/** The URL of the API to which a page is logged in. */
const apiOf = async (page: Page): Promise<string> => (await page.evaluate(() => Object.keys(localStorage)[0]!)).split(" ")[1]!;

/** Sends a request as `admin` to that server. */
async function administer(page: Page): Promise<(method: string, path: string, data?: object) => Promise<any>> {
  const api = await apiOf(page);
  return async (method, path, data) => (await page.request.fetch(api + path, { method, data })).json();
}

test("a member verifies, resets, changes and deletes the account, with mail over SMTP", async ({ browser }) => {
  const mailbox = await new Mailbox().start();
  try {
    const url = await start({}, mailbox.flags);
    const ida = await signUp(browser, url, "ida@example.com", mailbox);
    const admin = await administer(ida);
    const tab = await ida.context().newPage();
    const phone = await (await browser.newContext()).newPage();
    await add(ida, "New list", "Weekend trip");
    await add(ida, "New task", "Book the cabin");

    await test.step("the link verifies the address in all tabs, once", async () => {
      const [{ uid }] = (await admin("GET", "auth/accounts?search=ida@")).items;
      await admin("PATCH", `auth/accounts/${uid}`, { email_verified: false });
      await press(ida, "Account");
      await expect(section(ida, "Address")).toContainText("Not verified");
      await expect(section(ida, "Devices")).toContainText("This device");
      await inspect(ida, "account");
      await press(ida, "Send the link again");
      const link = await mailbox.link("ida@example.com", "verify");
      await tab.goto(link);
      await expect(title(tab)).toHaveText("Confirm your address");
      expect(tab.url()).toBe(url);
      await inspect(tab, "verify");
      await submit(tab, "Confirm");
      await expect(section(ida, "Address")).toContainText("ida@example.com Verified");
      await inspect(tab, "verified");
      await press(tab, "Continue");
      await expect(tasks(tab)).toHaveText(["Book the cabin"]);
      // Only the fragment differs, so the page is not loaded again.
      await tab.goto(link);
      await submit(tab, "Confirm");
      await expect(tab.getByRole("alert")).toContainText("code");
      await press(tab, "Cancel");
      await expect(tasks(tab)).toHaveText(["Book the cabin"]);
    });

    await test.step("a reset on another device logs this one out", async () => {
      await phone.goto(url);
      await inspect(phone, "login");
      await press(phone, "Forgot password?");
      await submit(phone, "Send me a link", { Email: "ida@example.com" });
      await expect(phone.getByRole("alert")).toContainText("a link is on its way");
      await inspect(phone, "forgot");
      await phone.goto(await mailbox.link("ida@example.com", "reset"));
      await submit(phone, "Save and log in", { "New password": "password123" });
      await expect(phone.getByRole("alert")).toContainText("too easy to guess");
      await inspect(phone, "reset");
      await submit(phone, "Save and log in", { "New password": SECOND_PASSWORD });
      await expect(tasks(phone)).toHaveText(["Book the cabin"]);
      await submit(ida, "Log in", { Email: "ida@example.com", Password: SECOND_PASSWORD });
      await expect(section(ida, "Devices").getByRole("listitem")).toHaveCount(2);
    });

    await test.step("a new password logs out the other device, but no tab", async () => {
      await expect(tasks(tab)).toHaveText(["Book the cabin"]);
      // A logout, however short, would empty this field.
      await tab.getByRole("textbox", { name: "New task" }).fill("Half typed");
      await submit(ida, "Change password", { "Current password": PASSWORD, "New password": THIRD_PASSWORD });
      await expect(section(ida, "Password").getByRole("alert")).toContainText("password");
      await inspect(ida, "devices");
      await ida.route("**/me/password", async (route) => {
        const response = await route.fetch();
        await expect(title(phone)).toHaveText("Log in to your lists");
        await submit(phone, "Log in", { Email: "ida@example.com", Password: THIRD_PASSWORD });
        await expect(tasks(phone)).toHaveCount(1);
        await route.fulfill({ response });
      });
      await submit(ida, "Change password", { "Current password": SECOND_PASSWORD, "New password": THIRD_PASSWORD });
      await expect(section(ida, "Password")).toContainText("Your password has changed.");
      await expect(tab.getByRole("textbox", { name: "New task" })).toHaveValue("Half typed");
      await tab.getByRole("textbox", { name: "New task" }).press("Enter");
      await expect(tasks(phone)).toHaveText(["Book the cabin", "Half typed"]);
    });

    await test.step("a new address is confirmed on the other device, whose session is then ended", async () => {
      await submit(ida, "Change address", { "New address": "ida@example.org", Password: THIRD_PASSWORD });
      await phone.goto(await mailbox.link("ida@example.org", "verify"));
      await submit(phone, "Confirm");
      await press(phone, "Continue");
      await expect(section(ida, "Address")).toContainText("ida@example.org Verified");
      await press(ida, "End session");
      await expect(title(phone)).toHaveText("Log in to your lists");
      await expect(section(ida, "Devices").getByRole("listitem")).toHaveCount(1);
    });

    await test.step("the page works offline, but a deletion does not", async () => {
      ida.on("dialog", (dialog) => dialog.accept());
      // The replica stays disconnected afterwards, so that the deletion finds a pending write.
      await ida.context().routeWebSocket(/\/api\/sync/, (socket) => socket.close());
      await goOffline(tab);
      for (const page of [ida, tab]) await page.reload();
      await add(tab, "New task", "Charge the camera");
      await expect(ida.getByRole("status")).toHaveText("Offline · 1 pending");
      await submit(ida, "Delete account", { Password: THIRD_PASSWORD });
      await expect(section(ida, "Deletion").getByRole("alert")).toContainText("cannot be reached");
      await ida.context().setOffline(false);
    });

    await test.step("a deletion leaves nothing on the server or in the browser", async () => {
      const count = async () => (await admin("POST", "query", { query: "[r.table('lists').count(), r.table('tasks').count()]" })).result;
      await submit(ida, "Delete account", { Password: PASSWORD });
      await expect(section(ida, "Deletion").getByRole("alert")).toContainText("password");
      expect(await count()).toEqual([1, 2]);
      expect(await stored(ida, "own")).toContain("Charge the camera");
      await submit(ida, "Delete account", { Password: THIRD_PASSWORD });
      for (const page of [ida, tab]) await expect(title(page)).toHaveText("Log in to your lists");
      // The page leaves this address when `deleteAccount` has returned.
      await expect(ida).toHaveURL(`${url}#`);
      expect((await stored(ida, "own")) + (await stored(ida))).not.toMatch(/camera|cabin|Weekend/);
      expect(await ida.evaluate(() => localStorage.length)).toBe(0);
      expect([await count(), (await admin("GET", "auth/accounts?search=ida@")).items]).toEqual([[0, 0], []]);
    });
  } finally {
    await mailbox.stop();
  }
});

test("a guest becomes a member, and a sign-up waits for its link, with the mails of --dev-mode", async ({ page }) => {
  const url = await start();
  await page.goto(url);
  await submit(page, "Try it as a guest");
  await add(page, "New list", "Garden");
  const api = await apiOf(page);
  const confirm = async (address: string, fields = {}): Promise<void> => {
    await page.goto(await keptLink(page, api, address));
    await expect(title(page)).toHaveText("Confirm your address");
    await inspect(page, "confirmation");
    await submit(page, "Confirm", fields);
    await press(page, "Continue");
  };

  await press(page, "Account");
  await submit(page, "Sign up", { Email: "max@example.com", Password: PASSWORD });
  await expect(page.getByRole("alert")).toHaveText("Open the link that we have sent to max@example.com.");
  await inspect(page, "guest");
  await confirm("max@example.com");
  await expect(page.getByRole("banner")).toContainText("max@example.com");
  await expect(lists(page)).toHaveText(["Garden"]);

  await press(page, "Log out");
  await press(page, "Create an account");
  await submit(page, "Sign up", { Email: "eva@example.com", Password: PASSWORD });
  await expect(page.getByRole("alert")).toContainText("We have sent you a mail.");
  await inspect(page, "sign-up");
  await confirm("eva@example.com", { Password: PASSWORD });
  await expect(title(page)).toHaveText("Welcome");
});
