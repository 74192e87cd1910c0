import type { Locator, Page, WebSocketRoute } from "@playwright/test";
import { cell, createTable, expect, expectAccessible, expectComplaint, open, press, query, sql, test } from "./support";

const ITEMS = 'r.table("items")';
const badge = (page: Page, name: string): Locator => page.getByRole("button", { name, exact: true });
const topOf = async (locator: Locator): Promise<number | undefined> => (await locator.boundingBox())?.y;

async function expectCount(page: Page, count: string): Promise<void> {
  await expect(page.getByText(`${count} documents`, { exact: true })).toBeVisible();
  expect(await page.locator("h1 + .tag").innerText()).toBe(count);
}

test.beforeEach(async ({ request }) => {
  await query(request, "r.tableList().forEach(name => r.tableDrop(name))");
  await createTable(request, "items", 'r.range(600).map(n => ({id: n, name: r.expr("item ").add(n.coerceTo("string")), n: n}))');
});

test("the writes of others keep the view, the selection and an edit", async ({ page, request }) => {
  await open(page, "tables/test/items");
  await expect(badge(page, "Live")).toBeVisible();
  await page.getByRole("grid").evaluate((grid) => (grid.scrollTop = 9000));
  for (const row of [306, 307]) await page.getByLabel(`Select row ${row}`).check();
  await cell(page, "item 310").dblclick();
  await page.getByLabel("Value", { exact: true }).fill("mine");
  const top = await topOf(cell(page, "item 305"));

  // More than a page of rows arrives above the view.
  await query(request, `[${ITEMS}.insert(r.range(1, 501).map(n => ({id: n.mul(-1)}))), ${ITEMS}.get(312).update({name: "theirs"}), ${ITEMS}.get(306).update({n: 0})]`);
  await expectCount(page, "1,100");
  await expect(cell(page, "theirs")).toBeVisible();
  expect(await topOf(cell(page, "item 305"))).toBe(top);
  await expect(page.getByRole("row", { selected: true })).toHaveText([/item 305/, /item 306/]);
  await query(request, `${ITEMS}.get(306).delete()`);
  await expectCount(page, "1,099");
  await expect(page.getByLabel("Value", { exact: true })).toHaveValue("mine");
  await page.keyboard.press("Enter");
  await expect(page.getByText("name: mine")).toBeVisible();
  await press(page, "Delete 1");
  await expect.poll(() => query(request, `${ITEMS}.between(304, 313).orderBy("id")("name")`)).toEqual(["item 304", "item 307", "item 308", "item 309", "mine", "item 311", "theirs"]);
});

test("rows enter and leave a filter in their order, except during a pause", async ({ page, request }) => {
  await open(page, 'tables/test/items?where=["n","ge",598]&desc=n&hide=id&hide=n');
  await expect(page.getByRole("gridcell", { name: /item/ })).toHaveText(["item 599", "item 598"]);
  await query(request, `[${ITEMS}.get(1).update({n: 1000}), ${ITEMS}.get(599).update({n: 0})]`);
  await expect(page.getByRole("gridcell", { name: /item/ })).toHaveText(["item 1", "item 598"]);
  await press(page, "Live");
  await query(request, `${ITEMS}.get(1).delete()`);
  await expect(page.locator("h1 + .tag")).toHaveText("599");
  await expect(cell(page, "item 1")).toBeVisible();
  await press(page, "Paused");
  await expect(page.getByText("1 found")).toBeVisible();
});

test("a flood of writes causes little traffic", async ({ page, request }) => {
  let frames = 0;
  page.on("websocket", (socket) => socket.on("framereceived", () => (frames += 1)));
  await open(page, "tables/test/items");
  await expect(badge(page, "Live")).toBeVisible();
  const [began_ms, before] = [Date.now(), frames];
  await query(request, `r.range(5000).forEach(n => ${ITEMS}.insert({id: n.add(600)}))`);
  await expectCount(page, "5,600");
  // Two refreshes a second at most, each with a few answers.
  expect(frames - before).toBeLessThan(20 * (1 + (Date.now() - began_ms) / 1000));
});

test("the grid says when it is not live, and catches up", async ({ page, request }) => {
  let isReachable = true;
  const sockets: WebSocketRoute[] = [];
  await page.routeWebSocket(/\/api\/ws/, (socket) => {
    if (!isReachable) return socket.close();
    socket.connectToServer();
    sockets.push(socket);
  });
  await open(page, "tables/test/items");
  await expect(badge(page, "Live")).toBeVisible();
  isReachable = false;
  for (const socket of sockets) await socket.close();
  await expect(badge(page, "Not live")).toBeVisible();
  await expectAccessible(page, "not live");
  await query(request, `${ITEMS}.get(0).update({name: "meanwhile"})`);
  await expect(cell(page, "item 0")).toBeVisible();
  isReachable = true;
  await expect(cell(page, "meanwhile")).toBeVisible();
  await expect(badge(page, "Live")).toBeVisible();

  expectComplaint(/400/);
  await query(request, 'r.tableDrop("items")');
  await expect(page.getByText("There is no table “items”")).toBeVisible();
});

test("the grid follows when others change the columns", async ({ page, request }) => {
  await sql(request, "CREATE TABLE parts (id int PRIMARY KEY, a text); INSERT INTO parts VALUES (1, '07')");
  await open(page, "tables/test/parts");
  await expect(badge(page, "Live")).toBeVisible();
  await sql(request, "ALTER TABLE parts RENAME a TO b");
  await expect(page.getByRole("columnheader")).toHaveText(["Row", "id integer", "b text"]);
  await sql(request, "ALTER TABLE parts ALTER b TYPE int USING b::int");
  await expect(cell(page, "7")).toBeVisible();
});
