import { cellEditor, importFile, saveCell, typeInCell } from "./cells";
import { cell, createTable, expect, exportAs, open, openRow, paste, press, query, showJson, sql, test, type } from "./support";
import { excelWorkbook } from "./workbook";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

test("long numbers in JSON keep their digits", async ({ page, request }) => {
  await sql(request, `CREATE TABLE tweets (id int PRIMARY KEY, body jsonb); INSERT INTO tweets VALUES (1, '[9007199254740993]')`);
  await open(page, "tables/test/tweets");
  await saveCell(page, "[9007199254740993]", '{"tweet":1234567890123456789}');
  expect(await sql(request, "SELECT body FROM tweets")).toEqual(['{"tweet": 1234567890123456789}']);
  expect(await exportAs(page, "NDJSON")).toBe('{"id":1,"body":{"tweet":1234567890123456789}}\n');

  await openRow(page, "1");
  await showJson(page);
  await expect(page.getByRole("dialog")).toContainText('"tweet": 1234567890123456789');
  await type(page, "Document as JSON", '{"id": 1, "free": 1234567890123456789}');
  await expect(page.getByRole("dialog")).toContainText("cannot keep all digits");
  await type(page, "Document as JSON", '{"id": 1, "body": [0.12345678901234567891]}');
  await press(page, "Save");
  await expect(cell(page, "[0.12345678901234567891]")).toBeVisible();
});

test("an export has the columns and the texts of the grid", async ({ page, request }) => {
  await sql(request, String.raw`CREATE TABLE sums (id int PRIMARY KEY, total numeric, day date, big bigint, bytes bytea);
    INSERT INTO sums VALUES (1, -12.5, '1990-02-28', 9007199254740993, '\x00ff')`);
  await open(page, "tables/test/sums");
  await expect(cell(page, "-12.5")).toBeVisible();
  expect(await exportAs(page, "Spreadsheet")).toBe("\uFEFFid,total,day,big,bytes\r\n1,-12.5,1990-02-28,9007199254740993,\\x00ff\r\n");

  await open(page, `tables/test/sums?column=day&where=${encodeURIComponent('["id","eq",2]')}`);
  await expect(page.getByText("No documents match")).toBeVisible();
  expect(await exportAs(page, "CSV")).toBe("day,id,total,big,bytes\r\n");
});

test("a timestamp ignores a zone, as in SQL", async ({ page, request }) => {
  await sql(request, "CREATE TABLE visits (id int PRIMARY KEY, at timestamp); INSERT INTO visits VALUES (1)");
  await open(page, "tables/test/visits");
  await saveCell(page, "null", "2026-01-31 12:00+05");
  expect(await sql(request, "SELECT at, at = '2026-01-31 12:00+05' FROM visits")).toEqual(["2026-01-31 12:00:00", "t"]);
});

test("an empty text is pasted, and one value fills a range", async ({ page, request }) => {
  await sql(request, "CREATE TABLE words (id int PRIMARY KEY, a text, b text); INSERT INTO words VALUES (1, '', 'x'), (2, 'y', NULL), (3, 'z', 'last')");
  await open(page, "tables/test/words");
  await cell(page, '""').click();
  await page.keyboard.press("ControlOrMeta+c");
  await expect(page.getByText("Copied the value.")).toBeVisible();
  await cell(page, "y").click();
  await cell(page, "last").click({ modifiers: ["Shift"] });
  await page.keyboard.press("ControlOrMeta+v");
  await expect.poll(() => sql(request, "SELECT a, b FROM words ORDER BY id")).toEqual(["", "x", "", "", "", ""]);
});

test("Tab saves a cell and goes to the next, and F2 reaches the other controls", async ({ page, request }) => {
  await query(request, 'r.tableCreate("pairs", {data: {column_order: ["id", "a", "b"]}})');
  await query(request, 'r.table("pairs").insert({id: 1, a: "left", b: "right"})');
  await open(page, "tables/test/pairs");
  await typeInCell(page, "left", "first");
  await page.keyboard.press("Tab");
  await expect(page.getByText("b: right")).toBeVisible();
  await page.keyboard.press("7");
  await page.keyboard.press("F2");
  await expect(cellEditor(page).getByLabel("Type")).toBeFocused();
  await press(page, "Save");
  await expect.poll(() => query(request, 'r.table("pairs").get(1)')).toEqual({ id: 1, a: "first", b: "7" });
});

test("a European CSV file with empty cells is imported", async ({ page, request }) => {
  await open(page, "tables");
  await importFile(page, "prices.csv", "id;name;price;since;note\n1;Müller;11,50;31.12.2024;ok\n2;Lee;8,00;15.01.2025;\n3;Roy;9,25;16.01.2025;\n");
  expect(await query(request, 'r.table("prices").get(1)')).toMatchObject({ name: "Müller", price: 11.5, since: { epoch_time: 1_735_603_200 }, note: "ok" });
});

test("a workbook in Excel's form is imported", async ({ page, request }) => {
  await open(page, "tables");
  await importFile(page, "book.xlsx", excelWorkbook());
  await expect(page.getByRole("columnheader")).toHaveText([/Row/, /id/, /name/, /zip/, /since/, /seen/, /price/, /gross/, /paid/]);
  const time = (iso: string): unknown => expect.objectContaining({ epoch_time: Date.parse(iso) / 1000 });
  expect(await query(request, 'r.table("book").orderBy("id")')).toEqual([
    { id: 1, name: "Müller & Söhne", zip: "04009", since: time("2024-12-31"), seen: time("2024-12-31T12:30Z"), price: 1.1, gross: 2.2, paid: true },
    { id: 2, name: expect.stringMatching(/^two\r?\nlines$/), since: time("1990-02-28"), price: -12.5, gross: -25, paid: false },
  ]);
});

test("a clipboard in Excel's form is pasted, and its local numbers are refused", async ({ page, request }) => {
  await sql(request, "CREATE TABLE parts (id int PRIMARY KEY, name text, size float8, paid boolean, note text); INSERT INTO parts (id) VALUES (1), (2)");
  await open(page, "tables/test/parts");
  await cell(page, "1").click();
  // Excel ends each row with CRLF, quotes only cells with a line break, and adds HTML.
  await page.evaluate(async (text) => {
    await navigator.clipboard.write([new ClipboardItem({ "text/plain": new Blob([text], { type: "text/plain" }), "text/html": new Blob(["<table><tr><td>1</td></tr></table>"], { type: "text/html" }) })]);
  }, '1\t5" disk\t1.23E+15\tTRUE\t\r\n2\t"two\n""lines"""\t-0.5\tFALSE\t"Heroes"\r\n');
  await page.keyboard.press("ControlOrMeta+v");
  await expect(page.getByText("Pasted into 2 documents")).toBeVisible();
  expect(await sql(request, "SELECT name, size, paid, note FROM parts ORDER BY id")).toEqual(['5" disk', "1.23e+15", "t", null, 'two\n"lines"', "-0.5", "f", '"Heroes"']);

  await cell(page, "-0.5").click();
  await paste(page, "1,234\r\n");
  await expect(page.getByRole("alert")).toContainText("Write a number like 1000");
});

test("a long whole number is not rounded in a field without a type", async ({ page, request }) => {
  await createTable(request, "free", "{id: 1, list: [1]}");
  await open(page, "tables/test/free");
  await typeInCell(page, "[1]", "[1234567890123456789]");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("cannot keep all digits");
});

test("a day that the calendar lacks is named as such", async ({ page, request }) => {
  await query(request, 'r.tableCreate("deadlines", {columns: [{name: "due", type: "timestamp"}]})');
  await query(request, 'r.table("deadlines").insert({id: "a", due: r.time(2026, 1, 31, "Z")})');
  await open(page, "tables/test/deadlines");
  await typeInCell(page, "2026-01-31 00:00:00", "2026-02-30");
  await page.keyboard.press("Enter");
  await expect(page.getByText("The day 2026-02-30 does not exist.")).toBeVisible();
});
