import type { Page } from "@playwright/test";
import { createTable, expect, expectComplaint, explore, open, query, test, type } from "./support";

/** Texts that claim that there is nothing. */
const EMPTY = /\bNo (?!login)|Nothing|\bno (documents|text index|times|values|table|permission|other|rules)|is empty|Waiting for the first|(?<![\d.,:])0 (found|tables?|databases?|documents?|changes?|running|B\b|of|places?)/;
const BROKEN = "The disk is on fire.";

const TABS = ["documents", "search", "schema", "design", "series", "map", "indexes", "rules", "shards", "changes"].map((tab) => `tables/test/stations/${tab}`);
const PAGES = ["dashboard", "tables", "schema", "trees", "users", "auth", "auth/invitations", "auth/templates", "auth/keys", "auth/providers", "auth/settings", "plugins", "jobs", "jobs/slow", "jobs/connections", "jobs/replicas", "backups", "logs", "logs/audit", "settings", "manual", "manual?search=backup", ...TABS];

test.beforeAll(async ({ request }) => {
  await createTable(request, "stations", 'r.range(30).map(n => ({id: n, name: "Station", at: r.epochTime(n), level: n, place: r.point(n, n)}))');
  await query(request, 'r.table("stations").indexCreate("words", row => ({text: row("name")}))');
  await query(request, 'r.table("stations").indexWait().count()');
});

type Trouble = "pending" | "failed";

/** Holds back the answers to all requests for data, or makes them errors. `spared` matches queries that still work. */
async function disturb(page: Page, trouble: Trouble, spared?: RegExp): Promise<void> {
  expectComplaint(/503/);
  const error = { kind: "Busy", message: BROKEN };
  await page.route(/\/api\/(query|sql|auth|backups|saved-queries|trees|schema|manual)/, async (route) => {
    if (spared?.test(route.request().postData() ?? "")) await route.fallback();
    else if (trouble === "failed") await route.fulfill({ status: 503, json: { error } });
  });
  await page.routeWebSocket(/\/api\/ws/, (socket) => {
    socket.onMessage((text) => {
      const { id, type: kind } = JSON.parse(String(text));
      if (kind === "ping") socket.send(JSON.stringify({ type: "pong" }));
      if (kind === "query" && trouble === "failed") socket.send(JSON.stringify({ id, type: "error", error }));
    });
  });
}

/** Waits until the page has received the list of tables, which the palette shows. */
async function expectTablesKnown(page: Page): Promise<void> {
  await page.getByRole("button", { name: /^Go to/ }).click();
  await expect(page.getByRole("option", { name: "test.stations Table" })).toBeVisible();
  await page.keyboard.press("Escape");
}

async function expectState(page: Page, trouble: Trouble, what: string): Promise<void> {
  const main = page.getByRole("main");
  await expect(main, what).toContainText(trouble === "failed" ? BROKEN : /(Loading|Searching|Reading documents|Waiting for the result)…/);
  expect(await main.innerText(), what).not.toMatch(EMPTY);
}

for (const trouble of ["pending", "failed"] as const) {
  for (const [which, spared] of [["all answers", undefined], ["all but the list of tables", /dbList/]] as const) {
    test(`no page is empty while ${which} are ${trouble}`, async ({ page }) => {
      await disturb(page, trouble, spared);
      for (const place of PAGES) {
        if (spared && place === "tables") continue;
        await open(page, place);
        await page.reload();
        await expect(page.getByRole("heading", { level: 1 })).toBeVisible();
        if (spared) await expectTablesKnown(page);
        await expectState(page, trouble, place);
      }
    });
  }

  test(`the explorer is not empty while answers are ${trouble}`, async ({ page }) => {
    await disturb(page, trouble);
    await explore(page, 'r.table("stations")', "Table");
    for (const view of ["Tree", "Table", "Raw", "Profile", "Plan", "Chart"]) {
      await page.getByRole("tab", { name: view }).click();
      await expectState(page, trouble, view);
    }
    await page.getByRole("button", { name: "History" }).click();
    await page.getByRole("button", { name: "Saved" }).click();
    await expect(page.getByRole("complementary", { name: "History and saved queries" }).getByRole("listitem")).toHaveText(trouble === "failed" ? BROKEN : "Loading…");
    await page.getByRole("button", { name: /^Go to/ }).click();
    await page.getByRole("combobox", { name: /^Find a page/ }).fill("stations");
    await expect(page.getByRole("dialog").getByRole("status")).toContainText(trouble === "failed" ? BROKEN : "Loading");
  });

  test(`a tree claims nothing while answers are ${trouble}`, async ({ page, request }) => {
    await request.put("/api/trees/default/rules", { data: { text: '{"rules": {}}' } });
    await disturb(page, trouble);
    await page.route("**/api/trees", (route) => route.continue());
    for (const place of ["trees/default", "trees/default/rules"]) {
      await open(page, place);
      await expect(page.getByRole("combobox", { name: "Namespace" })).toBeVisible();
      await expectState(page, trouble, place);
    }
  });

  test(`a filter and a drop claim nothing while answers are ${trouble}`, async ({ page }) => {
    await disturb(page, trouble, /dbList/);
    await open(page, "tables/test/stations");
    await type(page, "Filter", "{level: 3}");
    await page.keyboard.press("Enter");
    await expect(page.getByRole("button", { name: "Clear" })).toBeVisible();
    await expectState(page, trouble, "filter");
    await open(page, "tables");
    await page.getByRole("button", { name: "Drop table stations" }).click();
    await expect(page.getByRole("dialog")).toContainText(trouble === "failed" ? "could not be counted" : "Counting its documents…");
    expect(await page.getByRole("main").innerText()).not.toMatch(EMPTY);
  });
}

test("an empty result is only reported when it is known", async ({ page }) => {
  await open(page, "tables/test/stations");
  await type(page, "Filter", 'r.row("name").add(1)');
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("Expected type STRING");
  expect(await page.getByRole("main").innerText()).not.toMatch(EMPTY);
  await type(page, "Filter", "{level: -1}");
  await page.keyboard.press("Enter");
  await expect(page.getByText("No documents match this filter.")).toBeVisible();
  await expect(page.getByText("0 found")).toBeVisible();

  await explore(page, "r.range(1e15).sum()", "Tree");
  await page.getByRole("button", { name: "Abort" }).click();
  await expect(page.getByRole("tabpanel")).toHaveText("The query was stopped. It only reads, so it has changed nothing.");
});
