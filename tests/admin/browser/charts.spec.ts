import type { Locator, Page } from "@playwright/test";
import { expect, expectAccessible, expectFits, explore, open, press, sql, test, type } from "./support";

/** A label or a point of a chart, and the horizontal position of its middle. */
interface Mark {
  text: string | null;
  x: number;
}

type Recording = typeof globalThis & { marks: Mark[] };

test.beforeEach(async ({ page }) => {
  // A canvas has no elements, so note what is drawn on it.
  await page.addInitScript(() => {
    const marks: Mark[] = ((globalThis as Recording).marks = []);
    const note = <T extends object>(prototype: T, name: keyof T, listener: (...values: never[]) => unknown): void => {
      prototype[name] = new Proxy(prototype[name] as () => void, { apply: (original, self, values) => (listener(...(values as never[])), Reflect.apply(original, self, values)) }) as never;
    };
    note(CanvasRenderingContext2D.prototype, "clearRect", () => marks.splice(0, marks.length, ...marks.filter(({ text }) => text === null)));
    note(CanvasRenderingContext2D.prototype, "fillText", (text: string, x: number) => marks.push({ text, x }));
    note(Path2D.prototype, "arc", (x: number) => marks.push({ text: null, x }));
  });
});

const marksOf = (page: Page): Promise<Mark[]> => page.evaluate(() => (globalThis as Recording).marks);
const labelsOf = async (page: Page, form: RegExp): Promise<string[]> => (await marksOf(page)).flatMap(({ text }) => (text !== null && form.test(text) ? text : []));
const barsOf = (page: Page): Locator => page.getByRole("region", { name: "Chart" }).getByRole("listitem");

async function chartOfSql(page: Page, text: string): Promise<void> {
  await sql(page.request, "SELECT 1");
  await open(page, "explorer");
  await type(page, "ReQL query", text);
  await press(page, "Run");
  await press(page, "Chart");
}

// Summer time begins on March 8 in Los Angeles, and on March 29 in Berlin. In Havana, March 8 has no midnight.
const ZONES = { "America/Los_Angeles": 5, "America/Havana": 8, "Europe/Berlin": 26, "Pacific/Kiritimati": 1 };

for (const [timezoneId, first] of Object.entries(ZONES)) {
  test.describe(timezoneId, () => {
    test.use({ timezoneId });

    test("each sum stands above its date", async ({ page }) => {
      const dates = Array.from({ length: 6 }, (_, day) => `2026-03-${String(first + day).padStart(2, "0")}`);
      await chartOfSql(page, `SELECT date '${dates[0]}' + n AS day, sum(n + 10) FROM generate_series(0, 5) n GROUP BY 1`);
      await expect.poll(() => labelsOf(page, /^2026/)).toEqual(dates);

      const marks = await marksOf(page);
      const points = marks.filter(({ text }) => text === null).slice(-dates.length);
      const box = (await page.getByRole("img", { name: "sum by day" }).boundingBox())!;
      for (const [day, date] of dates.entries()) {
        const { x } = marks.find(({ text }) => text === date)!;
        expect(Math.abs(x - points[day]!.x), date).toBeLessThan(box.width / 100);
        await page.mouse.move(box.x + points[day]!.x + (day === 0 ? 2 : -2), box.y + box.height / 2);
        await expect(page.getByRole("tooltip")).toHaveText(`${date} sum ${day + 10}`);
      }
    });
  });
}

test("times are drawn in their own zone, which the axis names", async ({ page }) => {
  await explore(page, 'r.range(4).map(n => ({at: r.ISO8601("2026-03-01T22:00:00+05:30").add(n.mul(3600)), level: n}))', "Chart");
  await expect.poll(() => labelsOf(page, /:00$|UTC/)).toEqual(expect.arrayContaining(["at (UTC+05:30)", "03-01 22:00", "03-02 01:00"]));
});

test("a single group is a single bar", async ({ page }) => {
  for (const [name, bar] of [["2024", "2024 16"], ['"Oslo"', "Oslo 16"]]) {
    await explore(page, `r.expr([{key: ${name}, total: 16}]).group("key").sum("total")`, "Chart");
    await expect(barsOf(page)).toHaveText([bar!]);
  }
});

test("groups by two columns keep their values, and averages are not added", async ({ page }) => {
  const sales = "(VALUES ('Oslo', 2024, 10), ('Oslo', 2025, 30), ('Rome', 2024, 5), ('Rome', 2025, -7)) sales (city, year, total)";
  await chartOfSql(page, `SELECT city, year, avg(total) FROM ${sales} GROUP BY 1, 2 ORDER BY 1, 2`);
  await expect(barsOf(page)).toHaveText(["Oslo · 2024 10", "Oslo · 2025 30", "Rome · 2024 5", "Rome · 2025 -7"]);
  await page.getByLabel("Field of the series").selectOption({ label: "nothing" });
  await expect(barsOf(page)).toHaveText(["Oslo 10", "Oslo 30", "Rome 5", "Rome -7"]);
  await page.getByLabel("Rows with the same name").selectOption("maximum");
  await expect(barsOf(page)).toHaveText(["Oslo 30", "Rome 5"]);
  await expectAccessible(page, "combined bars");
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "bars on a phone");
});

test("small numbers keep their digits", async ({ page }) => {
  await explore(page, 'r.expr([{group: "a", reduction: 0.0000105}, {group: "b", reduction: 0.00002}])', "Chart");
  await expect(barsOf(page)).toHaveText(["a 0.0000105", "b 0.00002"]);
  await expect.poll(() => labelsOf(page, /^0/)).toContain("0.00001");
});

test("the library is loaded with the first chart", async ({ page }) => {
  const loaded: string[] = [];
  page.on("request", (request) => loaded.push(request.url()));
  await explore(page, "r.range(30)", "Table");
  await expect(page.getByRole("grid")).toBeVisible();
  expect(loaded.join()).not.toContain("library");
  await page.getByRole("tab", { name: "Chart" }).click();
  await expect(page.getByRole("img", { name: "rows by value" }).locator("canvas")).toBeVisible();
  expect(loaded.join()).toContain("library");
});
