import { readFileSync } from "node:fs";
import AxeBuilder from "@axe-core/playwright";
import { test as base, expect, type APIRequestContext, type Locator, type Page } from "@playwright/test";

/** A page whose test fails if the console shows a warning or an error, or if the page sends a request to another server. */
export const test = base.extend({
  page: async ({ page, baseURL }, use) => {
    const complaints: string[] = [];
    page.on("console", (message) => {
      if (message.type() === "error" || message.type() === "warning") complaints.push(message.text());
    });
    page.on("pageerror", (error) => complaints.push(`${error.message}\n${error.stack ?? ""}`));
    page.on("request", (request) => {
      if (!/^(?:blob|data):/.test(request.url()) && new URL(request.url()).origin !== baseURL) {
        complaints.push(`asked ${request.url()}`);
      }
    });
    await use(page);
    expect(complaints.filter((complaint) => !expected.some((pattern) => pattern.test(complaint)))).toEqual([]);
    expected.length = 0;
  },
});

const expected: RegExp[] = [];

/** Allows a console message that the test causes on purpose, such as that of a refused login. */
export function expectComplaint(pattern: RegExp): void {
  expected.push(pattern);
}

export { expect };

/** Runs a query as a program would. */
export async function query(request: APIRequestContext, text: string): Promise<unknown> {
  const response = await request.post("/api/query", { data: { query: text } });
  const answer = await response.json();
  expect(response.ok(), `${text}: ${JSON.stringify(answer)}`).toBe(true);
  return answer.result;
}

/** Runs SQL, and returns the values of the last result. Skips the test if the server has no SQL. */
export async function sql(request: APIRequestContext, text: string): Promise<unknown[]> {
  const answer = await request.post("/v1/api/sql", { data: { sql: text, as_text: true } });
  test.skip((await answer.text()).includes("built without SQL"), "the server was built without SQL");
  expect(answer.ok(), await answer.text()).toBe(true);
  return (await answer.json()).results.at(-1).rows.flat();
}

export const cell = (page: Page, name: string): Locator => page.getByRole("gridcell", { name, exact: true }).first();
export const press = (within: Page | Locator, name: string): Promise<void> => within.getByRole("button", { name, exact: true }).first().click();

/** Pastes a text with the keyboard. The test needs the permission `clipboard-write`. */
export async function paste(page: Page, text: string): Promise<void> {
  await page.evaluate((copied) => navigator.clipboard.writeText(copied), text);
  await page.keyboard.press("ControlOrMeta+v");
}

/** Opens a page of the interface. */
export async function open(page: Page, place: string): Promise<void> {
  await page.goto(`/_admin/#/${place}`);
}

/**
 * Waits until the page is completely drawn: fonts are loaded, transitions have ended, and the theme of the
 * browser is applied.
 */
export async function settle(page: Page): Promise<void> {
  await page.evaluate(async () => {
    const frame = (): Promise<unknown> => new Promise(requestAnimationFrame);
    await document.fonts.ready;
    for (;;) {
      // The transitions of a change begin with the next frame.
      await frame();
      await frame();
      const running = document.getAnimations().filter(({ playState, effect }) => playState === "running" && effect?.getComputedTiming().endTime !== Infinity);
      if (running.length === 0) return;
      await Promise.allSettled(running.map(({ finished }) => finished));
    }
  });
}

/** Checks the page in its current state against axe's accessibility rules. */
export async function expectAccessible(page: Page, what: string): Promise<void> {
  await settle(page);
  const { violations } = await new AxeBuilder({ page }).analyze();
  const found = violations.flatMap(({ id, help, nodes }) =>
    nodes.map((node) => `${id}: ${help}: ${node.target.join(" ")}: ${node.failureSummary}`),
  );
  expect(found, what).toEqual([]);
}

/** Checks that the page is not wider than the window. */
export async function expectFits(page: Page, what: string): Promise<void> {
  const excess_px = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  expect(excess_px, what).toBeLessThanOrEqual(0);
}

/** Checks the page in both themes, narrow and wide, and leaves a screenshot of each with the test's output. */
export async function expectSound(page: Page, what: string): Promise<void> {
  for (const [colorScheme, width] of [["dark", 360], ["light", 1440]] as const) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    await expectAccessible(page, what);
    await expectFits(page, what);
    await page.screenshot({ path: test.info().outputPath(`${what}-${colorScheme}.png`) });
  }
}

/** Puts a text into an editor. */
export async function type(page: Page, label: string, text: string): Promise<void> {
  const editor = page.getByRole("textbox", { name: label });
  await editor.click();
  await page.keyboard.press("ControlOrMeta+a");
  // Inserting all text at once avoids automatic brackets and the list of completions.
  await page.keyboard.insertText(text);
}

/** Runs a query in the explorer, and shows a view of its result. */
export async function explore(page: Page, text: string, view: string): Promise<void> {
  await open(page, "explorer");
  await type(page, "ReQL query", text);
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await page.getByRole("tab", { name: view, exact: true }).click();
}

/** Exports the rows of the page, and returns the text of the file. */
export async function exportAs(page: Page, format: string): Promise<string> {
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: format, exact: true }).click();
  return readFileSync(await (await download).path(), "utf8");
}

/** Creates a table in the database `test` from documents in ReQL. */
export async function createTable(request: APIRequestContext, name: string, documents: string, primaryKey = "id"): Promise<void> {
  await query(request, `r.tableCreate("${name}", {durability: "soft", primaryKey: ${JSON.stringify(primaryKey)}})`);
  expect(await query(request, `r.table("${name}").insert(${documents})("errors")`)).toBe(0);
}

/** Opens the document of the row that has a cell with this text. */
export async function openRow(page: Page, name: string): Promise<void> {
  await page.getByRole("row").filter({ has: page.getByRole("gridcell", { name, exact: true }) }).getByRole("button", { name: /^Open row/ }).click();
}

/** Shows the open document as JSON instead of fields. */
export async function showJson(page: Page): Promise<void> {
  await page.getByRole("dialog").getByRole("button", { name: "JSON", exact: true }).click();
}

/** Creates a table with documents, unless it exists. */
export async function fillPeople(request: APIRequestContext, count: number): Promise<void> {
  if (((await query(request, 'r.db("test").tableList()')) as string[]).includes("people")) return;
  await query(request, 'r.db("test").tableCreate("people", {durability: "soft"})');
  await query(
    request,
    `r.db("test").table("people").insert(r.range(${count}).map(n => ({
      id: n, name: r.expr("Person ").add(n.coerceTo("string")), age: n.mod(80), city: r.expr(["Oslo", "Lima", "Riga", "Perth"]).nth(n.mod(4)),
      active: n.mod(3).eq(0), address: {zip: n.add(10000), street: "Main"}, joined: r.epochTime(n.add(1600000000))})))`,
  );
}
