import { execFileSync } from "node:child_process";
import type { Page } from "@playwright/test";
import { expect, expectAccessible, expectComplaint, expectFits, exportAs, open, test } from "./support";

test.beforeEach(async ({ page, request }) => {
  const sql = "CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY, customer text, total numeric(8,2))";
  const answer = await request.post("/v1/api/sql", { data: { sql } });
  test.skip((await answer.text()).includes("built without SQL"), "the server was built without SQL");
  await open(page, "explorer");
  await page.getByRole("group", { name: "Language" }).getByRole("button", { name: "SQL" }).click();
});

async function run(page: Page, text: string): Promise<void> {
  await page.getByRole("textbox", { name: "SQL query" }).press("ControlOrMeta+a");
  // Over a coloured keyword, Chromium would add an inline style, which the content security policy reports.
  await page.keyboard.press("Backspace");
  await page.keyboard.insertText(text);
  await page.keyboard.press("ControlOrMeta+Enter");
}

test("results keep their columns and digits", async ({ page }) => {
  await run(page, "INSERT INTO orders VALUES (9007199254740993, 'Ann', 12.5);\nSELECT total, id, customer AS id FROM orders");
  await expect(page.getByRole("columnheader")).toHaveText(["total", "id", "id"]);
  await expect(page.getByRole("gridcell")).toHaveText(["12.50", "9007199254740993", "Ann"]);
  await expectAccessible(page, "a result of SQL");
  expect(await exportAs(page, "CSV")).toBe("total,id,id\r\n12.50,9007199254740993,Ann\r\n");
  await page.getByRole("combobox", { name: "Statement" }).selectOption({ index: 0 });
  await expect(page.getByText("Done: INSERT 0 1")).toBeVisible();

  await run(page, "SELECT generate_series(1, 10001)");
  await expect(page.getByText("The result is cut off after 10,000 rows.")).toBeVisible();
  await page.setViewportSize({ width: 360, height: 700 });
  await expectFits(page, "SQL on a phone");
  await page.getByRole("button", { name: "Load up to 100,000 rows" }).click();
  await expect(page.getByRole("grid")).toHaveAttribute("aria-rowcount", "10002");
});

test("loading more rows repeats no write", async ({ page }) => {
  expectComplaint(/40\d/);
  const more = page.getByRole("button", { name: /^Load up to/ });
  await run(page, "CREATE TABLE counted (id serial PRIMARY KEY); SELECT generate_series(1, 10001)");
  await expect(page.getByText("The result is cut off")).toBeVisible();
  await expect(more).toBeHidden();
  await run(page, "SELECT nextval('counted_id_seq'); SELECT generate_series(1, 10001)");
  await more.click();
  await expect(page.getByText("read-only transaction")).toBeVisible();
});

test("copied code runs with the drivers of PostgreSQL", async ({ page }) => {
  await run(page, 'SET application_name = x; SELECT 40 + 2;\nSELECT upper(encode(convert_to(\'\\n`${a}""""%s\', \'UTF8\'), \'hex\')) AS "a"');
  const expected = await page.getByRole("gridcell").innerText();
  for (const [language, program] of Object.entries({ Python: "python3", JavaScript: "node" })) {
    await page.getByRole("button", { name: /^Code/ }).click();
    await page.getByRole("menuitem", { name: `Copy as ${language}` }).click();
    const input = await page.getByRole("dialog").locator("pre").innerText();
    await expect(page.getByText("Its port is closed")).toBeHidden();
    expect(execFileSync(program, ["-"], { input, encoding: "utf8" }).match(/\w+/g)).toEqual(["SET", "42", expected]);
    await page.keyboard.press("Escape");
  }
});

test("an error shows its position, and a statement can be aborted", async ({ page }) => {
  expectComplaint(/400/);
  await run(page, "SELECT '😀';\nSELECT totl FROM orders");
  await expect(page.getByRole("alert")).toContainText("42703");
  await expect(page.getByRole("alert").locator("mark")).toHaveText("totl");
  await run(page, "SELECT pg_sleep(100)");
  await page.getByRole("button", { name: "Abort" }).click();
  await expect(page.getByText("The statements were stopped.")).toBeVisible();
});

test("keywords, tables and columns are completed, and the first word selects the language", async ({ page }) => {
  for (const [typed, proposal] of [["SEL", "SELECT"], [" * FROM or", "orders"], [" o WHERE o.cu", "customer"]] as const) {
    await page.keyboard.type(typed);
    await page.getByRole("option", { name: proposal }).first().click();
  }
  await expect(page.getByRole("textbox", { name: "SQL query" })).toHaveText("SELECT * FROM orders o WHERE o.customer");
  await run(page, "r.expr(41).add(1)");
  await expect(page.getByRole("textbox", { name: "ReQL query" })).toBeVisible();
  await expect(page.getByRole("tree", { name: "Result" })).toContainText("42");
});
