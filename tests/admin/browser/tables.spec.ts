import { readFileSync } from "node:fs";
import type { Locator, Page } from "@playwright/test";
import { expect, expectAccessible, expectComplaint, expectFits, fillPeople, open, openRow, query, showJson, test, type } from "./support";

const PEOPLE = 100_000;

test.describe.configure({ mode: "serial" });

test("the tour loads its sample data", async ({ page, request }) => {
  await open(page, "tables");
  const tour = page.getByRole("region", { name: "First steps" });
  await expectAccessible(page, "tour");
  await tour.getByRole("button", { name: "Load the sample data" }).click();
  await expect(page.getByText("The sample data was loaded.")).toBeVisible();
  expect(await query(request, 'r.db("tour").table("orders").count()')).toBe(2000);
  await tour.getByRole("link", { name: "Open the query" }).click();
  await page.getByRole("button", { name: "Run", exact: true }).click();
  await expect(page.getByRole("status").filter({ hasText: "8 rows" })).toBeVisible();
});

test("databases and tables can be created and dropped", async ({ page, request }) => {
  await open(page, "tables");
  await page.getByRole("button", { name: "Database", exact: true }).click();
  await page.getByRole("dialog").getByLabel("Name").fill("shop");
  await page.getByRole("dialog").getByRole("button", { name: "Create" }).click();
  await page.getByRole("region", { name: "Database shop" }).getByRole("button", { name: "Table" }).click();
  const dialog = page.getByRole("dialog");
  await expectAccessible(page, "new table");
  await dialog.getByLabel("Name").fill("goods");
  await dialog.getByLabel("Primary key").fill("code");
  await dialog.getByRole("button", { name: "Create" }).click();
  await expect(page.getByRole("heading", { name: "goods" })).toBeVisible();
  await expect(page.getByText("No documents yet.")).toBeVisible();

  await open(page, "tables");
  await page.getByRole("button", { name: "Drop table goods" }).click();
  const drop = dialog.getByRole("button", { name: "Drop goods" });
  await expect(drop).toBeDisabled();
  await expectAccessible(page, "drop");
  await dialog.getByRole("textbox").fill("goods");
  await drop.click();
  await expect(page.getByText("Dropped shop.goods.")).toBeVisible();
  expect(await query(request, 'r.db("shop").tableList()')).toEqual([]);
});

test("documents are inserted, edited, deleted, and all of it undone", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("notes")');
  const notes = (): Promise<unknown> => query(request, 'r.db("test").table("notes").orderBy({index: "id"}).coerceTo("array")');
  await open(page, "tables/test/notes");
  await page.getByRole("button", { name: "New document", exact: true }).click();
  const dialog = page.getByRole("dialog");
  await type(page, "Document as JSON", '{"id": 1, "text": "first"');
  await expect(dialog.getByText("This is not valid JSON")).toBeVisible();
  await expect(dialog.getByRole("button", { name: "Insert" })).toBeDisabled();
  await type(page, "Document as JSON", '{"id": 1, "text": "first"}');
  await expectAccessible(page, "document");
  await dialog.getByRole("button", { name: "Insert" }).click();
  await expect(page.getByRole("gridcell", { name: "first" })).toBeVisible();
  expect(await notes()).toEqual([{ id: 1, text: "first" }]);

  await openRow(page, "first");
  await showJson(page);
  await type(page, "Document as JSON", '{"id": 2, "text": "first"}');
  await expect(dialog.getByText("cannot be changed")).toBeVisible();
  await type(page, "Document as JSON", '{"id": 1, "text": "second", "at": {"$reql_type$": "TIME", "epoch_time": 0, "timezone": "+00:00"}}');
  await page.keyboard.press("ControlOrMeta+s");
  await expect(page.getByRole("gridcell", { name: "second" })).toBeVisible();
  await expect(page.getByRole("gridcell", { name: "1970-01-01 00:00:00.000Z" })).toBeVisible();

  await page.getByRole("checkbox", { name: "Select row 1" }).check();
  await page.getByRole("button", { name: "Delete 1" }).click();
  await expect(page.getByText("No documents yet.")).toBeVisible();
  expect(await notes()).toEqual([]);

  await page.getByRole("button", { name: "Undo" }).first().click();
  await expect(page.getByRole("gridcell", { name: "second" })).toBeVisible();
  await page.locator("main").click({ position: { x: 400, y: 10 } });
  await page.keyboard.press("ControlOrMeta+z");
  await expect(page.getByRole("gridcell", { name: "first" })).toBeVisible();
  expect(await notes()).toEqual([{ id: 1, text: "first" }]);
  await page.keyboard.press("ControlOrMeta+Shift+z");
  await expect(page.getByRole("gridcell", { name: "second" })).toBeVisible();

  // Undoing an edit does not overwrite the change of another user.
  await query(request, 'r.db("test").table("notes").get(1).update({text: "theirs"})');
  await page.keyboard.press("ControlOrMeta+z");
  await expect(page.getByText("Another user has changed this document in the meantime.").first()).toBeVisible();
  expect(await query(request, 'r.db("test").table("notes").get(1)("text")')).toBe("theirs");
});

test("times, places and binary data are read and edited as ReQL writes them", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("special")');
  await query(request, `r.db("test").table("special").insert({id: 1, at: r.ISO8601("2026-01-31T12:00:00+01:00"), where: r.point(10.75, 59.91),
    data: r.binary("Hello"), area: r.polygon([0, 0], [0, 1], [1, 1])})`);
  await open(page, "tables/test/special");
  for (const text of ["2026-01-31 12:00:00.000+01:00", "Point 59.91° N, 10.75° E", '<binary, 5 B: "Hello">', "Polygon, 3 corners"]) {
    await expect(page.getByRole("gridcell", { name: text })).toBeVisible();
  }
  await openRow(page, "1");
  await showJson(page);
  const editor = page.getByRole("textbox", { name: "Document as JSON" });
  await expect(editor).toContainText('"at": r.ISO8601("2026-01-31T12:00:00.000+01:00")');
  await expect(editor).toContainText('"where": r.point(10.75, 59.91)');
  await expect(editor).toContainText('"data": r.binary("Hello")');
  await expect(editor).toContainText('"area": r.polygon([0,0], [0,1], [1,1])');
  await expectAccessible(page, "special values");
  await type(page, "Document as JSON", '{"id": 1, "at": r.ISO8601("2026-02-30")}');
  await expect(page.getByText(/takes a date, a time and a time zone/).first()).toBeVisible();
  await type(page, "Document as JSON", '{"id": 1, "at": r.ISO8601("2026-02-01T08:30:00-05:00"), "where": r.point(-74, 40.7), "data": Buffer.from("AP8=", "base64")}');
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("gridcell", { name: "2026-02-01 08:30:00.000-05:00" })).toBeVisible();
  const stored = await query(request, `r.db("test").table("special").get(1).do(row => [row("at").toEpochTime(), row("at").timezone(), row("at").typeOf(), row("where").toGeojson()("coordinates"),
    row("data").typeOf(), row("data").count(), row.hasFields("area")])`);
  expect(stored).toEqual([1769952600, "-05:00", "PTYPE<TIME>", [-74, 40.7], "PTYPE<BINARY>", 2, false]);

  await page.getByRole("link", { name: "Map" }).click();
  await expect(page.getByRole("application", { name: /^Map of 1 place/ })).toBeVisible();
  await expectAccessible(page, "map of a table");
});

test("fields are edited by their types", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("typed")');
  await query(request, `r.db("test").table("typed").insert({id: "a", at: r.ISO8601("2026-01-31T12:00:00+01:00"), name: "Lamp", note: null,
    price: 12.5, sold: false, tags: ["x"]})`);
  await open(page, "tables/test/typed");
  await openRow(page, "Lamp");
  const dialog = page.getByRole("dialog");
  const field = (name: string): Locator => dialog.getByRole("group", { name, exact: true }).getByLabel(name, { exact: true });
  await expect(field("id")).not.toBeEditable();
  await expect(field("at")).toHaveValue("2026-01-31T12:00");
  await expectAccessible(page, "fields");
  await field("at").fill("2026-02-01T08:30");
  await dialog.getByLabel("Time zone of at").fill("-05:00");
  await field("price").fill("12,5");
  await expect(dialog.getByText("This is not a number.")).toBeVisible();
  await expect(dialog.getByRole("button", { name: "Save" })).toBeDisabled();
  await field("price").fill("13.75");
  await field("sold").check();
  await dialog.getByLabel("Type of note").selectOption("Number");
  await field("note").fill("7");
  await field("tags").fill('["x", "y"]');
  await dialog.getByRole("button", { name: "Remove name" }).click();
  await dialog.getByLabel("Name of the new field").fill("colour");
  await dialog.getByRole("button", { name: "Add" }).click();
  await field("colour").fill("red");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "fields at 360 px");
  await dialog.getByRole("button", { name: "Save" }).click();
  await expect(dialog).toHaveCount(0);
  const stored = await query(request, 'r.db("test").table("typed").get("a").merge(row => ({at: row("at").toISO8601()}))');
  expect(stored).toEqual({ id: "a", at: "2026-02-01T08:30:00-05:00", price: 13.75, sold: true, note: 7, tags: ["x", "y"], colour: "red" });
});

test("the key Delete deletes the ticked documents", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("ticked")');
  await query(request, 'r.db("test").table("ticked").insert(r.range(5).map(n => ({id: n})))');
  await open(page, "tables/test/ticked");
  await page.getByRole("checkbox", { name: "Select row 2" }).check();
  await page.getByRole("checkbox", { name: "Select row 4" }).check();
  // The focus is still on the last box.
  await page.keyboard.press("Delete");
  await expect(page.getByText("Deleted 2 documents of ticked.")).toBeVisible();
  expect(await query(request, 'r.db("test").table("ticked").orderBy("id")("id")')).toEqual([0, 2, 4]);
  await page.keyboard.press("Delete");
  expect(await query(request, 'r.db("test").table("ticked").count()')).toBe(3);
});

/** Drops a file on the page. */
async function drop(page: Page, name: string, text: string): Promise<void> {
  const transfer = await page.evaluateHandle(([file = "", content = ""]) => {
    const data = new DataTransfer();
    data.items.add(new File([content], file));
    return data;
  }, [name, text]);
  const area = page.locator(".area");
  await area.dispatchEvent("dragenter", { dataTransfer: transfer });
  await expect(page.getByText("Drop files to import them")).toBeVisible();
  await area.dispatchEvent("dragover", { dataTransfer: transfer });
  await area.dispatchEvent("drop", { dataTransfer: transfer });
}

test("a dropped file is previewed, then imported", async ({ page, request }) => {
  await open(page, "tables");
  await expect(page.getByRole("heading", { name: "Tables" })).toBeVisible();
  await drop(page, "My cities.json", '[{"code": "OSL", "people": 709037}, {"code": "RIX", "people": 605802}]');
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("gridcell", { name: "605802" })).toBeVisible();
  await expect(dialog.getByLabel("Table")).toHaveValue("My_cities");
  await expectAccessible(page, "import");
  await dialog.getByLabel("Primary key").fill("code");
  await dialog.getByRole("button", { name: "Import" }).click();
  await expect(page.getByText("Imported 2 documents into My_cities.")).toBeVisible();
  await expect(page.getByRole("heading", { name: "My_cities" })).toBeVisible();
  await expect(page.getByRole("gridcell", { name: "OSL" })).toBeVisible();

  // In an existing table, documents whose key exists already are reported, or replace the old ones.
  await drop(page, "more.ndjson", '{"code": "OSL", "people": 1}\n{"code": "HEL", "people": 2}\n');
  await expect(dialog.getByRole("gridcell", { name: "HEL" })).toBeVisible();
  await dialog.getByRole("button", { name: "Import" }).click();
  await expect(dialog.getByText(/^1 document imported, 1 not\. The first reason: Duplicate primary key/)).toBeVisible();
  await dialog.getByRole("button", { name: "Close" }).last().click();
  await drop(page, "more.ndjson", '{"code": "OSL", "people": 1}\n');
  await dialog.getByLabel("Documents whose key already exists").selectOption("replace");
  await dialog.getByRole("button", { name: "Import" }).click();
  await expect(page.getByText("Imported 1 document into My_cities.")).toBeVisible();
  expect(await query(request, 'r.db("test").table("My_cities").orderBy("code")("people")')).toEqual([2, 1, 605802]);
  // The server detects the types of the columns. Where they are ambiguous, the user decides.
  expectComplaint(/400/);
  await drop(page, "prices.csv", "code,price,since\r\nTRD,12.50,12/11/2024\r\n");
  await dialog.getByRole("button", { name: "day first" }).click();
  await expect(dialog.getByRole("gridcell", { name: "12.5", exact: true })).toBeVisible();
  await expect(dialog.getByRole("gridcell", { name: /^2024-11-12/ })).toBeVisible();
  await expectAccessible(page, "import of a table");
  await dialog.getByText("Types of the columns").click();
  await dialog.getByLabel("price").selectOption("string");
  await expect(dialog.getByRole("gridcell", { name: "12.50" })).toBeVisible();
  await dialog.getByRole("button", { name: "Import" }).click();
  await expect(page.getByRole("gridcell", { name: "12.50" })).toBeVisible();
  await drop(page, "broken.json", "[{");
  await expect(dialog.getByRole("alert")).toBeVisible();
  await expect(dialog.getByRole("button", { name: "Import" })).toBeDisabled();
});

test("a schema is read from a sample", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("mixed")');
  await query(request, 'r.db("test").table("mixed").insert(r.range(4000).map(n => ({id: n, kind: r.branch(n.mod(4).eq(0), "rare", "usual"), size: r.branch(n.mod(2).eq(0), n, "none"), home: {zip: n}})))');
  await open(page, "tables/test/mixed/schema");
  await expect(page.getByText("5 fields in a sample of 1,000 of 4,000 documents")).toBeVisible();
  await expect(page.getByRole("row", { name: /^size / })).toContainText(/[56]\d %.*[345]\d %/);
  await expect(page.getByRole("row", { name: /^kind / })).toContainText("usual");
  await expect(page.getByRole("row", { name: /^zip / })).toContainText("100 %");
  await expectAccessible(page, "schema");
});

test("changes of a table are shown as they happen", async ({ page, request }) => {
  await open(page, "tables/test/notes/changes");
  await expect(page.getByText("Live", { exact: true })).toBeVisible();
  await query(request, 'r.db("test").table("notes").get(1).update({text: "seen live"})');
  await expect(page.getByText("1 change since you opened this page")).toBeVisible();
  await expect(page.getByRole("listitem").filter({ hasText: "seen live" })).toContainText("theirs");
  await expectAccessible(page, "changes");
});

test("a hundred thousand documents can be browsed", async ({ page, request }) => {
  await fillPeople(request, PEOPLE);
  await open(page, "tables/test/people");
  const grid = page.getByRole("grid");
  await expect(grid).toHaveAttribute("aria-rowcount", String(PEOPLE + 1));
  const cell = (name: string): Locator => grid.getByRole("gridcell", { name, exact: true });
  await expect(cell("Person 0")).toBeVisible();
  await grid.focus();
  await page.keyboard.press("ControlOrMeta+End");
  await expect(cell(`Person ${PEOPLE - 1}`)).toBeVisible();
  await page.keyboard.press("PageUp");
  await page.keyboard.press("ControlOrMeta+Home");
  await expect(cell("Person 0")).toBeVisible();
  // Dragging the scrollbar to the middle.
  await grid.evaluate((element) => (element.scrollTop = element.scrollHeight / 2));
  await expect(grid.getByRole("gridcell", { name: /^Person (49|50)\d{3}$/ }).first()).toBeVisible();
  // Only the visible rows exist in the page.
  expect(await grid.getByRole("row").count()).toBeLessThan(100);

  await page.getByRole("button", { name: "id", exact: true }).click();
  await grid.evaluate((element) => (element.scrollTop = 0));
  await expect(cell(`Person ${PEOPLE - 1}`)).toBeVisible();

  // An export contains all documents, including those that were not loaded.
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: "CSV" }).click();
  const lines = readFileSync(await (await download).path(), "utf8").trimEnd().split("\r\n");
  expect(lines.length).toBe(PEOPLE + 1);

  await type(page, "Filter", 'r.row("age").eq(7).and(r.row("city").eq("Perth"))');
  await page.keyboard.press("Enter");
  await expect(page.getByRole("status").filter({ hasText: "found" })).toBeVisible();
  await expect(cell("Person 99927")).toBeVisible();
  await expectAccessible(page, "filtered");
  await type(page, "Filter", "{ age: ");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toBeVisible();
});

test("the page shows the building of an index", async ({ page, request }) => {
  await open(page, "tables/test/people/indexes");
  await create(page, "age");
  const row = page.getByRole("row", { name: /^age / });
  // The build may have finished already.
  await expect(row.getByRole("progressbar").or(row.getByText("ready"))).toBeVisible();
  await expect(row.getByText("ready")).toBeVisible({ timeout: 60_000 });
  await expect(row).toContainText('r.row("age")');
  expect(await query(request, 'r.db("test").table("people").getAll(7, {index: "age"}).count()')).toBe(1250);

  await open(page, "tables/test/people");
  await page.getByRole("button", { name: "age", exact: true }).click();
  await expect(page.getByRole("columnheader", { name: "age" })).toHaveAttribute("aria-sort", "ascending");

  await open(page, "tables/test/people/indexes");
  await page.getByRole("button", { name: "Drop index age" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Drop index" }).click();
  await expect(row).toHaveCount(0);
});

test("the progress of an index is shown", async ({ page }) => {
  // A simulated build that does not advance.
  await page.route("**/api/query", async (route) => {
    if (!route.request().postData()?.includes("indexStatus")) return route.fallback();
    const status = { index: "slow", ready: false, outdated: false, multi: false, geo: false, query: "", progress: 0.42 };
    return route.fulfill({ json: { kind: "atom", result: [status], rows: 1, more: false, time_ms: 1 } });
  });
  await open(page, "tables/test/people/indexes");
  const row = page.getByRole("row", { name: /^slow / });
  await expect(row.getByRole("progressbar")).toHaveAttribute("value", "0.42");
  await expect(row).toContainText("42 %");
  await expectAccessible(page, "progress");
});

async function create(page: Page, field: string): Promise<void> {
  await page.getByRole("button", { name: "Other index" }).click();
  await expectAccessible(page, "new index");
  await page.getByRole("dialog").getByLabel("Field").fill(field);
  await page.getByRole("dialog").getByRole("button", { name: "Create" }).click();
}

test("a table is configured", async ({ page, request }) => {
  await open(page, "tables/test/notes/settings");
  await page.getByLabel("Durability").selectOption("soft");
  await page.getByLabel("Documents expire").check();
  await page.getByLabel("Field with a time").fill("expires");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await expect(page.getByText("Saved.")).toBeVisible();
  const config = (await query(request, 'r.db("test").table("notes").config()')) as Record<string, unknown>;
  expect(config).toMatchObject({ durability: "soft", ttl: { field: "expires" } });

  await type(page, "Write hook", '(context, before, after) => after.merge({ hooked: true })');
  await page.getByRole("button", { name: "Save the hook" }).click();
  await expect(page.getByText("The write hook is set.")).toBeVisible();
  await query(request, 'r.db("test").table("notes").insert({id: "hooked"})');
  expect(await query(request, 'r.db("test").table("notes").get("hooked")')).toMatchObject({ hooked: true });
  await page.getByRole("button", { name: "Remove it" }).click();
  await expect(page.getByText("The write hook was removed.")).toBeVisible();
});
