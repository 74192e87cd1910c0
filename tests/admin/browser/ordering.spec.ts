import type { Page } from "@playwright/test";
import { createTable, expect, exportAs, open, query, test, type } from "./support";

const COUNT = 1500;
/** Fields for the documents in turn. An index cannot contain all of them. */
const RATINGS = '[{rating: 7}, {rating: 7}, {rating: "high"}, {rating: [1]}, {rating: null}, {}, {rating: {a: 1}}, {rating: [[null]]}, {rating: true}, {rating: null}]';
const TAGS = '[{tags: ["b", "a", "a"]}, {tags: []}, {tags: ["c", "b"]}, {}, {tags: "z"}]';

const ids = Array.from({ length: COUNT }, (_, id) => id);
const withRest = (period: number, ...rests: number[]): number[] => ids.filter((id) => rests.includes(id % period));

/** For each column: the groups of documents with equal values in ascending order. Only the index of `third` is complete. */
const ORDERS: Record<string, number[][]> = {
  rating: [withRest(10, 7), withRest(10, 3), withRest(10, 8), withRest(10, 0, 1), withRest(10, 6), withRest(10, 2)],
  tags: [withRest(5, 1), withRest(5, 0), withRest(5, 2), withRest(5, 4)],
  third: [withRest(3, 0), withRest(3, 1), withRest(3, 2)],
};

test.beforeAll(async ({ request }) => {
  await createTable(request, "films", `r.range(${COUNT}).map(n => r.expr({id: n, third: n.mod(3)}).merge(r.expr(${RATINGS}).nth(n.mod(10)), r.expr(${TAGS}).nth(n.mod(5))))`);
  for (const index of ['"rating"', '"tags", {multi: true}', '"third"']) {
    await query(request, `r.table("films").indexCreate(${index})`);
  }
  await query(request, 'r.table("films").indexWait().count()');
});

/** Scrolls through the grid from its end to its start, and returns the keys of all rows in their order. */
async function keysInGrid(page: Page, count: number): Promise<number[]> {
  const grid = page.getByRole("grid");
  await expect(grid).toHaveAttribute("aria-rowcount", String(count + 1));
  await expect(page.getByText("Loading…")).toHaveCount(0);
  return grid.evaluate(async (element, rows) => {
    const keys: number[] = [];
    for (let last = rows - 1; last >= 0; ) {
      element.scrollTop = Math.max((last + 2) * 30 - element.clientHeight, 0);
      await new Promise(requestAnimationFrame);
      for (; last >= 0; last--) {
        const text = element.querySelector(`[aria-rowindex="${last + 2}"] [role=gridcell]:nth-child(2)`)?.textContent;
        if (!text) break;
        keys[last] = Number(text);
      }
    }
    return keys;
  }, count);
}

async function exportedKeys(page: Page): Promise<number[]> {
  return (JSON.parse(await exportAs(page, "JSON")) as { id: number }[]).map(({ id }) => id);
}

for (const [column, ascending] of Object.entries(ORDERS)) {
  test(`ordering by ${column} keeps every document once`, async ({ page }) => {
    await open(page, "tables/test/films");
    for (const [direction, groups] of [ascending, ascending.toReversed()].entries()) {
      const indexed = new Set(groups.flat());
      const expected = [...groups, ids.filter((id) => !indexed.has(id))].flatMap((group) => (direction === 0 ? group : group.toReversed()));
      // Choosing the same column again reverses the order.
      await page.getByRole("button", { name: column, exact: true }).click();
      await expect(page.getByRole("columnheader", { name: column })).toHaveAttribute("aria-sort", direction === 0 ? "ascending" : "descending");
      expect(await keysInGrid(page, COUNT)).toEqual(expected);
      expect(await exportedKeys(page)).toEqual(expected);

      const matches = expected.filter((id) => id < 15);
      await type(page, "Filter", 'r.row("id").lt(15) // the first ones');
      await page.keyboard.press("Enter");
      await expect(page.getByRole("status").filter({ hasText: "found" })).toHaveText("15 found");
      expect(await keysInGrid(page, 15)).toEqual(matches);
      expect(await exportedKeys(page)).toEqual(matches);
      await page.getByRole("button", { name: "Clear" }).click();
    }
  });
}

test("a long filtered list ends with the documents that the index lacks", async ({ page }) => {
  await open(page, "tables/test/films");
  await page.getByRole("button", { name: "rating", exact: true }).click();
  await type(page, "Filter", 'r.row("id").ge(0)');
  await page.keyboard.press("Enter");
  await expect(async () => {
    await page.getByRole("grid").evaluate((element) => (element.scrollTop = element.scrollHeight));
    await expect(page.getByText("1,500 found")).toBeVisible({ timeout: 500 });
    await expect(page.getByRole("gridcell", { name: "1499", exact: true })).toBeVisible({ timeout: 500 });
  }).toPass();
});

test("sorting and filtering load only the rows around those in view", async ({ page }) => {
  let received = 0;
  page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => (received += String(payload).split('"third"').length - 1)));
  await open(page, "tables/test/films?asc=rating&filter=true");
  await page.getByRole("grid").press("ControlOrMeta+End");
  await expect(page.getByRole("gridcell", { name: "1499", exact: true })).toBeVisible();
  expect(received).toBeGreaterThan(0);
  // The pages at both ends, which a live grid reads again when it begins to follow changes.
  expect(received).toBeLessThan(COUNT / 2);
});

test("ticks do not move to other documents when the order changes", async ({ page }) => {
  await open(page, "tables/test/films");
  await page.getByRole("checkbox", { name: "Select row 1", exact: true }).check();
  await expect(page.getByRole("button", { name: "Delete 1" })).toBeVisible();
  await page.getByRole("button", { name: "id", exact: true }).click();
  await expect(page.getByRole("gridcell", { name: "1499", exact: true })).toBeVisible();
  await expect(page.getByRole("button", { name: "Delete 1" })).toHaveCount(0);
});
