/** Starts the example, and uses its page. */

import { AxeBuilder } from "@axe-core/playwright";
import { type Browser, expect, type Page, type Response } from "@playwright/test";
import { type ChildProcess, spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { Mailbox } from "../mailbox.js";
import { end, IS_LONG, lineOf } from "../servers.js";

const folder = fileURLToPath(new URL("../../example/", import.meta.url));
export const PASSWORD = "a long password";
let example: ChildProcess;

/** Starts the example as `npm run example` does, and returns the URL of its page. */
export function start(variables: Record<string, string> = {}, flags: string[] = []): Promise<string> {
  rmSync(`${folder}data`, { recursive: true, force: true });
  const ports = { PORT: "0", PHOTONDB_HTTP_PORT: "0", PHOTONDB_DRIVER_PORT: "0" };
  example = spawn(process.execPath, [`${folder}start.js`, ...flags], { env: { ...process.env, ...ports, ...variables } });
  return lineOf(example, /lists are at (\S+)/);
}

export const stop = (): Promise<void> => end(example, "SIGTERM");

const isSignUp = (response: Response): boolean => response.url().endsWith("auth/signup") && response.request().method() === "POST";

/** Waits for a mail that a server with `--dev-mode` keeps, and returns its link. `api` is the URL of its API. */
export async function keptLink(page: Page, api: string, email: string): Promise<string> {
  const text = async (): Promise<string> => {
    const { items } = await (await page.request.get(`${api}auth/mail`)).json();
    return items.find(({ to }: { to: string }) => to === email)?.text ?? "";
  };
  await expect.poll(text).toContain("http");
  return /http\S+/.exec(await text())![0];
}

/** Signs up in a new browser. If the server has mail, the address is confirmed in a second tab. */
export async function signUp(browser: Browser, url: string, email: string, mailbox?: Mailbox): Promise<Page> {
  const page = await (await browser.newContext()).newPage();
  // A client begins with a random server. This one begins with the first.
  await page.addInitScript(() => void (Math.random = () => 0));
  await page.goto(url);
  await page.getByRole("button", { name: "Create an account" }).click();
  await page.getByLabel("Email").fill(email);
  await page.getByLabel("Password").fill(PASSWORD);
  const [answer] = await Promise.all([page.waitForResponse(isSignUp), page.getByRole("button", { name: "Sign up" }).click()]);

  if (answer.status() === 202) {
    const tab = await page.context().newPage();
    await tab.goto(await (mailbox?.link(email, "verify") ?? keptLink(page, answer.url().replace("auth/signup", ""), email)));
    await tab.getByLabel("Password").fill(PASSWORD);
    await tab.getByRole("button", { name: "Confirm" }).click();
    await tab.getByRole("button", { name: "Continue" }).click();
    await expect(tab.getByRole("status")).toHaveText("Up to date");
    await tab.close();
  }
  await expect(page.getByRole("status")).toHaveText("Up to date");
  return page;
}

export async function add(page: Page, label: "New list" | "New task", text: string): Promise<void> {
  await page.getByRole("textbox", { name: label }).fill(text);
  await page.keyboard.press("Enter");
  if (label === "New list") await expect(page).toHaveURL(/#./);
  if (label === "New list") await expect(page.getByRole("heading")).toHaveText(text);
}

export const tasks = (page: Page) => page.getByRole("listitem").locator("span");
export const lists = (page: Page) => page.getByRole("link");

/** Checks a page with axe, and in a long run also dark and narrow. `PHOTONDB_SCREENSHOTS` names a folder for pictures. */
export async function inspect(page: Page, name: string): Promise<void> {
  const pictures = process.env["PHOTONDB_SCREENSHOTS"];
  for (const [colorScheme, width] of ([["dark", 360], ["light", 1000]] as const).slice(IS_LONG ? 0 : 1)) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 620 });
    expect((await new AxeBuilder({ page }).setLegacyMode().analyze()).violations).toEqual([]);
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(width);
    if (pictures) await page.screenshot({ path: `${pictures}/${name}-${colorScheme}.png`, fullPage: true });
  }
}

/** Returns an object store of all replicas: `received` has the rows of the server, and `own` the outbox. */
export function stored(page: Page, store = "received"): Promise<string> {
  return page.evaluate(async (store) => {
    const result = <T>(request: IDBRequest<T>) => new Promise<T>((resolve) => (request.onsuccess = () => resolve(request.result)));
    const read = async ({ name }: IDBDatabaseInfo) => {
      const database = await result(indexedDB.open(name!));
      const records = result(database.transaction(store).objectStore(store).getAll());
      // An open connection would put off the deletion of a replica.
      database.close();
      return records;
    };
    return JSON.stringify(await Promise.all((await indexedDB.databases()).map(read)));
  }, store);
}

export async function goOffline(page: Page): Promise<void> {
  await page.evaluate(() => navigator.serviceWorker.ready);
  await page.context().setOffline(true);
  await expect(page.getByRole("status")).toContainText("Offline");
}
