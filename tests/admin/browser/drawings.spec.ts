import type { Page } from "@playwright/test";
import { createTable, expect, expectAccessible, expectComplaint, explore, open, query, test } from "./support";

test("a chart counts all rows of a result, and says what it leaves out", async ({ page, request }) => {
  // The most frequent origin only occurs after the first batches.
  await createTable(request, "flights", `r.range(20000).map(n => r.branch(
    n.lt(50), {id: n}, {id: n, origin: r.branch(n.ge(15000), "ORD", r.expr("A").add(n.mod(50).coerceTo("string"))), delay: n.mod(97)}))`);
  await explore(page, 'r.table("flights")', "Chart");
  const chart = page.getByRole("region", { name: "Chart" });
  await expect(chart.getByRole("listitem").first()).toHaveText(/^\s*ORD\s*5,000\s*$/);
  const note = page.getByRole("note");
  await expect(note).toHaveText("Left out: 50 of 20,000 rows without a usable value in “origin”. Only the 40 highest of 51 bars are shown.");
  await expect(note).toBeInViewport();
  await expectAccessible(page, "chart with omissions");
  for (const kind of ["Points", "Line"]) {
    await page.getByRole("button", { name: kind }).click();
    await expect(note).toHaveText("Left out: 50 of 20,000 rows without a usable value in “id” or “delay”.");
  }
  await page.getByRole("button", { name: "Histogram" }).click();
  await expect(note).toHaveCount(0);
  await page.getByRole("tab", { name: "Raw" }).click();
  await expect(page.getByRole("group", { name: "Pages of the result" })).toContainText("1 to 1,000 of 20,000");
});

test("a chart of a result that is too long says how much it shows", async ({ page }) => {
  await explore(page, "r.range(150000)", "Chart");
  await expect(page.getByRole("note")).toHaveText(/^Only the first 10\d,\d{3} of 150,000 rows are shown\.$/);
  // An endless result cannot be counted.
  expectComplaint(/400/);
  await explore(page, "r.range()", "Chart");
  await expect(page.getByRole("note")).toHaveText(/^Only the first 10\d,\d{3} rows are shown; the result has more\.$/);
  await explore(page, 'r.range(20000).map(n => r.branch(n.lt(15000), n, r.error("Broken")))', "Chart");
  await expect(page.getByRole("note")).toContainText("The query did not finish.");
});

test("different values with the same label are different bars", async ({ page }) => {
  await explore(page, 'r.expr([{group: 1, reduction: 2}, {group: "1", reduction: 3}]).union(r.range(20).map(n => ({group: n.add(2), reduction: 1})))', "Chart");
  await expect(page.getByRole("region", { name: "Chart" }).getByRole("listitem")).toHaveCount(22);
});

/** Returns the number of separate runs of painted pixels on the horizontal line through the middle of the map. */
async function marksOnEquator(page: Page): Promise<number> {
  return page.getByRole("application").locator("canvas").evaluate((canvas: HTMLCanvasElement) => {
    const { data } = canvas.getContext("2d")!.getImageData(0, Math.floor(canvas.height / 2), canvas.width, 1);
    const isPainted = (x: number): boolean => x >= 0 && data[x * 4 + 3]! > 0;
    return Array.from({ length: canvas.width }, (_, x) => isPainted(x) && !isPainted(x - 1)).filter(Boolean).length;
  });
}

test("a map draws every type of GeoJSON", async ({ page, request }) => {
  // All parts are side by side on the equator, in the Pacific.
  const point = (x: number): number[] => [x - 140, 0];
  const line = (x: number): number[][] => [[x - 140, -1], [x - 140, 1]];
  const polygon = (x: number): number[][][] => [[...line(x), ...line(x + 0.5).toReversed(), [x - 140, -1]]];
  const geometries = [
    { type: "Point", coordinates: point(0) },
    { type: "MultiPoint", coordinates: [point(1), point(2)] },
    { type: "LineString", coordinates: line(3) },
    { type: "MultiLineString", coordinates: [line(4), line(5)] },
    { type: "Polygon", coordinates: polygon(6) },
    { type: "MultiPolygon", coordinates: [polygon(7), polygon(8)] },
    { type: "GeometryCollection", geometries: [{ type: "Point", coordinates: point(9) }, { type: "MultiPolygon", coordinates: [polygon(10)] }] },
    { type: "Point", coordinates: [500_000, 6_000_000] },
    null,
  ];
  await createTable(request, "shapes", JSON.stringify(geometries.map((geometry, id) => ({ id, geometry }))));
  for (const show of [() => open(page, "tables/test/shapes/map"), () => explore(page, 'r.table("shapes")', "Map")]) {
    await show();
    await expect(page.getByRole("application", { name: /^Map of 8 places/ })).toHaveAttribute("aria-busy", "false");
    await expect(page.getByRole("note")).toHaveText("Left out: 1 of 9 rows without a place. Left out: 1 place without valid longitudes and latitudes.");
    await expect.poll(() => marksOnEquator(page)).toBe(11);
  }
  await expectAccessible(page, "map with omissions");
});

test("a map shows all places of a long table", async ({ page, request }) => {
  await createTable(request, "stops", "r.range(21000).map(n => ({id: n, at: r.point(n.mod(150), n.div(300))}))");
  for (const show of [() => open(page, "tables/test/stops/map"), () => explore(page, 'r.table("stops")', "Map")]) {
    await show();
    await expect(page.getByRole("application", { name: /^Map of 21,000 places/ })).toBeVisible();
    await expect(page.getByRole("note")).toHaveCount(0);
  }
  await query(request, 'r.table("stops").insert(r.range(21000, 100500).map(n => ({id: n})))');
  await open(page, "tables/test/stops/map");
  await expect(page.getByRole("note")).toContainText("Only the first 100,000 of 100,500 documents are shown.");
});

test("a series says how many documents it leaves out", async ({ page, request }) => {
  await createTable(request, "readings", "r.range(100).map(n => ({id: n, at: r.epochTime(n.mul(60)), level: n}))");
  await query(request, 'r.table("readings").insert([{id: 100, level: 1}, {id: 101, at: "noon", level: 1}, {id: 102, at: r.epochTime(5), level: "high"}])');
  await open(page, "tables/test/readings/series");
  await expect(page.getByRole("note")).toHaveText("Left out: 2 documents without a time in “at”. Left out: 1 document without a number in “level”.");
});
