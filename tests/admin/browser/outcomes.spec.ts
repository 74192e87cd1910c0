import type { APIRequestContext, Locator, Page, WebSocketRoute } from "@playwright/test";
import { loseNextAnswer, outcomes, tryMishaps } from "./mishaps";
import { createTable, expect, expectAccessible, expectComplaint, expectFits, explore, open, press, query, sql, test } from "./support";

const ENDLESS_READ = "r.range(1e12).map(n => n.mul(2)).sum()";
const endlessWrite = (table: string): string => `r.range(1e9).forEach(n => r.table("${table}").insert({id: n}))`;

const editorOf = (page: Page): Locator => page.getByRole("textbox", { name: /query$/ });
const statusOf = (page: Page, hasText: string): Locator => page.getByRole("status").filter({ hasText });
const countOf = (request: APIRequestContext, table: string): Promise<unknown> => query(request, `r.table("${table}").count()`);

async function write(page: Page, text: string): Promise<void> {
  await open(page, "explorer");
  await editorOf(page).press("ControlOrMeta+a");
  await page.keyboard.press("Backspace");
  await page.keyboard.insertText(text);
}

async function run(page: Page, text: string): Promise<void> {
  await write(page, text);
  await page.keyboard.press("ControlOrMeta+Enter");
}

test("an aborted query says whether it may have written", async ({ page, request }) => {
  await createTable(request, "aborted", "[]");
  await run(page, endlessWrite("aborted"));
  await expect.poll(() => countOf(request, "aborted")).toBeGreaterThan(0);
  await press(page, "Abort");
  await expect(outcomes(page, "unknown")).toContainText("It may have made some or all of its writes");
  await expectAccessible(page, "an aborted write");
  await press(page, "History");
  await expect(page.getByRole("complementary").getByRole("listitem")).toContainText("not finished");

  await run(page, ENDLESS_READ);
  await expect(statusOf(page, "Running")).toBeVisible();
  await press(page, "Abort");
  await expect(page.getByText("It only reads, so it has changed nothing.")).toBeVisible();
});

test("a write that fails halfway, or whose tab is closed, says that its writes stay", async ({ page, request }) => {
  await createTable(request, "halted", "[]");
  await run(page, 'r.table("halted").insert({id: "a"}).do(_ => r.error("Halt"))');
  await expect(page.getByRole("alert")).toContainText("Halt");
  await expect(outcomes(page, "unknown")).toContainText("those stay");

  await run(page, endlessWrite("halted"));
  await expect.poll(() => countOf(request, "halted")).toBeGreaterThan(1);
  await press(page, "Close this query");
  await expect(outcomes(page, "unknown")).toContainText("A running query was stopped.");
});

test("a double click runs a write once, and a lost answer is not a failure", async ({ page, request }) => {
  await createTable(request, "clicks", "[]");
  let isLosing = false;
  await page.routeWebSocket(/\/api\/ws$/, (socket: WebSocketRoute) => {
    socket.connectToServer().onMessage((message) => (isLosing && String(message).includes("inserted") ? void socket.close() : socket.send(message)));
  });
  await write(page, 'r.table("clicks").insert({})');
  await page.getByRole("button", { name: "Run", exact: true }).dblclick({ delay: 60 });
  await expect(statusOf(page, "1 value")).toBeVisible();
  expect(await countOf(request, "clicks")).toBe(1);

  isLosing = true;
  await press(page, "Run");
  await expect(statusOf(page, "No answer")).toBeVisible();
  await expect(outcomes(page, "unknown")).toBeVisible();

  await sql(request, "CREATE TABLE sent (id int PRIMARY KEY)");
  await loseNextAnswer(page);
  await run(page, "INSERT INTO sent VALUES (1)");
  await expect(outcomes(page, "unknown")).toContainText("unknown whether this was carried out");
  await expect(statusOf(page, "Failed")).toHaveCount(0);
});

test("an error of SQL names what was committed before it", async ({ page, request }) => {
  expectComplaint(/400/);
  await sql(request, "CREATE TABLE parts (id int PRIMARY KEY)");
  await run(page, "BEGIN; INSERT INTO parts VALUES (1); COMMIT; SELECT nope");
  await expect(statusOf(page, "Partly done")).toBeVisible();
  await expect(page.getByRole("note")).toHaveText("The error does not undo the first 3 statements: BEGIN, INSERT 0 1, COMMIT.");

  await run(page, "INSERT INTO parts VALUES (2); SELECT nope");
  await expect(statusOf(page, "Failed")).toBeVisible();
  await expect(page.getByRole("note")).toHaveCount(0);
  expect(await sql(request, "SELECT id FROM parts")).toEqual(["1"]);
});

test("an error in a selection is shown in its line, with names as code", async ({ page, request }) => {
  expectComplaint(/400/);
  await sql(request, "SELECT 1");
  const report = page.getByRole("alert");
  for (const text of ["SELECT 1;\nSELECT 2;\nSELECT nope", "{ a }\n\n{ nope }", "r.expr(1)\nr.expr(2)\nr.expr(3).nope()"]) {
    await write(page, text);
    await page.keyboard.press("Shift+Home");
    await page.keyboard.press("ControlOrMeta+Enter");
    await expect(report.locator("pre")).toHaveText(`3${text.split("\n")[2]}`);
    await expect(page.locator(".cm-lintRange-error")).toHaveText("nope");
  }
  await expect(report.locator("code").first()).toHaveText("nope");
  await expect(report).not.toContainText(/`|line 1/i);
});

test("Escape closes a menu and leaves the feed, whose held messages outlast it", async ({ page, request }) => {
  await createTable(request, "fed", "[]");
  await explore(page, 'r.table("fed").changes()', "Tree");
  await press(page, "Pause");
  await page.getByRole("button", { name: /^Code/ }).click();
  await expect(page.getByRole("menu")).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(page.getByRole("menu")).toBeHidden();
  await query(request, 'r.table("fed").insert({id: "kept"})');
  await expect(page.getByRole("button", { name: "Resume (1)" })).toBeVisible();

  await page.keyboard.press("Escape");
  await expect(statusOf(page, "Aborted")).toBeVisible();
  await press(page, "Show 1 held message");
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("kept");
});

test("the list of tables follows other clients", async ({ page, request }) => {
  await open(page, "tables");
  await expect(page.getByText(/tables? in \d+ database/)).toBeVisible();
  await createTable(request, "latecomer", "[]");
  await expect(page.getByRole("link", { name: "latecomer" })).toBeVisible();
});

test("slow queries have their plan, and open in their database", async ({ page, request }) => {
  await query(request, 'r.dbCreate("depot")');
  await sql(request, "CREATE TABLE depot.crates (id int PRIMARY KEY, size int); INSERT INTO depot.crates VALUES (1, 3)");
  await request.post("/v1/api/sql", { data: { sql: "SELECT pg_sleep(0.2) FROM crates WHERE size = 3", namespace_id: "depot" } });
  await request.post("/api/query", { data: { query: 'r.table("crates").map(_ => r.range(5e6).map(n => n.mul(3)).sum()).sum()', options: { db: "depot" } } });

  for (const hasText of ["pg_sleep", 'table("crates")']) {
    await open(page, "jobs/slow");
    const entry = page.getByRole("listitem").filter({ hasText }).first();
    await entry.getByRole("button", { expanded: false }).click();
    if (hasText === "pg_sleep") {
      await expect(entry.getByRole("region", { name: "Plan" })).toContainText("Seq Scan on crates");
      await expect(entry.getByRole("link", { name: "Indexes of crates" })).toBeVisible();
      await expectAccessible(page, "the plan of a slow statement");
      await page.setViewportSize({ width: 360, height: 740 });
      await expectFits(page, "the plan of a slow statement");
    }
    await entry.getByRole("link", { name: "Open in the explorer" }).click();
    await expect(editorOf(page)).toContainText(hasText);
    const database = page.getByRole("combobox", { name: "Default database" });
    await expect(database).toHaveValue("depot");
    await database.selectOption("test");
  }
});

async function savedTexts(request: APIRequestContext, name: string): Promise<string[]> {
  const { queries } = (await (await request.get("/api/saved-queries")).json()) as { queries: { name: string; text: string }[] };
  return queries.filter((saved) => saved.name === name).map(({ text }) => text);
}

test("saving a query survives mishaps", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "saved",
    fill: async (name) => {
      await write(page, `r.expr("${name}")`);
      await press(page, "Save");
      await page.getByRole("dialog").getByLabel("Name").fill(name);
      return page.getByRole("dialog").getByRole("button", { name: "Save" });
    },
    count: async (name) => (await savedTexts(request, name)).length,
    rival: {
      act: (name) => request.put(`/api/saved-queries/${name}`, { data: { text: "r.expr(2)" } }),
      refusal: /saved elsewhere/,
      expectKept: async (name) => expect(await savedTexts(request, name)).toEqual(["r.expr(2)"]),
    },
  });
});

test("deleting a saved query survives mishaps", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "deleted",
    prepare: (name) => request.put(`/api/saved-queries/${name}`, { data: { text: "r.expr(1)" } }),
    fill: async (name) => {
      await open(page, "explorer");
      const history = page.getByRole("button", { name: "History" }).first();
      if ((await history.getAttribute("aria-pressed")) === "false") await history.click();
      await press(page, "Saved");
      await press(page, `Delete ${name}`);
      return page.getByRole("dialog").getByRole("button", { name: "Delete" });
    },
    count: async (name) => 1 - (await savedTexts(request, name)).length,
    rival: { act: (name) => request.delete(`/api/saved-queries/${name}`) },
  });
});

test("creating a suggested index survives mishaps", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "indexed",
    prepare: (name) => createTable(request, name, "r.range(2000).map(n => ({id: n, author: n.mod(200)}))"),
    fill: async (name) => {
      await write(page, `r.table("${name}").filter({author: 3})`);
      await page.getByRole("tab", { name: "Plan" }).click();
      await expect(page.getByRole("region", { name: "Plan" })).toContainText(name);
      await press(page, "Create index “author”");
      return page.getByRole("dialog").getByRole("button", { name: "Create index" });
    },
    count: (name) => query(request, `r.table("${name}").indexList().count()`),
    rival: { act: (name) => query(request, `r.table("${name}").indexCreate("author")`), refusal: /already exists/ },
  });
});

test("a write with errors says so in every view", async ({ page, request }) => {
  await createTable(request, "doubled", "[{id: 1}]");
  await explore(page, 'r.table("doubled").insert([{id: 1}, {id: 2}])', "Chart");
  for (const name of ["Chart", "Tree", "Table", "Raw", "Profile", "Plan"]) {
    await page.getByRole("tab", { name, exact: true }).click();
    await expect(page.getByRole("alert")).toContainText(/1 write failed\s*Duplicate primary key/);
    await expect(page.getByRole("alert")).toBeInViewport();
  }
  await page.getByRole("tab", { name: "Table", exact: true }).click();
  await expect(page.getByRole("gridcell", { name: /^Duplicate primary key/ })).toBeInViewport();

  await run(page, 'r.table("doubled").insert({id: 3})');
  await expect.poll(() => countOf(request, "doubled")).toBe(3);
  await expect(page.getByRole("alert")).toHaveCount(0);
});

test("the refusal to run SQL or GraphQL as another user replaces the result", async ({ page, request }) => {
  await sql(request, "CREATE TABLE payslips (id int PRIMARY KEY, word text); INSERT INTO payslips VALUES (1, 'confidential')");
  await query(request, 'r.table("payslips").config().update({graphql: {}})');
  await open(page, "explorer");
  for (const [language, text] of Object.entries({ SQL: "SELECT word FROM payslips", GraphQL: "{ payslips { nodes { word } } }" })) {
    await press(page, language);
    await run(page, text);
    await expect(page.getByText("confidential").first()).toBeVisible();

    await press(page, "As user");
    await page.getByLabel("Run as").fill("ann");
    await press(page, "Run");
    await expect(page.getByRole("alert")).toContainText("Only ReQL can run as another user.");
    await expect(page.getByText(/confidential|Row rules apply/)).toHaveCount(0);
    await press(page, "As user");
  }
});
