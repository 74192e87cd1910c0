import type { APIRequestContext, Page } from "@playwright/test";
import { COLUMNS, MOODS, randomRows } from "./random-rows";
import { cell, expect, exportAs, open, press, query, sql, test } from "./support";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

const ROWS = 100;
const SEEDS = [1, 2];
const DEFINITION = `(id integer PRIMARY KEY, ${COLUMNS.map(({ name, type }) => `${name} ${type}`).join(", ")})`;

/** Returns each value as SQL prints it. Only SQL knows how the text of a `json` was spelled. */
async function valuesOf(request: APIRequestContext, table: string): Promise<string[]> {
  const columns = COLUMNS.map(({ name, type }) => `${name}::${type.replace(/^json\b/, "jsonb")}`);
  const values = await sql(request, `SELECT ${columns.join(", ")} FROM ${table} ORDER BY id`);
  return values.map((value, at) => `${COLUMNS[at % COLUMNS.length]?.name} of row ${Math.floor(at / COLUMNS.length) + 1}: ${JSON.stringify(value)}`);
}

async function expectEqualTables(request: APIRequestContext): Promise<void> {
  const [source, copy] = [await valuesOf(request, "source"), await valuesOf(request, "copy")];
  expect(copy).toHaveLength(ROWS * COLUMNS.length);
  expect(source.flatMap((value, at) => (value === copy[at] ? [] : [`${value} became ${copy[at]}`])).slice(0, 20)).toEqual([]);
}

async function openCopy(page: Page): Promise<void> {
  await open(page, "tables/test/copy");
  await expect(page.getByText("No documents yet.")).toBeVisible();
}

for (const seed of SEEDS) {
  test.describe(`random rows of every type, seed ${seed}`, () => {
    test.beforeAll(async ({ request }) => {
      await sql(request, `DROP TABLE IF EXISTS source, copy; DROP TYPE IF EXISTS mood; CREATE TYPE mood AS ENUM ('${MOODS.join("', '")}')`);
      await sql(request, `CREATE TABLE source ${DEFINITION}; CREATE TABLE copy ${DEFINITION}`);
      await sql(request, `INSERT INTO source VALUES ${randomRows(seed, ROWS)}`);
    });

    test.beforeEach(async ({ page, request }) => {
      await query(request, 'r.table("copy").delete()');
      await open(page, "tables/test/source");
      await cell(page, "1").click();
    });

    for (const [format, ending] of [["CSV", "csv"], ["Spreadsheet", "csv"], ["JSON", "json"], ["NDJSON", "ndjson"]] as const) {
      test(`survive export and import as ${format}`, async ({ page, request }) => {
        const buffer = Buffer.from(await exportAs(page, format));
        await openCopy(page);
        await page.getByLabel("File to import").setInputFiles({ name: `source.${ending}`, mimeType: "", buffer });
        const dialog = page.getByRole("dialog");
        await expect(dialog.getByRole("grid").or(dialog.getByRole("alert"))).toBeVisible();
        expect(await dialog.getByRole("alert").allTextContents()).toEqual([]);
        if (format === "Spreadsheet") await press(dialog, "Remove the apostrophes");

        await press(dialog, "Import");
        await expect(page.getByText(`Imported ${ROWS} documents`).or(dialog.getByRole("alert")).or(dialog.getByText(/ imported[.,]/))).toContainText(`Imported ${ROWS}`);
        await expectEqualTables(request);
      });
    }

    for (const isReloaded of [false, true]) {
      test(`survive copy and paste ${isReloaded ? "into another window" : "within the page"}`, async ({ page, request }) => {
        // Clipboards have line breaks of their own, so only the page that has copied a carriage return still knows it.
        if (isReloaded) await removeReturns(page, request);
        await page.keyboard.press("ControlOrMeta+a");
        await page.keyboard.press("ControlOrMeta+c");
        await expect(page.getByText(/^Copied/)).toBeVisible();
        if (isReloaded) await page.reload();

        await openCopy(page);
        await page.keyboard.press("ControlOrMeta+v");
        await expect(page.getByRole("dialog")).toContainText("Each row becomes a new document.");
        await press(page, `Add ${ROWS} documents`);
        await expect(page.getByText("Pasted into").or(page.getByRole("alert"))).toContainText(`Pasted into ${ROWS}`);
        await expectEqualTables(request);
      });
    }
  });
}

async function removeReturns(page: Page, request: APIRequestContext): Promise<void> {
  const texts = COLUMNS.filter(({ type }) => /^(?:text|(?:var)?char\(\d+\))$/.test(type));
  await sql(request, `UPDATE source SET ${texts.map(({ name }) => `${name} = replace(${name}, chr(13), '')`).join(", ")}`);
  await page.reload();
  await cell(page, "1").click();
}
