import { expect, expectAccessible, open, query, test } from "./support";

test("texts are searched, and similar documents found", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("articles")');
  await query(request, `r.db("test").table("articles").insert([
    {id: 1, title: "Rust & databases", body: "An <object> store in Rust.", v: [1, 0]},
    {id: 2, title: "Gardens", body: "Roses need sun.", v: [0, 1]},
    {id: 3, title: "Engines", body: "Rust on steel.", v: [0.9, 0.2]}])`);
  await open(page, "tables/test/articles");
  await expect(page.getByRole("gridcell", { name: "Gardens" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Search", exact: true })).toHaveCount(0);
  await query(request, `r.db("test").table("articles").indexCreate("words", d => ({text: [d("title"), d("body")]}))`);
  await query(request, `r.db("test").table("articles").indexCreate("look", d => ({vector: d("v"), dimensions: 2}))`);
  await query(request, 'r.db("test").table("articles").indexWait()');

  await page.reload();
  await page.getByRole("link", { name: "Search", exact: true }).click();
  await page.getByRole("searchbox", { name: "Search" }).fill("rust store");
  await expect(page.getByRole("status").filter({ hasText: "2 documents" })).toBeVisible();
  const first = page.getByRole("listitem").first();
  await expect(first).toContainText("Rust & databases");
  await expect(first).toContainText("An <object> store in Rust.");
  await expect(first.locator("mark")).toHaveText(["Rust", "store", "Rust"]);
  await expectAccessible(page, "search");

  await first.getByRole("button").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Similar" }).click();
  const similar = dialog.getByRole("list", { name: "Similar documents" }).getByRole("button");
  await expect(similar).toHaveText([/^3.*Engines/, /^2.*Gardens/]);
  await expectAccessible(page, "similar documents");
  await similar.first().click();
  await expect(dialog.getByRole("heading", { name: "3" })).toBeVisible();
});

test("a series is plotted", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("climate")');
  await query(request, `r.db("test").table("climate").insert(r.range(300).coerceTo("array").map(n => (
    {ts: r.epochTime(n.mul(600).add(1.7e9)), t: n.mod(144).sub(72).mul(n.mod(144).sub(72)).div(300), room: "attic"})))`);
  await open(page, "tables/test/climate");
  await page.getByRole("link", { name: "Series" }).click();
  await expect(page.getByRole("img", { name: "t by ts" })).toBeVisible();
  await expect(page.getByRole("status").filter({ hasText: "One point every 10 min" })).toBeVisible();
  await expectAccessible(page, "series");
  await page.getByRole("button", { name: "Hour" }).click();
  await page.getByRole("combobox", { name: "Method" }).selectOption("max");
  await expect(page.getByRole("status").filter({ hasText: "One point every 10 s" })).toBeVisible();
  await page.getByRole("img", { name: "t by ts" }).hover();
  await expect(page.getByRole("tooltip")).toHaveText(/^2023-11-16 23:33:20\s+t /);
});
