import type { APIRequestContext, Page } from "@playwright/test";
import { importFile } from "./cells";
import { addColumn, addForeignKey, addUniqueKey, beginTable, columnAt, removeSql, setColumn, statement } from "./designer";
import { cell, createTable, expect, expectAccessible, expectComplaint, expectFits, open, press, query, sql, test } from "./support";

const ODD = `Say "hi"; it's`;
const TEXT = String.raw`now()'); DROP TABLE x; -- \ "`;

const configOf = (request: APIRequestContext, table: string): Promise<unknown> => query(request, `r.table("${table}").config()`);

async function openDesign(page: Page, table: string): Promise<void> {
  expectComplaint(/400/);
  await open(page, `tables/test/${table}/design`);
  await expect(page.getByText("Nothing has changed.")).toBeVisible();
}

async function apply(page: Page, loss?: string): Promise<void> {
  await press(page, "Apply");
  if (loss) {
    await expect(page.getByRole("dialog")).toContainText(loss);
    await press(page.getByRole("dialog"), "Apply");
  }
  await expect(page.getByText("Nothing has changed.").or(page.getByRole("alert")).first()).toHaveText("Nothing has changed.");
}

for (const language of ["SQL", "ReQL"]) {
  test.describe(language, () => {
    const [seats, tickets] = [`Seats-${language}`, `tickets_${language}`];

    test.beforeEach(async ({ page, request }) => void (await (language === "SQL" ? sql(request, "SELECT 1") : removeSql(page))));

    test("tables get composite keys, and names and defaults stay text", async ({ page, request }) => {
      await beginTable(page, seats);
      await setColumn(page, 1, { name: "select", type: "text" });
      await setColumn(page, 2, { name: "Row no", type: "integer", isKey: true });
      await expect(statement(page)).toContainText(language === "SQL" ? 'PRIMARY KEY ("select", "Row no")' : 'key_columns: ["select","Row no"]');
      await press(page, "Create");
      await expect(page.getByRole("heading", { name: seats })).toBeVisible();

      await beginTable(page, tickets);
      await setColumn(page, 2, { name: ODD, value: TEXT, isRequired: true });
      await addColumn(page, { name: "hall" });
      await addColumn(page, { name: "row", type: "integer" });
      await addColumn(page, { name: "price", type: "numeric", size: "8,2", value: "1,5" });
      await expect(statement(page)).toContainText("The default of “price” does not suit its type");
      await setColumn(page, 5, { value: "-1.5" });
      await addColumn(page, { name: "at", type: "timestamptz", initial: "current time" });
      await addColumn(page, { name: "day", type: "date", initial: "current time" });
      await addColumn(page, { name: "token", type: "uuid", initial: "random UUID" });
      await addColumn(page, { name: "tags", type: "text[]", value: '["a,b", "\\"", null]' });
      await addColumn(page, { name: "more", type: "jsonb", value: '{"a": "it\'s"}' });
      await addUniqueKey(page, ODD, "row");
      await addForeignKey(page, seats, "SET NULL", "hall", "row");
      await expectAccessible(page, "new table with columns");
      await page.setViewportSize({ width: 360, height: 740 });
      expect(await page.getByRole("dialog").locator(".body").evaluate((body) => body.scrollWidth - body.clientWidth)).toBe(0);
      await press(page, "Create");
      await expect(page.getByRole("heading", { name: tickets })).toBeVisible();

      await query(request, `r.table("${seats}").insert({select: "A", "Row no": 1})`);
      await query(request, `r.table("${tickets}").insert({hall: "A", row: 1})`);
      await query(request, `r.table("${seats}").delete()`);
      const time = { $reql_type$: "TIME" };
      expect(await query(request, `r.table("${tickets}").get(1)`)).toMatchObject({ [ODD]: TEXT, hall: null, price: -1.5, at: time, day: time, token: expect.stringMatching(/^[\da-f-]{36}$/), tags: ["a,b", '"', null], more: { a: "it's" } });
      expect(await configOf(request, tickets)).toMatchObject({ unique_keys: [{ columns: [ODD, "row"] }] });
    });

    test("keys are changed, and a refusal changes nothing and keeps the form", async ({ page, request }) => {
      await openDesign(page, tickets);
      const before = await configOf(request, tickets);
      await press(page, "Remove unique key 1");
      await page.getByLabel("On delete").selectOption("CASCADE");
      await addUniqueKey(page, "hall", "row");
      await addColumn(page, { name: "owner", isRequired: true });
      await press(page, "Apply");
      await expect(page.getByRole("alert")).toContainText("owner");
      expect(await configOf(request, tickets)).toEqual(before);
      await expectAccessible(page, "a refusal");
      await setColumn(page, 11, { isRequired: false });
      await apply(page);
      expect(await configOf(request, tickets)).toMatchObject({ unique_keys: [{ columns: ["hall", "row"] }], foreign_keys: [{ on_delete: "cascade" }] });
      await page.setViewportSize({ width: 360, height: 740 });
      await expectFits(page, "design");
    });

    test("fields of documents are declared, and a table refers to itself", async ({ page, request }) => {
      const table = `staff_${language}`;
      await createTable(request, table, '[{id: 1, boss: null, name: "Ann"}, {id: 2, boss: 1, name: "Bob"}]');
      await openDesign(page, table);
      await setColumn(page, 1, { type: "integer", initial: "next number" });
      await setColumn(page, 2, { type: "integer" });
      await addForeignKey(page, "this table", "RESTRICT", "boss");
      await apply(page);
      expect(await query(request, `r.table("${table}").insert({boss: 2})("generated_keys")`)).toEqual([3]);
      expect(await query(request, `r.table("${table}").insert({boss: 9})("errors")`)).toBe(1);
      expect(await query(request, `r.table("${table}").get(2)`)).toEqual({ id: 2, boss: 1, name: "Bob" });
    });
  });
}

test("SQL renames, converts and drops columns as one change, after a warning", async ({ page, request }) => {
  await sql(request, `CREATE TABLE parts (id serial PRIMARY KEY, a text, b text, code text DEFAULT '1' UNIQUE, old int);
    CREATE UNIQUE INDEX by_a ON parts (a); INSERT INTO parts (a, b, code, old) VALUES ('first', 'second', '12', 5)`);
  await openDesign(page, "parts");
  await setColumn(page, 1, { type: "bigint", initial: "no default" });
  await setColumn(page, 2, { name: "b", type: "varchar", size: "3" });
  await setColumn(page, 3, { name: "a" });
  await setColumn(page, 4, { name: "Code", type: "integer" });
  await press(page, "Remove column old");
  await press(page, "Remove unique key 2");
  await addColumn(page, { name: "old", value: "new" });
  await press(page, "Apply");
  const dialog = page.getByRole("dialog");
  await expect(dialog).toContainText("All values of “old” are deleted.");
  await expectAccessible(page, "the warning");
  await press(dialog, "Apply");
  await expect(dialog.getByRole("alert")).toContainText("too long");
  expect(await query(request, 'r.table("parts").get(1)')).toEqual({ id: 1, a: "first", b: "second", code: "12", old: 5 });
  await press(dialog, "Cancel");
  await setColumn(page, 2, { size: "5" });
  await apply(page, "deleted");
  expect(await query(request, 'r.table("parts").get(1)')).toEqual({ id: 1, b: "first", a: "second", Code: 12, old: "new" });

  await setColumn(page, 3, { isKey: true });
  await apply(page, "The primary key becomes id, a");
  expect(await configOf(request, "parts")).toMatchObject({ key_columns: ["id", "a"], unique_keys: [{ columns: ["Code"] }] });
});

test("SQL drops the keys of ReQL, and changes user tables", async ({ page, request }) => {
  await sql(request, "CREATE USER TABLE notes (id int PRIMARY KEY, title text UNIQUE)");
  await query(request, `r.tableCreate("nodes", {columns: [{name: "id", type: "integer"}, {name: "up", type: "integer"}, {name: "label", type: "text"}],
    unique_keys: [{columns: ["label"]}], foreign_keys: [{columns: ["up"], table: "nodes"}]})`);
  await openDesign(page, "nodes");
  await press(page, "Remove unique key 1");
  await press(page, "Remove foreign key 1");
  await apply(page);
  expect(await query(request, 'r.table("nodes").config().pluck("unique_keys", "foreign_keys")')).toEqual({});

  await openDesign(page, "notes");
  await expect(page.getByLabel("Column name")).toHaveCount(2);
  await press(page, "Remove unique key 1");
  await setColumn(page, 2, { name: "subject" });
  await apply(page);
  expect(await sql(request, "INSERT INTO notes VALUES (1, 'a'), (2, 'a'); SELECT subject FROM notes")).toEqual(["a", "a"]);
});

test("without SQL, the form says what is missing, and keeps values and the changes of others", async ({ page, request }) => {
  await removeSql(page);
  await query(request, 'r.tableCreate("lamps", {columns: [{name: "id", type: "integer"}, {name: "watts", type: "integer"}]})');
  await query(request, 'r.table("lamps").insert({id: 1, watts: 40})');
  await openDesign(page, "lamps");
  await expect(page.getByText("need a build with SQL")).toBeVisible();
  await expect(columnAt(page, 2).getByLabel("Column name")).not.toBeEditable();
  await expect(columnAt(page, 2).getByLabel("Primary key")).toBeDisabled();
  await press(page, "Remove column watts");
  await expect(page.getByText("The documents keep its values.")).toBeVisible();
  await query(request, 'r.table("lamps").config().update(table => ({columns: table("columns").append({name: "theirs", type: "text"})}))');
  await press(page, "Apply");
  await expect(page.getByRole("alert")).toContainText("have changed since this form was opened");
  await press(page, "Reset");
  await press(page, "Remove column theirs");
  await press(page, "Remove column watts");
  await apply(page);
  expect(await query(request, '[r.table("lamps").config()("columns")("name"), r.table("lamps").get(1)]')).toEqual([["id"], { id: 1, watts: 40 }]);
});

test("the grid keeps the order of an imported file's columns", async ({ page }) => {
  await open(page, "tables");
  await page.getByLabel("File to import").setInputFiles({ name: "order.csv", mimeType: "", buffer: Buffer.from("zone,amount,name\nb,1,Ann\na,2,Bob\n") });
  await expect(page.getByRole("dialog").getByRole("grid")).toBeVisible();
  await press(page.getByRole("dialog"), "Import");
  await expect(page.getByRole("grid", { name: "Documents of order" }).getByRole("columnheader")).toHaveText(["Row", /^\s*zone /, /^\s*amount /, /^\s*name /, /^\s*id\b/]);
});

test("a change of types says which values it would change", async ({ page, request }) => {
  await sql(request, `CREATE TABLE kinds (id int PRIMARY KEY, zip text, at timestamp, span interval, n int, day date, seen timestamp, word text);
    INSERT INTO kinds VALUES (1, '04009', '2026-01-31 12:30', '1 mon', 7, '2026-01-31', '2026-01-31 08:00', 'x'), (2, '10115', '2026-02-01', '1 hour', 42, NULL, NULL, NULL), (3, NULL, NULL, NULL, 1, NULL, NULL, NULL)`);
  await openDesign(page, "kinds");
  for (const [at, type] of ["bigint", "integer", "date", "time", "boolean", "timestamp", "time", "integer"].entries()) await setColumn(page, at + 1, { type });
  await press(page, "Apply");
  await expect(page.getByRole("dialog").getByRole("listitem")).toHaveText([
    "1 value of “zip” changes as integer: “04009” becomes “4009”.",
    "1 value of “at” changes as date: “2026-01-31 12:30:00” becomes “2026-01-31”.",
    "1 value of “span” changes as time: “1 mon” becomes “00:00:00”.",
    "2 values of “n” change as boolean: “42” becomes “true”, “7” becomes “true”.",
    "1 value of “seen” changes as time: “2026-01-31 08:00:00” becomes “08:00:00”.",
    /“word” could not be tried as integer: invalid input/,
  ]);

  await press(page, "Cancel");
  await press(page, "Reset");
  await expect(page.getByText("Nothing has changed.")).toBeVisible();
  await setColumn(page, 5, { type: "text" });
  await setColumn(page, 6, { type: "timestamp" });
  await apply(page);
});

test("renamed and retyped columns of an imported table keep their places, and their filter", async ({ page, request }) => {
  await sql(request, "SELECT 1");
  await open(page, "tables");
  await importFile(page, "stock.csv", "id,zone,price,amount\n1,north,2.5,7\n2,south,3,8\n");
  await open(page, `tables/test/stock/design?where=${encodeURIComponent('["zone","eq","south"]')}`);
  await setColumn(page, 2, { name: "region" });
  await setColumn(page, 3, { type: "numeric" });
  await apply(page);
  for (const [at, name] of ["id", "region", "price", "amount"].entries()) await expect(page.getByLabel("Column name").nth(at)).toHaveValue(name);

  await page.getByRole("link", { name: "Documents", exact: true }).click();
  await expect(cell(page, "south")).toBeVisible();
  await expect(page.getByText("region is “south”")).toBeVisible();
  await expect(page.getByRole("columnheader")).toHaveText([/Row/, /id/, /region/, /price/, /amount/]);
  await open(page, `tables/test/stock?where=${encodeURIComponent('["zone","eq","south"]')}`);
  await expect(page.getByText("does not seem to have a column “zone”")).toBeVisible();
});

test("a refusal gives no advice that the form cannot follow", async ({ page, request }) => {
  await sql(request, "CREATE TABLE viewed (id int PRIMARY KEY, name text); CREATE VIEW viewing AS SELECT name FROM viewed");
  await openDesign(page, "viewed");
  await columnAt(page, 2).getByRole("button", { name: /^Remove/ }).click();
  await press(page, "Apply");
  await press(page.getByRole("dialog"), "Apply");
  await expect(page.getByRole("alert")).toContainText("viewing depends on it. Change or remove that first.");
});

test("a type for times with offsets asks first, and shows them as the grid does", async ({ page, request }) => {
  await sql(request, "SELECT 1");
  await open(page, "tables");
  await importFile(page, "rides.csv", "id,at,utc\n1,2026-03-30T00:34:00+01:00,2026-03-30T08:00:00Z\n2,2026-03-30T01:00:00+01:00,\n3,2026-03-28T09:00:00Z,\n4,2026-03-27T00:00:00Z,\n5,,\n");
  await openDesign(page, "rides");
  const [first, second] = ["“2026-03-30 00:34:00.000+01:00” becomes", "“2026-03-30 01:00:00.000+01:00” becomes"];
  for (const [type, sentence] of Object.entries({
    timestamp: `2 values of “at” change as timestamp: ${first} “2026-03-29 23:34:00”, ${second} “2026-03-30 00:00:00”.`,
    timestamptz: `2 values of “at” change as timestamptz: ${first} “2026-03-29 23:34:00+00”, ${second} “2026-03-30 00:00:00+00”.`,
    date: `3 values of “at” change as date: “2026-03-28 09:00:00.000Z” becomes “2026-03-28”, ${first} “2026-03-29”, ${second} “2026-03-30”.`,
  })) {
    await setColumn(page, 2, { type });
    await press(page, "Apply");
    await expect(page.getByRole("dialog").getByRole("listitem")).toHaveText([sentence]);
    await press(page, "Cancel");
  }

  await press(page, "Reset");
  await expect(page.getByText("Nothing has changed.")).toBeVisible();
  await setColumn(page, 3, { type: "timestamp" });
  await apply(page);
});

test("a time among other values does not lose its offset unasked", async ({ page, request }) => {
  await sql(request, "SELECT 1");
  await createTable(request, "visits", '[{id: 1, at: r.ISO8601("2026-03-30T00:34:00+01:00")}, {id: 2, at: "never"}]');
  await openDesign(page, "visits");
  await setColumn(page, 2, { type: "text" });
  await apply(page, "1 value of “at” changes as text: “2026-03-30 00:34:00.000+01:00” becomes “2026-03-29 23:34:00+00”.");
  expect(await query(request, 'r.table("visits").orderBy("id")("at")')).toEqual(["2026-03-29 23:34:00+00", "never"]);
});
