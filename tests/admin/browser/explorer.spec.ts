import { readFileSync } from "node:fs";
import type { Page, WebSocketRoute } from "@playwright/test";
import { createTable, expect, expectAccessible, fillPeople, open, press, query, test, type } from "./support";

test.beforeAll(async ({ request }) => {
  await fillPeople(request, 2500);
});

test.beforeEach(async ({ page }) => {
  await open(page, "explorer");
});

async function run(page: Page, text: string): Promise<void> {
  await type(page, "ReQL query", text);
  await page.keyboard.press("ControlOrMeta+Enter");
}

test("a result has five views", async ({ page }) => {
  await run(page, 'r.table("people").filter({ city: "Oslo" }).limit(20)');
  await expect(page.getByRole("status").filter({ hasText: "20 rows" })).toBeVisible();
  const tree = page.getByRole("tree", { name: "Result" });
  await tree.getByRole("treeitem").first().click();
  await expect(tree.getByRole("treeitem", { name: /address/ }).first()).toBeVisible();
  await expectAccessible(page, "tree");

  await page.getByRole("tab", { name: "Table" }).click();
  const grid = page.getByRole("grid", { name: "Result" });
  await expect(grid.getByRole("columnheader", { name: "city" })).toBeVisible();
  await expect(grid.getByRole("gridcell", { name: "Oslo" }).first()).toBeVisible();
  await expectAccessible(page, "table");

  await page.getByRole("tab", { name: "Raw" }).click();
  await expect(page.getByRole("textbox", { name: "Result as JSON" })).toContainText('"city": "Oslo"');
  await expectAccessible(page, "raw");

  await page.getByRole("tab", { name: "Profile" }).click();
  await page.getByRole("button", { name: "Run with a profile" }).click();
  await expect(page.getByRole("region", { name: "Profile" }).getByRole("row").nth(2)).toBeVisible();
  await expectAccessible(page, "profile");

  await page.getByRole("tab", { name: "Plan" }).click();
  await expect(page.getByRole("region", { name: "Plan" }).getByText("filter").first()).toBeVisible();
  await expectAccessible(page, "plan");
});

test("long results are loaded while scrolling", async ({ page }) => {
  await page.getByRole("tab", { name: "Table" }).click();
  await run(page, 'r.table("people").orderBy({ index: "id" })');
  const grid = page.getByRole("grid", { name: "Result" });
  await expect(grid.getByRole("gridcell", { name: "Person 0", exact: true })).toBeVisible();
  await grid.focus();
  await expect(async () => {
    await page.keyboard.press("ControlOrMeta+End");
    await expect(grid.getByRole("gridcell", { name: "Person 2499", exact: true })).toBeVisible({ timeout: 500 });
  }).toPass();
});

test("the editor completes queries", async ({ page }) => {
  const editor = page.getByRole("textbox", { name: "ReQL query" });
  await editor.click();
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.type('r.table("peo');
  const list = page.getByRole("listbox");
  await expect(list.getByRole("option", { name: /people/ })).toBeVisible();
  // For a short time, the list ignores Enter, because it may belong to the text.
  await page.waitForTimeout(200);
  await page.keyboard.press("Enter");
  await page.keyboard.press("End");
  await page.keyboard.type(".filt");
  await expect(list.getByRole("option", { name: "filter" })).toBeVisible();
  await expect(page.getByText("The elements that satisfy a predicate.").first()).toBeVisible();
  await expect(page.getByText("the document is left out").first()).toBeVisible();
  await page.waitForTimeout(200);
  await page.keyboard.press("Enter");
  await page.keyboard.type("({ ci");
  await expect(list.getByRole("option", { name: /city/ })).toBeVisible();
  await expectAccessible(page, "completion");
});

test("errors are shown at their position", async ({ page }) => {
  await run(page, 'r.table("people")\n  .flter({ city: "Oslo" })');
  const report = page.getByRole("alert");
  await expect(report).toContainText("Reql Text Error");
  await expect(report.locator("mark")).toHaveText("flter");
  await expect(page.locator(".cm-lintRange-error")).toHaveText("flter");
  await expectAccessible(page, "error");

  // An error that is only found while the query runs.
  await run(page, 'r.table("people").map(row => row("name").add(1))');
  await expect(report).toContainText("Expected type STRING but found NUMBER");
  await expect(report.locator("mark")).toBeVisible();
});

test("a query can be aborted", async ({ page }) => {
  await run(page, "r.range(1000000000).map(n => n.mul(2)).reduce((a, b) => a.add(b).mod(7))");
  await page.getByRole("button", { name: "Abort" }).click();
  await expect(page.getByText("Aborted")).toBeVisible();
  await expect(page.getByRole("button", { name: "Run", exact: true })).toBeVisible();
});

test("a feed is live, and can be paused", async ({ page, request }) => {
  await run(page, 'r.table("people").filter({ city: "Live" }).changes()');
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  await query(request, 'r.db("test").table("people").insert({id: "live-1", city: "Live"})');
  await expect(page.getByText("1 message")).toBeVisible();
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("live-1");
  await page.getByRole("button", { name: "Pause" }).click();
  await query(request, 'r.db("test").table("people").insert({id: "live-2", city: "Live"})');
  await expect(page.getByRole("button", { name: "Resume (1)" })).toBeVisible();
  await expect(page.getByRole("tree", { name: "Result" })).not.toContainText("live-2");
  await expectAccessible(page, "feed");
  await page.getByRole("button", { name: "Resume (1)" }).click();
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("live-2");
  await page.getByRole("button", { name: "Abort" }).click();
});

test("a feed continues after a lost connection", async ({ page, request }) => {
  const sockets: WebSocketRoute[] = [];
  await page.routeWebSocket(/\/api\/ws$/, (socket) => {
    sockets.push(socket);
    socket.connectToServer();
  });
  await page.reload();
  await run(page, 'r.table("people").filter({ city: "Lost" }).changes()');
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  await sockets[0]?.close();
  await expect(page.getByText("Connecting again")).toBeVisible();
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  await query(request, 'r.db("test").table("people").insert({id: "lost", city: "Lost"})');
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("lost");
});

test("queries are remembered, saved and kept in tabs", async ({ page }) => {
  await run(page, "r.expr(1).add(41)");
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("42");
  await page.keyboard.press("ControlOrMeta+s");
  await page.getByRole("dialog").getByLabel("Name").fill("The answer");
  await expect(page.getByRole("dialog").getByLabel("Share")).not.toBeChecked();
  await expectAccessible(page, "save");
  await page.getByRole("dialog").getByRole("button", { name: "Save" }).click();
  await page.getByRole("button", { name: "New query" }).click();
  await run(page, 'r.expr("second")');
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("second");
  await page.reload();
  await expect(page.getByRole("tab", { name: /expr\(1\)/ })).toBeVisible();
  await page.getByRole("button", { name: "History" }).click();
  const notes = page.getByRole("complementary", { name: "History and saved queries" });
  await expect(notes.getByRole("listitem")).toHaveCount(2);
  await notes.getByRole("button", { name: "Saved" }).click();
  await notes.getByRole("button", { name: /^The answer/ }).click();
  await expect(page.getByRole("textbox", { name: "ReQL query" })).toContainText("r.expr(1).add(41)");
  await expectAccessible(page, "notes");
  await expect(notes.getByText("only for you")).toBeVisible();
  await notes.getByRole("button", { name: "Delete The answer" }).click();
  await press(page.getByRole("dialog"), "Cancel");
  await notes.getByRole("button", { name: "Delete The answer" }).click();
  await expectAccessible(page, "deleting a saved query");
  await press(page.getByRole("dialog", { name: "Delete “The answer”?" }), "Delete");
  await expect(notes.getByText("The answer")).toHaveCount(0);
});

test("queries that were saved in the browser are moved to the database", async ({ page, request }) => {
  await page.evaluate(() => localStorage.setItem("photondb.saved", JSON.stringify([{ name: "Old one", text: "r.expr(7)" }])));
  await page.reload();
  await expect(async () => {
    const { queries } = await (await request.get("/api/saved-queries")).json();
    expect(queries).toEqual([expect.objectContaining({ name: "Old one", text: "r.expr(7)", owner: "admin", shared: false })]);
  }).toPass();
  await expect.poll(() => page.evaluate(() => localStorage.getItem("photondb.saved"))).toBe("[]");
});

test("results can be copied and exported", async ({ page }) => {
  await run(page, 'r.table("people").orderBy({ index: "id" }).limit(2).pluck("id", "city")');
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: "CSV" }).click();
  const path = await (await download).path();
  expect(readFileSync(path, "utf8")).toBe("id,city\r\n0,Oslo\r\n1,Lima\r\n");
});

test("the shortcut runs a query once, regardless of the focus", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("presses")');
  const rows = (): Promise<unknown> => query(request, 'r.db("test").table("presses").count()');
  const finished = page.getByRole("status").filter({ hasText: "1 value" });
  let count = 0;
  const press = async (where: string): Promise<void> => {
    await page.keyboard.press("ControlOrMeta+Enter");
    count += 1;
    await expect(async () => expect(await rows(), where).toBe(count)).toPass();
    await expect(finished).toBeVisible();
    // A second run would be visible by now, because the server executes the queries of a page in order.
    await query(request, "r.expr(1)");
    expect(await rows(), where).toBe(count);
  };
  await type(page, "ReQL query", 'r.table("presses").insert({})');
  await press("the editor");
  await page.getByRole("tree", { name: "Result" }).focus();
  await press("the result");
  await page.getByRole("button", { name: "Run", exact: true }).focus();
  await press("the button");
  await page.getByRole("combobox", { name: "Default database" }).focus();
  await press("a choice");
  await page.locator("body").click({ position: { x: 5, y: 5 } });
  await press("nothing");

  // Holding the keys down does not repeat the query.
  await page.getByRole("textbox", { name: "ReQL query" }).click();
  await page.keyboard.down("Control");
  for (let repeat = 0; repeat < 5; repeat++) await page.keyboard.down("Enter");
  await page.keyboard.up("Enter");
  await page.keyboard.up("Control");
  count += 1;
  await expect(async () => expect(await rows()).toBe(count)).toPass();
  await page.waitForTimeout(300);
  expect(await rows()).toBe(count);
  await expect(page.getByRole("textbox", { name: "ReQL query" })).toHaveText('r.table("presses").insert({})');

  // While a dialog is open, the shortcut does not run the query.
  await page.keyboard.press("ControlOrMeta+s");
  await expect(page.getByRole("dialog")).toBeVisible();
  await page.keyboard.press("ControlOrMeta+Enter");
  await page.waitForTimeout(300);
  expect(await rows()).toBe(count);
});

test("groups are tables", async ({ page }) => {
  // Other tests add people with keys of another type.
  await run(page, 'r.table("people").between(0, 2500).group("city").count()');
  await expect(page.getByRole("status").filter({ hasText: "4 groups" })).toBeVisible();
  await page.getByRole("tab", { name: "Table" }).click();
  const grid = page.getByRole("grid", { name: "Result" });
  await expect(grid.getByRole("columnheader")).toHaveText(["group", "reduction"]);
  await expect(grid.getByRole("gridcell", { name: "Perth" })).toBeVisible();
  // Numbers are aligned by their last digits.
  await expect(grid.getByRole("gridcell", { name: "625" }).first()).toHaveCSS("text-align", "right");
  await page.getByRole("tab", { name: "Raw" }).click();
  await expect(page.getByRole("textbox", { name: "Result as JSON" })).toContainText("GROUPED_DATA");

  // Grouped documents are rows whose first column is the group.
  await page.getByRole("tab", { name: "Table" }).click();
  await run(page, 'r.table("people").orderBy("id").limit(6).pluck("id", "city").group("city")');
  await expect(grid.getByRole("columnheader")).toHaveText(["group", "city", "id"]);
  await expect(grid.getByRole("row")).toHaveCount(7);
});

test("a chart fits the result", async ({ page }) => {
  await run(page, 'r.table("people").group("city").avg("age").ungroup()');
  await page.getByRole("tab", { name: "Chart" }).click();
  const chart = page.getByRole("region", { name: "Chart" });
  await expect(chart.getByRole("listitem")).toHaveCount(4);
  await expect(page.getByRole("button", { name: "Bars" })).toHaveAttribute("aria-pressed", "true");
  await expectAccessible(page, "bars");
  await run(page, 'r.table("people").orderBy("id").limit(50).pluck("joined", "age")');
  await expect(chart.getByRole("img", { name: "age by joined" })).toBeVisible();
  await page.getByRole("button", { name: "Histogram" }).click();
  await expect(chart.getByRole("img", { name: "rows by joined" }).locator("canvas")).toBeVisible();
  await expectAccessible(page, "histogram");
  await run(page, 'r.expr("no chart")');
  await expect(page.getByText("These rows cannot be drawn.")).toBeVisible();
});

test("places are on a map", async ({ page }) => {
  await run(page, 'r.expr([{name: "Oslo", at: r.point(10.75, 59.91)}, {name: "Riga", at: r.point(24.1, 56.95)}])');
  await page.getByRole("tab", { name: "Map" }).click();
  const map = page.getByRole("application", { name: /^Map of 2 places/ });
  await expect(map).toBeVisible();
  await expectAccessible(page, "map");
  // The name of a place appears when the pointer is above it.
  const names = await map.evaluate(async (element) => {
    const box = element.getBoundingClientRect();
    const found = new Set<string>();
    for (let x = 4; x < box.width; x += 8) {
      for (let y = 4; y < box.height; y += 8) {
        element.dispatchEvent(new PointerEvent("pointermove", { clientX: box.x + x, clientY: box.y + y, bubbles: true }));
        await Promise.resolve();
        const name = element.parentElement?.querySelector(".tip")?.textContent;
        if (name) found.add(name);
      }
    }
    return [...found].sort();
  });
  expect(names).toEqual(["Oslo", "Riga"]);
  await map.focus();
  await page.keyboard.press("+");
  await page.keyboard.press("ArrowLeft");
  await page.getByRole("button", { name: "Show all places" }).click();
});

test("an export contains all rows, including those that were not loaded", async ({ page }) => {
  await run(page, "r.range(3000).map(n => ({id: n, text: n}))");
  await expect(page.getByRole("status").filter({ hasText: /\+ rows/ })).toBeVisible();
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: "NDJSON" }).click();
  const lines = readFileSync(await (await download).path(), "utf8").trimEnd().split("\n");
  expect([lines.length, lines.at(-1)]).toEqual([3000, '{"id":2999,"text":2999}']);
  await expect(page.getByText("Saved 3,000 rows as result.ndjson.")).toBeVisible();
});

test("the history can be searched", async ({ page }) => {
  for (const text of ['r.expr("needle")', 'r.expr("hay")', "r.expr(7)"]) {
    await run(page, text);
    await expect(page.getByRole("status").filter({ hasText: "1 value" })).toBeVisible();
  }
  await page.getByRole("button", { name: "History" }).click();
  const notes = page.getByRole("complementary", { name: "History and saved queries" });
  await expect(notes.getByRole("listitem")).toHaveCount(3);
  await notes.getByRole("searchbox", { name: "Find in the history" }).fill("needle");
  await expect(notes.getByRole("listitem")).toHaveCount(1);
  await notes.getByRole("button", { name: /needle/ }).click();
  await expect(page.getByRole("textbox", { name: "ReQL query" })).toContainText("needle");
});

test("the plan of a count has no misleading steps", async ({ page }) => {
  await type(page, "ReQL query", 'r.table("people").count()');
  await page.getByRole("tab", { name: "Plan" }).click();
  const plan = page.getByRole("region", { name: "Plan" });
  await expect(plan.getByText("reads only")).toBeVisible();
  await expect(plan.getByText("never the same")).toHaveCount(0);
});

test("the plan shows how other tables are read", async ({ page }) => {
  await type(page, "ReQL query", 'r.table("people").merge(p => ({ twin: r.table("people").get(p("id")) }))');
  await page.getByRole("tab", { name: "Plan" }).click();
  const tables = page.getByRole("region", { name: "Plan" }).getByRole("list", { name: "Tables" });
  await expect(tables.getByRole("listitem").filter({ hasText: "MERGE" })).toContainText("reads one row by the primary key");
  await expectAccessible(page, "plan with several tables");
});

test("the plan shows rewrites, and creates the suggested index", async ({ page, request }) => {
  await createTable(request, "posts", "r.range(2000).map(n => ({id: n, author: n.mod(200)}))");
  await type(page, "ReQL query", 'r.table("posts").merge({x: 1}).filter({author: 3})');
  await page.getByRole("tab", { name: "Plan" }).click();
  const plan = page.getByRole("region", { name: "Plan" });
  const rewrites = plan.getByRole("list", { name: "Rewrites" }).getByRole("listitem");
  await expect(rewrites).toHaveCount(1);

  await type(page, "ReQL query", 'r.table("posts").filter({author: 3})');
  await expect(plan.getByText("merge")).toHaveCount(0);
  await press(plan, "Create index “author”");
  const dialog = page.getByRole("dialog");
  await expect(dialog).toContainText('.indexCreate("author"');
  await expectAccessible(page, "suggested index");
  expect(await query(request, 'r.table("posts").indexList()')).toEqual([]);

  await press(dialog, "Create index");
  await expect(plan.getByText("uses the index author")).toBeVisible();
  await expect(plan.getByRole("button", { name: /^Create index/ })).toHaveCount(0);
});
