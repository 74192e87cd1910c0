import { createTable, expect, expectAccessible, open, query, test } from "./support";

test("the page of a table follows its flushes", async ({ page, request }) => {
  await createTable(request, "readings", "[{id: 1}]");
  await query(request, 'r.table("readings").config().update({cold: {rows: 3}})');
  await open(page, "tables/test/readings");
  const facts = page.getByRole("list", { name: "Cold tier" }).getByRole("listitem");
  await expect(facts).toHaveText(["1 hot row", "0 cold rows", "Storage local", "Not flushed yet"]);
  await query(request, 'r.table("readings").insert([{id: 2}, {id: 3}])');
  await expect(facts).toHaveText(["0 hot rows", /3 cold rows in 1 file/, "Storage local", /Last flush .*\d/]);
  await expectAccessible(page, "cold tier");
});
