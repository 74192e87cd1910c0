import type { APIRequestContext } from "@playwright/test";
import { cell, createTable, expect, expectAccessible, expectComplaint, open, paste, press, query, test } from "./support";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

const STORED = [{ id: 1, name: "Ann" }, { id: 2, name: "Bob" }];
const people = (request: APIRequestContext): Promise<unknown> => query(request, 'r.table("people").orderBy("id")');

test.beforeEach(async ({ page, request }) => {
  await query(request, "r.tableList().forEach(name => r.tableDrop(name))");
  await query(request, `r.tableCreate("people", {columns: [{name: "id", type: "integer"}, {name: "name", type: "varchar(12)"}, {name: "age", type: "smallint"},
    {name: "paid", type: "boolean"}, {name: "sum", type: "numeric(38, 18)"}, {name: "at", type: "timestamptz"}]})`);
  await query(request, `r.table("people").insert(${JSON.stringify(STORED)})`);
  await open(page, "tables/test/people");
});

test("a block is converted by the types of its columns, and undone as one step", async ({ page, request }) => {
  await cell(page, "Ann").click();
  await paste(page, '007\t30\tTRUE\t1234567890.123456789\t2024-01-02 10:00:00.123456\r\n"a\n""b"""\t\tFALSE\t\t\r\n');
  await expect(cell(page, "2024-01-02 10:00:00.123456+00")).toBeVisible();
  const pasted = [{ name: "007", age: 30, paid: true, sum: "1234567890.123456789000000000" }, { name: 'a\n"b"', paid: false }];
  expect(await people(request)).toMatchObject(pasted);
  await page.keyboard.press("ControlOrMeta+z");
  await expect(page.getByText("Undone: Pasted into 2 documents of people.")).toBeVisible();
  expect(await people(request)).toEqual(STORED);
  await press(page, "Redo");
  await expect.poll(() => people(request)).toMatchObject(pasted);

  // A copied cell with a line break stays one value.
  await cell(page, 'a↵"b"').click();
  await page.keyboard.press("ControlOrMeta+c");
  await expect(page.getByText("Copied the value.")).toBeVisible();
  await cell(page, "007").click({ button: "right" });
  await page.getByRole("menuitem", { name: "Paste" }).click();
  await expect.poll(() => people(request)).toMatchObject([{ name: 'a\n"b"' }, { name: 'a\n"b"' }]);
});

test("a refused cell stops the whole block", async ({ page, request }) => {
  expectComplaint(/400/);
  const cases: [string, RegExp][] = [
    ["x\t1\ny\tmany", /Row 2 of the block has “many” for age/],
    ["x\t1\ny\t99999", /Column age has the type smallint/],
    ["1\t2\t3\t4\t5\t6", /has 6 columns/],
  ];
  for (const [text, reason] of cases) {
    await cell(page, "Ann").click();
    await paste(page, text);
    await expect(page.getByRole("alert")).toContainText(reason);
    await expect(page.getByRole("alert")).toContainText("Nothing was pasted.");
    expect(await people(request)).toEqual(STORED);
    await page.keyboard.press("Escape");
  }
  await press(page, "Live");
  await query(request, 'r.table("people").get(2).update({name: "theirs"})');
  await cell(page, "Ann").click();
  await paste(page, "x\ny");
  await expect(page.getByRole("alert")).toContainText("Another user has changed name");
  await expectAccessible(page, "a refused block");
});

test("rows beyond the last one, or with other keys, are added after a question", async ({ page, request }) => {
  await cell(page, "2").click();
  await paste(page, "2\tBen\n3\tCy");
  await press(page, "Overwrite 1 and add 1");
  await cell(page, "Cy").click();
  await cell(page, "1").click();
  await paste(page, "4\tDee");
  await expect(page.getByRole("dialog")).toContainText("cannot be changed");
  await press(page, "Add 1 document");
  await expect.poll(() => query(request, 'r.table("people").orderBy("id")("name")')).toEqual(["Ann", "Ben", "Cy", "Dee"]);
});

test("a block of 1,000 rows reaches rows that are not loaded", async ({ page, request }) => {
  await createTable(request, "numbers", "r.range(1200).map(n => ({id: n, value: -1}))");
  await open(page, "tables/test/numbers");
  await cell(page, "-1").click();
  await paste(page, Array.from({ length: 1000 }, (_, at) => at).join("\n"));
  await expect(page.getByText("Pasted into 1,000 documents of numbers.")).toBeVisible();
  expect(await query(request, 'r.table("numbers").count(row => row("id").eq(row("value")))')).toBe(1000);
});

test("Undo and Redo only concern the open table", async ({ page, request }) => {
  await createTable(request, "others", "{id: 7}");
  await cell(page, "Ann").click();
  await paste(page, "Amy");
  await expect(cell(page, "Amy")).toBeVisible();
  await press(page, "Undo");
  await expect(cell(page, "Ann")).toBeVisible();
  await open(page, "tables/test/others");
  await expect(cell(page, "7")).toBeVisible();
  await expect(page.getByRole("button", { name: "Redo" })).toBeDisabled();
  await open(page, "tables/test/people");
  await press(page, "Redo");
  await expect(cell(page, "Amy")).toBeVisible();
});
