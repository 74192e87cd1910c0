import type { APIRequestContext, Page } from "@playwright/test";
import { cellEditor, chooseFile, importFile, saveCell, typeInCell } from "./cells";
import { removeSql } from "./designer";
import { loseNextAnswer, outcomes } from "./mishaps";
import { cell, createTable, expect, expectAccessible, expectComplaint, expectFits, open, paste, press, query, sql, test } from "./support";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

const isCommit = (request: { url(): string }): boolean => request.url().endsWith("/commit");
const names = (request: APIRequestContext, table: string): Promise<unknown> => query(request, `r.table("${table}").orderBy("id")("name")`);

async function openPeople(page: Page, request: APIRequestContext, table: string): Promise<void> {
  await createTable(request, table, '[{id: 1, name: "Ann", city: "Oslo"}, {id: 2, name: "Bob", city: "Lima"}]');
  await open(page, `tables/test/${table}`);
}

test("only its own button overwrites the edit of another user", async ({ page, request }) => {
  await openPeople(page, request, "rivals");
  await typeInCell(page, "Ann", "mine");
  await query(request, 'r.table("rivals").get(1).update({name: "theirs"})');
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("changed this value to “theirs”");

  await page.keyboard.press("Enter");
  await page.mouse.dblclick(900, 700);
  // The second click of a double click can land on the button that the first one has brought up.
  await page.getByRole("button", { name: "Overwrite" }).hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await page.setViewportSize({ width: 360, height: 700 });
  await expectAccessible(page, "a conflict in a cell");
  await expectFits(page, "a conflict in a cell");
  expect(await names(request, "rivals")).toEqual(["theirs", "Bob"]);

  await press(page, "Overwrite");
  await expect(cellEditor(page)).toBeHidden();
  expect(await names(request, "rivals")).toEqual(["mine", "Bob"]);
});

for (const table of ["declared", "inferred"]) {
  test(`a cell of a renamed column is not saved: ${table}`, async ({ page, request }) => {
    if (table === "declared") await sql(request, "CREATE TABLE declared (id int PRIMARY KEY, name text); INSERT INTO declared VALUES (1, 'Ann')");
    else await createTable(request, table, '{id: 1, name: "Ann"}');
    await open(page, `tables/test/${table}`);
    await typeInCell(page, "Ann", "mine");
    await sql(request, `ALTER TABLE ${table} RENAME name TO who`);
    await page.keyboard.press("Enter");
    await expect(page.getByRole("alert")).toContainText("renamed or removed the column name");
    await expect(page.getByRole("button", { name: "Overwrite" })).toBeHidden();
    expect(await query(request, `r.table("${table}").get(1)`)).toEqual({ id: 1, who: "Ann" });
  });
}

test("Undo keeps the edits of others, and skips a step that would destroy one", async ({ page, request }) => {
  await openPeople(page, request, "steps");
  await saveCell(page, "Ann", "Amy");
  await saveCell(page, "Bob", "Ben");
  await query(request, '[r.table("steps").get(1).update({city: "Riga"}), r.table("steps").get(2).update({name: "theirs"})]');
  await press(page, "Undo");
  await expect(page.getByText("This step is skipped")).toBeVisible();
  await press(page, "Undo");
  await expect(cell(page, "Ann")).toBeVisible();
  expect(await query(request, 'r.table("steps").orderBy("id")')).toMatchObject([{ name: "Ann", city: "Riga" }, { name: "theirs" }]);
});

test("an Undo that is refused writes nothing, and can be skipped", async ({ page, request }) => {
  expectComplaint(/status of 400/);
  await sql(request, "CREATE TABLE codes (id int PRIMARY KEY, name text UNIQUE); INSERT INTO codes VALUES (1, 'a'), (2, 'b')");
  await open(page, "tables/test/codes");
  await cell(page, "a").click();
  await paste(page, "x\ny");
  await expect(cell(page, "y")).toBeVisible();
  await sql(request, "INSERT INTO codes VALUES (3, 'a')");
  await press(page, "Undo");
  await expect(page.getByText("Nothing was undone.")).toBeVisible();
  expect(await names(request, "codes")).toEqual(["x", "y", "a"]);
  await press(page, "Skip this step");
  await expect(page.getByRole("button", { name: "Undo" })).toBeDisabled();
});

test("nobody sees a half of an Undo, and a lost answer does not repeat it", async ({ page, request }) => {
  await createTable(request, "numbers", "r.range(1000).map(n => ({id: n, value: -1}))");
  await open(page, "tables/test/numbers");
  await cell(page, "-1").click();
  await paste(page, "5\n".repeat(1000));
  await expect(page.getByText("Pasted into 1,000 documents")).toBeVisible();

  await loseNextAnswer(page, isCommit);
  await press(page, "Undo");
  const seen = new Set<unknown>([1000]);
  await expect.poll(async () => seen.add(await query(request, 'r.table("numbers")("value").count(5)')).has(0), { intervals: [10] }).toBe(true);
  expect([...seen]).toEqual([1000, 0]);
  await expect(outcomes(page, "unknown")).toBeVisible();
  await press(page, "Undo");
  await expect(page.getByText("Undone: Pasted into 1,000")).toBeVisible();
  await expect(page.getByRole("button", { name: "Redo" })).toBeEnabled();
});

test("a document that is corrected after a lost answer is stored once", async ({ page, request }) => {
  await sql(request, "CREATE TABLE guests (id serial PRIMARY KEY, name text)");
  await open(page, "tables/test/guests");
  await press(page, "New document");
  await page.getByRole("textbox", { name: "name", exact: true }).fill("An");
  await loseNextAnswer(page, isCommit);
  await press(page, "Insert");
  await expect(outcomes(page, "unknown")).toBeVisible();
  await page.getByRole("textbox", { name: "name", exact: true }).fill("Ann");
  await press(page, "Insert");
  await expect(page.getByRole("dialog")).toBeHidden();
  expect(await names(request, "guests")).toEqual(["Ann"]);
});

for (const language of ["SQL", "ReQL"]) {
  test(`the next number follows the imported ones: ${language}`, async ({ page, request }) => {
    expectComplaint(/status of 400/);
    if (language === "ReQL") await removeSql(page);
    const table = `r.table("tickets_${language}")`;
    await query(request, `r.tableCreate("tickets_${language}", {columns: [{name: "id", type: "integer", identity: true}, {name: "name", type: "text"}]})`);
    await open(page, `tables/test/tickets_${language}`);
    await importFile(page, "tickets.csv", "id,name\n1,a\n2,b\n7,c\n");
    expect(await query(request, `${table}.insert({})("generated_keys")`)).toEqual([8]);

    // Other clients bring numbers along, too.
    await query(request, `${table}.insert([{id: 9}, {id: 10}, {id: 20}])`);
    await press(page, "New document");
    await press(page, "Insert");
    await expect(page.getByRole("dialog")).toBeHidden();
    expect(await query(request, `${table}("id").max()`)).toBe(21);
  });
}

test("a cancelled import says what it has left", async ({ page, request }) => {
  const count = async (): Promise<number> => (await query(request, 'r.table("long").count()')) as number;
  await createTable(request, "long", "{id: -1}");
  await open(page, "tables/test/long");
  const button = await chooseFile(page, "long.csv", `id,name\n${Array.from({ length: 100_000 }, (_, at) => `${at},n${at}`).join("\n")}\n`);
  await button.click();
  await expect.poll(count, { intervals: [20] }).toBeGreaterThan(1);
  await press(page, "Cancel");
  await expect(page.getByRole("alert")).toContainText("The import was cancelled.");
  await expect(page.getByRole("alert")).toContainText(`${((await count()) - 1).toLocaleString("en")} documents were added to long`);
  await expect(button).toBeHidden();
});
