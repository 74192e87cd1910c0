import type { Page } from "@playwright/test";
import { expect, expectAccessible, expectFits, fillPeople, open, openRow, query, test, type } from "./support";

/**
 * An everyday job, from the dashboard to its result, for a user who knows no shortcuts. Clicks and choices in
 * lists are counted, typing is not. The test fails if the job needs more clicks than allowed.
 */
function job(name: string, clicks_max: number, work: (page: Page, ask: (text: string) => Promise<unknown>) => Promise<void>): void {
  test(name, async ({ page, request }) => {
    let clicks = 0;
    await page.exposeFunction("countClick", () => void clicks++);
    await page.addInitScript(() => {
      const count = (): void => (window as unknown as { countClick: () => void }).countClick();
      addEventListener("pointerdown", count, true);
      addEventListener("change", (event) => event.target instanceof HTMLSelectElement && count(), true);
    });
    await open(page, "dashboard");
    await expect(page.getByText("Healthy")).toBeVisible();
    await work(page, (text) => query(request, text));
    expect(clicks, "clicks").toBeLessThanOrEqual(clicks_max);
  });
}

const PEOPLE = 20_000;
const people = 'r.db("test").table("people")';

test.beforeAll(async ({ request }) => {
  await fillPeople(request, PEOPLE);
});

async function goTo(page: Page, name: string): Promise<void> {
  await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }).click();
}

async function openPeople(page: Page, tab?: string): Promise<void> {
  await goTo(page, "Tables");
  await page.getByRole("link", { name: "people", exact: true }).click();
  if (tab) await page.getByRole("main").getByRole("link", { name: tab, exact: true }).click();
}

job("find a document by its fields", 3, async (page) => {
  await openPeople(page);
  await type(page, "Filter", '{ name: "Person 77" }');
  await page.keyboard.press("Enter");
  await expect(page.getByRole("gridcell", { name: "Person 77", exact: true })).toBeVisible();
  await expect(page.getByRole("status").filter({ hasText: "1 found" })).toBeVisible();
});

job("correct a document", 4, async (page, ask) => {
  await openPeople(page);
  await openRow(page, "Person 3");
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("group", { name: "name", exact: true }).getByLabel("name", { exact: true }).fill("Ann Lee");
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("gridcell", { name: "Ann Lee" })).toBeVisible();
  expect(await ask(`${people}.get(3)("name")`)).toBe("Ann Lee");
});

job("delete documents, and take it back", 6, async (page, ask) => {
  await openPeople(page);
  await page.getByRole("checkbox", { name: "Select row 1", exact: true }).check();
  await page.getByRole("checkbox", { name: "Select row 2", exact: true }).check();
  await page.getByRole("button", { name: "Delete 2" }).click();
  await expect(page.getByText("Deleted 2 documents of people.")).toBeVisible();
  expect(await ask(`${people}.count()`)).toBe(PEOPLE - 2);
  await page.getByRole("button", { name: "Undo" }).first().click();
  await expect.poll(() => ask(`${people}.count()`)).toBe(PEOPLE);
});

job("see which values a field has", 3, async (page) => {
  await openPeople(page, "Schema");
  await expect(page.getByRole("row", { name: /^city / })).toContainText(/Oslo · [123]\d %/);
});

job("find a slow query and create its index", 4, async (page, ask) => {
  await ask(`${people}.filter({city: "Lima"}).map(person => r.range(300).map(n => n.add(person("age"))).sum()).sum()`);
  await goTo(page, "Jobs");
  await page.getByRole("link", { name: "Slow queries" }).click();
  const entry = page.getByRole("listitem").filter({ hasText: 'filter({"city"' }).first();
  await entry.getByRole("button", { name: "Create index “city”" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Create index" }).click();
  await expect(page.getByText("The index “city” is ready.")).toBeVisible();
});

job("create an index", 4, async (page, ask) => {
  await openPeople(page, "Indexes");
  await expect(page.getByLabel("Field of a new index")).toBeFocused();
  await page.keyboard.type("age");
  await page.getByRole("button", { name: "Create index" }).click();
  await expect(page.getByRole("row", { name: /^age .* ready/ })).toBeVisible();
  expect(await ask(`${people}.getAll(7, {index: "age"}).count()`)).toBe(PEOPLE / 80);
});

job("load a file", 3, async (page, ask) => {
  await goTo(page, "Tables");
  const choosing = page.waitForEvent("filechooser");
  await page.getByRole("button", { name: "Import" }).click();
  await (await choosing).setFiles({ name: "cities.csv", mimeType: "text/csv", buffer: Buffer.from("id;name;people\r\nOSL;Oslo;709037\r\nRIX;Riga;605802\r\n") });
  await page.getByRole("dialog").getByRole("button", { name: "Import" }).click();
  await expect(page.getByText("Imported 2 documents into cities.")).toBeVisible();
  expect(await ask('r.db("test").table("cities").sum("people")')).toBe(1_314_839);
});

job("send a table to a colleague who uses a spreadsheet", 4, async (page) => {
  await openPeople(page);
  await page.getByRole("button", { name: "Export" }).click();
  const saving = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: /spreadsheet/i }).click();
  expect((await saving).suggestedFilename()).toBe("people.csv");
});

job("give a colleague access to one table", 6, async (page, ask) => {
  await goTo(page, "Users");
  await page.getByRole("button", { name: "User", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("bob");
  await dialog.getByLabel("Password", { exact: true }).fill("a long sentence");
  await dialog.getByLabel("Repeat the password").fill("a long sentence");
  await dialog.getByLabel("Access to").selectOption("database test");
  await dialog.getByLabel("Table").selectOption("people");
  await dialog.getByLabel("May").selectOption("read and write");
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(page.getByRole("region", { name: "User bob" }).getByLabel("write of bob on test.people")).toHaveValue("allow");
  const rows = 'r.db("rethinkdb").table("permissions").filter({user: "bob"})("permissions").coerceTo("array")';
  expect(await ask(rows)).toEqual([{ read: true, write: true }]);
});

job("see who has changed permissions", 2, async (page) => {
  await goTo(page, "Logs");
  await page.getByRole("link", { name: "Audit" }).click();
  const row = page.getByRole("row").filter({ hasText: "The permissions of user `bob` for `test.people` are now read, write" });
  await expect(row).toContainText("admin from 127.0.0.1");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "audit log at 360 px");
});

job("see why writes are slow", 0, async (page, ask) => {
  const tile = page.locator(".tile", { hasText: "Writes / s" });
  await expect(async () => {
    await ask(`${people}.get(1).update({seen: r.now()}, {durability: "hard"})`);
    await expect(tile).toContainText(/disk: [\d.]+ .?s/, { timeout: 2000 });
  }).toPass();
  await expect(tile.locator("small")).toHaveAttribute("title", /soft durability/);
});

job("follow the changes of a table", 3, async (page, ask) => {
  await openPeople(page, "Live changes");
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  await ask(`${people}.get(5).update({name: "Renamed"})`);
  await expect(page.getByText("1 change since you opened this page")).toBeVisible();
  await expect(page.locator("main")).toContainText("Renamed");
});

job("stop a query that runs for too long", 2, async (page, ask) => {
  const endless = ask("r.range(1000000000).map(n => n.mul(2)).reduce((a, b) => a.add(b).mod(7))").catch(() => "stopped");
  await goTo(page, "Jobs");
  await page.getByRole("row", { name: /range\(1000000000\)/ }).getByRole("button", { name: "Stop" }).click();
  expect(await endless).toBe("stopped");
});

job("run a query, and keep it for the team", 5, async (page, ask) => {
  await goTo(page, "Explorer");
  await type(page, "ReQL query", `${people}.group("city").count()`);
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await expect(page.getByRole("status").filter({ hasText: "4 groups" })).toBeVisible();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await page.getByRole("dialog").getByRole("checkbox").check();
  await page.getByRole("dialog").getByLabel("Name").fill("People of each city");
  await page.keyboard.press("Enter");
  await expect(page.getByText("Saved as “People of each city”.")).toBeVisible();
  expect(await ask("1")).toBe(1);
});

job("run a query of a colleague", 5, async (page) => {
  await goTo(page, "Explorer");
  await page.getByRole("button", { name: "History" }).click();
  await page.getByRole("button", { name: "Saved", exact: true }).click();
  await page.getByRole("button", { name: /People of each city/ }).first().click();
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await expect(page.getByRole("status").filter({ hasText: "4 groups" })).toBeVisible();
});

job("create a table with its first document", 5, async (page, ask) => {
  await goTo(page, "Tables");
  await page.getByRole("button", { name: "Table", exact: true }).first().click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Name").fill("orders");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Insert the first one" }).click();
  await type(page, "Document as JSON", '{"id": 1, "total": 12.5}');
  await dialog.getByRole("button", { name: "Insert" }).click();
  await expect(page.getByRole("gridcell", { name: "12.5" })).toBeVisible();
  expect(await ask('r.db("test").table("orders").count()')).toBe(1);
});

job("let documents expire", 5, async (page, ask) => {
  await openPeople(page, "Settings");
  await page.getByLabel("Documents expire").check();
  await page.getByLabel("Field with a time").fill("expires");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await expect(page.getByText("Saved.")).toBeVisible();
  expect(await ask(`${people}.config()("ttl")("field")`)).toBe("expires");
});

job("back up, and restore a table that was dropped", 4, async (page, ask) => {
  await goTo(page, "Backups");
  await page.getByRole("button", { name: "Full backup" }).click();
  await expect(page.getByText(/The last backup took/)).toBeVisible();
  await ask('r.db("test").tableDrop("orders")');
  await page.getByRole("button", { name: "Restore a table" }).click();
  await expect(page.locator('option[value="test.orders"]')).toHaveText("dropped");
  await page.getByRole("dialog").getByLabel(/^Table/).fill("test.orders");
  await expect(page.getByRole("dialog").getByLabel(/^Restore as/)).toHaveValue("test.orders");
  await expectAccessible(page, "restore a table");
  await page.getByRole("dialog").getByRole("button", { name: "Restore" }).click();
  await expect(page.getByText("1 document is in test.orders now.")).toBeVisible();
  expect(await ask('r.db("test").table("orders").get(1)("total")')).toBe(12.5);
});

job("look at a table as it was before a mistake", 4, async (page, ask) => {
  await ask(`${people}.update({name: "Nobody"})`);
  await goTo(page, "Backups");
  await page.getByRole("button", { name: "Restore a table" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel(/^Table/).fill("test.people");
  await expect(dialog.getByLabel(/^Restore as/)).toHaveValue("test.people_restored");
  await dialog.getByRole("button", { name: "Restore" }).click();
  await expect(page.getByText("20000 documents are in test.people_restored now.")).toBeVisible();
  await page.getByRole("link", { name: "Open test.people_restored" }).click();
  await expect(page.getByRole("gridcell", { name: "Ann Lee" })).toBeVisible();
});

job("protect the server with a password", 3, async (page) => {
  await goTo(page, "Users");
  await page.getByRole("region", { name: "User admin" }).getByRole("button", { name: "Password" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("Password", { exact: true }).fill("correct horse");
  await dialog.getByLabel("Repeat the password").fill("correct horse");
  await expect(dialog.getByRole("button", { name: "Set password" })).toBeEnabled();
});
