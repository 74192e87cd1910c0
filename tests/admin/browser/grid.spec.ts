import type { Locator, Page } from "@playwright/test";
import { createTable, expect, expectAccessible, expectComplaint, expectFits, exportAs, open, query, test, type } from "./support";

const FILMS = `r.range(60).map(n => ({Award: null, Budget: n.mul(10), Code: "007", Genre: r.expr(["Drama", "Comedy", null]).nth(n.mod(3)),
  Title: r.expr("Film ").add(n.coerceTo("string")), latitude: n, longitude: -89.23450472, look: [n, 1, 2]}))`;

const cell = (page: Page, name: string): Locator => page.getByRole("gridcell", { name, exact: true }).first();
const button = (page: Page, name: string): Locator => page.getByRole("button", { name, exact: true });
const value = (page: Page): Locator => page.getByLabel("Value", { exact: true });
const expectFound = (page: Page, count: number): Promise<void> => expect(page.getByRole("status").filter({ hasText: "found" })).toHaveText(new RegExp(`^${count} found`));
const heads = async (page: Page): Promise<string[]> => (await page.getByRole("columnheader").allInnerTexts()).slice(1).map((text) => text.trim());

async function choose(page: Page, menu: string, item: string): Promise<void> {
  await button(page, menu).click();
  await page.getByRole("menuitem", { name: item }).click();
}

test.beforeEach(async ({ request }) => {
  await query(request, "r.tableList().forEach(name => r.tableDrop(name))");
  await createTable(request, "films", FILMS);
});

test("columns, order and filter are in the address", async ({ page }) => {
  await open(page, "tables/test/films");
  await expect.poll(() => heads(page)).toEqual(["Title", "Genre", "Budget", "Code", "latitude", "longitude", "look", "id", "Award"]);
  expect(await cell(page, "-89.23450472").evaluate((element) => element.scrollWidth - element.clientWidth)).toBe(0);
  await choose(page, "Menu of Code", "Hide");
  await choose(page, "Menu of Budget", "Pin");
  await button(page, "look").dragTo(button(page, "Genre"));
  await choose(page, "Menu of Budget", "Sort descending");
  await expect(page.getByRole("row").nth(1)).toContainText("Film 59");
  await cell(page, "Drama").click();
  await button(page, "Only this value").click();
  await expectFound(page, 20);

  await page.evaluate(() => localStorage.clear());
  await page.reload();
  await expect(page.getByText("20 found, 1 column hidden")).toBeVisible();
  expect((await heads(page)).slice(0, 4)).toEqual(["Budget", "Title", "look", "Genre"]);
  await expect(page.getByRole("row").nth(1)).toContainText("Film 57");
  await page.setViewportSize({ width: 360, height: 740 });
  await page.getByRole("grid").evaluate((element) => (element.scrollLeft = 500));
  await expect(cell(page, "570")).toBeInViewport({ ratio: 0.9 });
  await expectFits(page, "grid");
  await expectAccessible(page, "filtered grid");

  await page.getByRole("link", { name: "Open as query" }).click();
  await button(page, "Run").click();
  await expect(page.getByRole("status").filter({ hasText: "20 rows" })).toBeVisible();
  await page.goBack();
  await expectFound(page, 20);
  await page.goBack();
  await expect(page.getByText("60 documents")).toBeVisible();
});

test("cells are edited with the keyboard, and keep their types and the changes of others", async ({ page, request }) => {
  const film = 'r.table("films").filter({Title: "Film 0"})';
  await open(page, "tables/test/films?asc=latitude");
  await cell(page, "007").click();
  await page.keyboard.press("Enter");
  await page.keyboard.type("008");
  await expectAccessible(page, "cell editor");
  await query(request, `${film}.update({Award: "Palm"})`);
  await page.keyboard.press("Enter");
  await expect(page.getByRole("grid")).toBeFocused();
  await expect(cell(page, "008")).toBeVisible();

  for (const key of ["ArrowLeft", "F2", "x", "Enter"]) await page.keyboard.press(key);
  await expect(page.getByRole("alert")).toContainText("not a number");
  await query(request, `${film}.update({Budget: 1})`);
  await value(page).fill("2.5");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("changed this value to “1”");
  for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
  await expect(page.getByRole("grid")).toBeFocused();
  expect(await query(request, film)).toMatchObject([{ Code: "008", Award: "Palm", Budget: 2.5 }]);
  await page.keyboard.press("ControlOrMeta+z");
  await expect.poll(() => query(request, film)).toMatchObject([{ Budget: 1 }]);

  await cell(page, "008").dblclick();
  for (const key of ["9", "Escape", "Alt+x"]) await page.keyboard.press(key);
  await expectFound(page, 59);
  for (const key of ["Alt+m", "ArrowUp", "Enter"]) await page.keyboard.press(key);
  await expect.poll(() => heads(page)).not.toContain("Code");
});

test("all matches are changed and deleted after a count", async ({ page, request }) => {
  const count = (filter: string): Promise<unknown> => query(request, `r.table("films").filter(${filter}).count()`);
  await open(page, "tables/test/films");
  await choose(page, "Menu of Budget", "Filter");
  await page.getByLabel("Comparison").selectOption("lt");
  await value(page).fill("50");
  await button(page, "Apply").click();
  await expectFound(page, 5);
  await choose(page, "Edit all", "Change all matches");
  await page.getByLabel("Field", { exact: true }).fill('a"}.b');
  await value(page).fill("r.now()");
  await button(page, "Change 5 documents").click();
  await expect.poll(() => count(`{'a"}.b': "r.now()"}`)).toBe(5);

  await choose(page, "Edit all", "Delete all matches");
  await expect(button(page, "Delete 5 documents")).toBeEnabled();
  await query(request, 'r.table("films").insert({id: "late", Budget: 3})');
  await button(page, "Delete 5 documents").click();
  await expect(page.getByRole("alert")).toContainText("now 6 documents match");
  await button(page, "Delete 6 documents").click();
  await expectFound(page, 0);
  expect(await count("true")).toBe(55);
  await query(request, 'r.table("films").insert({id: "late"})');
  await button(page, "Undo").first().click();
  await expect(page.getByText("Skipped 1 document")).toBeVisible();
  await expectFound(page, 5);

  await button(page, "Clear").click();
  await choose(page, "Edit all", "Delete all documents");
  await expect(button(page, "Delete 61 documents")).toBeDisabled();
});

for (const [filter, fallsBack] of [
  ['where=["state","eq","r.row"]', false],
  ['filter=r.row("state").eq("r.row") // comment', false],
  ['filter=r.row("state").eq("r.row"), {default: true}', true],
  ['filter=job => job("state").eq("r.row").and(r.table("films").count().gt(0))', true],
] as const) {
  test(`a document that stops matching during a write is spared: ${filter}`, async ({ page, request }) => {
    const jobs = (): Promise<unknown> => query(request, 'r.table("jobs").orderBy("id")("n")');
    await createTable(request, "jobs", '[{id: 1, state: "r.row", n: 1}, {id: 2, state: "keep", n: 2}]');
    if (fallsBack) expectComplaint(/400/);
    // Each write gets a stale selection, in which the second document still matches.
    await page.route("**/api/query", (route) => {
      const body = route.request().postDataJSON();
      const stale = body.query
        .replace(/^[^]*\.filter\([^]*(?=\.forEach\()/, 'r.table("jobs").merge({state: "r.row"})')
        .replace(/^[^]*\.filter\([^]*(?=\.(?:replace|update|delete)\()/, 'r.table("jobs")');
      return route.continue({ postData: { ...body, query: stale } });
    });
    await open(page, `tables/test/jobs?${encodeURI(filter)}`);
    await choose(page, "Edit all", "Change all matches");
    await button(page, "ReQL").click();
    for (const [change, outcome] of [["job => null", "1 needed no change."], ['{n: r.row("n").add(10)}', "Changed 1 document of jobs."]] as const) {
      await page.getByLabel("Object or function").fill(change);
      await button(page, "Change 1 document").click();
      await expect(page.getByRole("alert")).toContainText(`${outcome} 1 failed. The first reason: Another user`);
    }
    expect(await jobs()).toEqual([11, 2]);

    await button(page, "Cancel").click();
    await choose(page, "Edit all", "Delete all matches");
    await button(page, "Delete 1 document").click();
    await expect(page.getByRole("alert")).toContainText("Deleted 1 document of jobs. 1 failed.");
    expect(await jobs()).toEqual([2]);
    await button(page, "Cancel").click();
    await button(page, "Undo").first().click();
    await expect.poll(jobs).toEqual([11, 2]);
  });
}

test("conditions work for any name and any mixture of types", async ({ page, request }) => {
  const name = 'a.b")&#?[]';
  const values = '[1, "1", 7, "X.*(", null, {k: 1}, [{k: 1}, 5], ["x.*("], r.epochTime(9)]';
  await createTable(request, "mixed", `r.map(r.range(9), ${values}, (id, v) => r.object("id", id, ${JSON.stringify(name)}, v)).union([{id: 9}])`);
  const cases: [unknown[], number[]][] = [
    [["eq", "1"], [1]],
    [["ne", 1], [1, 2, 3, 4, 5, 6, 7, 8, 9]],
    [["gt", 1], [2]],
    [["contains", "x.*("], [3, 7]],
    [["empty", null], [4, 9]],
    [["type", "time"], [8]],
    [["k", "eq", 1], [5]],
    [[null, "k", "eq", 1], [6]],
  ];
  for (const [condition, ids] of cases) {
    await open(page, `tables/test/mixed?where=${encodeURIComponent(JSON.stringify([name, ...condition]))}`);
    await expect(page.locator("[role=gridcell]:nth-child(2)")).toHaveText(ids.map(String));
  }
});

test("a filter in a link has no effects", async ({ page, request, baseURL }) => {
  for (const filter of ['r.table("films").delete()', "true).delete(", 'r.tableDrop("films")', "true).limit(1).filter(true", `r.http("${baseURL}/health/live")`]) {
    await page.goto("about:blank");
    await open(page, `tables/test/films?filter=${encodeURIComponent(filter)}`);
    await expect(page.getByRole("alert")).toContainText(/Use the explorer|Cannot nest writes/);
  }
  expect(await query(request, 'r.table("films").count()')).toBe(60);
});

test("bars of the schema filter the grid, the export and the map", async ({ page }) => {
  await open(page, "tables/test/films/schema");
  await page.getByRole("link", { name: /^Comedy/ }).click();
  await expectFound(page, 20);
  await page.getByRole("main").getByRole("link", { name: "Schema" }).click();
  await page.getByRole("link", { name: /^Budget ≥ 0 and Budget < 50/ }).click();
  await expectFound(page, 2);
  expect(JSON.parse(await exportAs(page, "JSON"))).toHaveLength(2);
  await page.getByRole("link", { name: "Map" }).click();
  await expect(page.getByRole("application", { name: /^Map of 2 places/ })).toBeVisible();
  await type(page, "Filter", 'r.row("Budget").gt(21)');
  await page.keyboard.press("Enter");
  await expect(page.getByRole("application", { name: /^Map of 1 place/ })).toBeVisible();
});

test("text and vector indexes have forms", async ({ page, request }) => {
  await open(page, "tables/test/films/indexes");
  await button(page, "Text, vector or other index").click();
  await button(page, "Text search").click();
  await page.getByLabel("Title").check();
  await page.getByLabel("Language").selectOption("English");
  await button(page, "Create").click();
  await expect(page.getByRole("link", { name: "Search" })).toBeVisible();
  await button(page, "Text, vector or other index").click();
  await button(page, "Vector search").click();
  await page.getByRole("dialog").getByLabel("Field").fill("look");
  await expect(page.getByLabel("Dimensions")).toHaveValue("3");
  await page.getByLabel("Distance").selectOption("l2");
  await button(page, "Create").click();
  await expect(page.getByRole("row", { name: /^(look_vector|Title_text) .* ready/ })).toHaveCount(2);
  expect(await query(request, 'r.table("films").getAll("films", {index: "Title_text"}).count()')).toBe(60);
  expect(await query(request, 'r.table("films").getNearest([7, 1, 2], {index: "look_vector", maxResults: 1})("doc")("Title")')).toEqual(["Film 7"]);
});
