import { execFileSync } from "node:child_process";
import type { Locator, Page } from "@playwright/test";
import { cell, expect, expectAccessible, expectComplaint, expectFits, open, openRow, press, query, sql, test, type } from "./support";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

const AT = "2024-01-02 10:00:00.123456";

async function edit(page: Page, from: string, to: string): Promise<void> {
  await cell(page, from).dblclick();
  await page.getByLabel("Value", { exact: true }).fill(to);
  await page.keyboard.press("Enter");
  await expect(cell(page, to)).toBeVisible();
}

test("rows with microseconds, also in their key, are found, edited, deleted and restored", async ({ page, request }) => {
  await sql(request, `CREATE USER TABLE notes (at timestamp PRIMARY KEY, title text); INSERT INTO notes VALUES ('${AT}', 'a'), ('2024-01-02 10:00:00.123457', 'z')`);
  await open(page, "tables");
  await expect(page.getByRole("row", { name: /notes/ })).toHaveText([/user table/]);
  await open(page, "tables/test/notes");
  await expect(page.getByRole("columnheader")).toHaveText(["Row", "at timestamp", "title text", /_user/, /_updated/, "_key"]);
  await cell(page, AT).click();
  await press(page, "Only this value");
  await expect(page.getByText("1 found")).toBeVisible();
  await edit(page, "a", "b");
  await edit(page, "b", "c");
  await openRow(page, "c");
  await press(page, "Delete");
  await expect(page.getByText("0 found")).toBeVisible();
  for (const title of ["c", "b", "a"]) {
    await press(page, "Undo");
    await expect(cell(page, title)).toBeVisible();
  }
  expect(await sql(request, "SELECT * FROM notes WHERE title <> 'z'")).toEqual([AT, "a"]);

  expectComplaint(/400/);
  await openRow(page, "a");
  await sql(request, "DELETE FROM notes");
  await press(page, "Delete");
  await expect(page.getByRole("dialog")).toContainText("deleted");
});

test("long numbers are shown, sorted and compared as numbers", async ({ page, request }) => {
  const ids = ["-900719925474099302", "-900719925474099301", "5", "900719925474099301", "900719925474099302"];
  const totals = ["-20", "-3", "9.5", "100", "null"];
  await sql(request, `CREATE TABLE sums (id bigint PRIMARY KEY, total numeric); INSERT INTO sums VALUES ${ids.map((id, at) => `(${id}, ${totals[at]})`).join()}`);
  const cases: [string, number[]][] = [
    ["", [0, 1, 2, 3, 4]],
    ["desc=total", [3, 2, 1, 0, 4]],
    ["desc=id", [4, 3, 2, 1, 0]],
    ['where=["total","ge",9.5]', [2, 3]],
    ['where=["total","gt",".95e1"]', [3]],
    ['where=["total","eq","100"]', [3]],
    ['where=["total","lt","9.500000000000000000001"]', [0, 1, 2]],
    ['where=["total","ne","9.5"]', [0, 1, 3, 4]],
    [`where=["id","gt","${ids[0]}"]&where=["id","le","${ids[3]}"]`, [1, 2, 3]],
  ];
  for (const [parameters, rows] of cases) {
    await open(page, `tables/test/sums?${parameters}`);
    await expect(page.getByRole("gridcell"), parameters).toHaveText(rows.flatMap((at) => ["", ids[at] ?? "", totals[at] ?? ""]));
  }
  await open(page, 'tables/test/sums?where=["total","gt","1,000"]');
  await expect(page.getByRole("alert")).toContainText("“1,000” is not a number");
  await press(page, "total > “1,000”");
  await press(page, "Apply");
  await expect(page.getByRole("dialog").getByRole("alert")).toContainText("not a number");
});

test("the schema shows what is declared, and a view its rows", async ({ page, request }) => {
  await sql(request, `CREATE TABLE payers (id int PRIMARY KEY); INSERT INTO payers VALUES (1);
    CREATE TABLE payments (id serial PRIMARY KEY, total numeric(30, 2) NOT NULL, at timestamptz DEFAULT now(), payer int REFERENCES payers ON DELETE CASCADE);
    INSERT INTO payments (total, payer) VALUES (12.5, 1); CREATE VIEW doubled AS SELECT total * 2 AS twice FROM payments`);
  await open(page, "tables/test/payments/schema");
  const declared = page.getByRole("region", { name: "Declared columns" }).getByRole("row");
  await expect(declared).toHaveText([/Column/, /id.*integer.*primary key.*identity/s, /total.*numeric\(30, 2\).*NOT NULL/s, /at.*now\(\)/s, /payer.*payers\.id.*on delete cascade/s]);
  const total = page.getByRole("region", { name: "Fields" }).getByRole("row", { name: /total/ });
  await expect(total).toContainText("numeric(30, 2)");
  await expect(total).not.toContainText("string");
  await expectAccessible(page, "declared columns");

  await open(page, "tables");
  await expect(page.getByRole("row", { name: /doubled/ })).toContainText("SQL view");
  await expect(page.getByRole("row", { name: /payments/ }).getByRole("cell").nth(1)).toHaveText("1");
  await open(page, "tables/test/doubled");
  await expect(cell(page, "25.00")).toBeVisible();
  await expectAccessible(page, "a view of SQL");
});

test("triggers and functions are shown, and an edit computes the generated columns", async ({ page, request }) => {
  await sql(request, `CREATE TABLE tiles (id int PRIMARY KEY, side int, area int GENERATED ALWAYS AS (side * side) STORED); INSERT INTO tiles VALUES (1, 3);
    CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS 'BEGIN RETURN NEW; END';
    CREATE TRIGGER kept BEFORE UPDATE OF side ON tiles FOR EACH ROW WHEN (NEW.side > 0) EXECUTE FUNCTION keep()`);
  await open(page, "tables/test/tiles");
  await edit(page, "3", "5");
  await expect(cell(page, "25")).toBeVisible();

  await open(page, "tables/test/tiles/schema");
  await expect(page.getByRole("region", { name: "Declared columns" })).toContainText("generated side * side");
  await expect(page.getByRole("region", { name: "Triggers" }).getByRole("row").last()).toHaveText(/kept.*before update of side, for each row.*side > 0.*keep/s);
  await expectAccessible(page, "triggers");

  await open(page, "tables/test/function-keep/schema");
  await expect(page.getByRole("region", { name: "Function 1" })).toHaveText(/with the rights of admin.*BEGIN RETURN NEW; END/s);
  await expectAccessible(page, "a stored function");
});

test("Undo restores rows that refer to each other, in any order and in a cycle", async ({ page, request }) => {
  await sql(request, `CREATE TABLE emp (id int PRIMARY KEY, boss int REFERENCES emp (id));
    INSERT INTO emp VALUES (1, null), (2, 1), (3, 2), (4, 5), (5, 3), (6, 7), (7, 6)`);
  const before = await sql(request, "SELECT * FROM emp ORDER BY id");
  await open(page, 'tables/test/emp?where=["id","gt",0]');
  await press(page, "Edit all");
  await page.getByRole("menuitem", { name: "Delete all" }).click();
  await press(page, "Delete 7 documents");
  await expect(page.getByText("0 found")).toBeVisible();
  await press(page, "Undo");
  await expect(page.getByText("Undone: Deleted 7 documents")).toBeVisible();
  expect(await sql(request, "SELECT * FROM emp ORDER BY id")).toEqual(before);
});

test("a new document gets its defaults, and deletions respect foreign keys", async ({ page, request }) => {
  await sql(request, `CREATE TABLE orders (id serial PRIMARY KEY, amount int NOT NULL, day date DEFAULT '2024-01-02');
    CREATE TABLE items (id int PRIMARY KEY REFERENCES orders ON DELETE CASCADE); CREATE TABLE bills (id int PRIMARY KEY REFERENCES orders)`);
  await open(page, "tables/test/orders");
  await press(page, "New document");
  await page.getByRole("textbox", { name: "amount" }).fill("7");
  await press(page, "Insert");
  await expect(page.getByRole("gridcell")).toHaveText(["", "1", "7", "2024-01-02"]);

  await sql(request, "INSERT INTO orders VALUES (2, 8); INSERT INTO bills VALUES (2)");
  await press(page, "Reload");
  await expect(cell(page, "8")).toBeVisible();
  for (const row of [1, 2]) await page.getByLabel(`Select row ${row}`).check();
  await press(page, "Delete 2");
  await expect(page.getByRole("dialog")).toContainText("referring documents in items.");
  await expectAccessible(page, "a deletion that cascades");
  await press(page.getByRole("dialog"), "Delete");
  await expect(page.getByText("Stopped after 1 of 2 documents.")).toBeVisible();
  await press(page, "Undo");
  await expect.poll(() => query(request, 'r.table("orders").count()')).toBe(2);
});

test("values are typed, shown and found as in SQL", async ({ page, request }) => {
  await sql(request, `CREATE TYPE mood AS ENUM ('sad', 'ok', 'glad'); CREATE TABLE shelves (room text, n bigint, label text, PRIMARY KEY (room, n));
    INSERT INTO shelves VALUES ('a', 9007199254740993, 'top'), ('b', 2, 'low');
    CREATE TABLE goods (id serial PRIMARY KEY, name text NOT NULL, price numeric(8, 2) DEFAULT 5, wait interval, ats timestamp[], m mood, room text, n bigint,
      FOREIGN KEY (room, n) REFERENCES shelves);
    INSERT INTO goods (name, wait, m) VALUES ('', '10 days', 'glad')`);
  await open(page, "tables/test/goods");
  await press(page, "New document");
  const input = (name: string): Locator => page.getByRole("textbox", { name, exact: true });
  await expect(input("name")).toHaveAttribute("aria-required", "true");
  await expect(input("price")).toHaveAttribute("placeholder", "default: 5");
  for (const [name, text] of Object.entries({ name: "x  y", wait: "8 days", ats: `[${AT}, null]` })) await input(name).fill(text);
  await page.getByRole("combobox", { name: "m", exact: true }).selectOption("ok");
  await press(page, "Find in shelves");
  await page.getByRole("searchbox").fill("TO");
  await expect(page.getByRole("dialog", { name: "Find in shelves" }).getByRole("listitem")).toHaveText(["a, 9007199254740993 top"]);
  await expectAccessible(page, "a form of declared columns");
  await page.keyboard.press("Enter");
  await press(page, "Insert");

  const added = ["", "2", "x··y", "5.00", "8 days", `[${AT}, null]`, "ok", "a", "9007199254740993"];
  const row = (number: number): Locator => page.getByRole("row").nth(number).getByRole("gridcell");
  await expect(row(2)).toHaveText(added);
  expect(await sql(request, "SELECT wait, ats, n FROM goods WHERE id = 2")).toEqual(["8 days", `{"${AT}",NULL}`, "9007199254740993"]);

  // As texts, these would be in the other order.
  for (const parameters of ["asc=wait", "asc=m", 'where=["wait","lt","P9D"]']) {
    await open(page, "tables/test/goods");
    await expect(row(2)).toHaveText(added);
    await open(page, `tables/test/goods?${parameters}`);
    await expect(row(1), parameters).toHaveText(added);
  }
  await expect(page.getByRole("button", { name: "wait < 9 days", exact: true })).toBeVisible();

  await row(1).nth(7).dblclick();
  await press(page, "Find in shelves");
  await press(page, "b, 2 low");
  await press(page, "Save");
  await expect.poll(() => sql(request, "SELECT room, n FROM goods WHERE id = 2")).toEqual(["b", "2"]);
});

test("typing edits a cell, a range is copied, and the sidebar switches tables", async ({ page, request }) => {
  await open(page, "tables/test/shelves");
  await cell(page, "low").click();
  await page.keyboard.type('fox "n"');
  await page.keyboard.press("Enter");
  await expect(cell(page, 'fox "n"')).toBeVisible();

  await cell(page, "9007199254740993").click();
  for (const key of ["Shift+ArrowRight", "Shift+ArrowDown", "ControlOrMeta+c"]) await page.keyboard.press(key);
  await expect(page.getByText("Copied 4 cells.")).toBeVisible();
  await expectAccessible(page, "a range of cells");
  expect(await page.evaluate(() => navigator.clipboard.readText())).toBe('9007199254740993\ttop\n2\t"fox ""n"""');

  await page.getByRole("navigation", { name: "Tables of test" }).getByRole("link", { name: "goods" }).click();
  await expect(page.getByRole("heading", { name: "goods" })).toBeVisible();
  await page.setViewportSize({ width: 360, height: 740 });
  await expect(page.getByRole("button", { name: "Further tabs" })).toBeVisible();
  await expectFits(page, "the tabs of a table");

  await query(request, 'r.table("goods").indexCreate("price")');
  await open(page, "explorer");
  await type(page, "ReQL query", "ALTER TABLE goods DROP price");
  await press(page, "Run");
  await expect(page.getByRole("dialog")).toContainText("The index “price” is dropped");
});

test("the examples of a table work", async ({ page, request }) => {
  await sql(request, `CREATE TABLE "odd-ones" (shop text, n bigint, "it's" text NOT NULL, day date NOT NULL, moods mood[], wait interval, PRIMARY KEY (shop, n))`);
  await open(page, "tables/test/odd-ones/settings");
  await page.getByLabel("Serve through GraphQL").check();
  await press(page, "Save");
  await expect(page.getByText("Saved.")).toBeVisible();
  await page.getByRole("link", { name: "API" }).click();

  const runners: Record<string, (code: string) => Promise<unknown>> = {
    HTTP: async (input) => execFileSync("sh", ["-"], { input, encoding: "utf8" }),
    SQL: (code) => sql(request, code),
    GraphQL: async (code) => (await request.post("/api/graphql/test", { data: { query: code } })).text(),
  };
  for (const [client, run] of Object.entries(runners)) {
    await press(page, client);
    for (const [operation, rows] of Object.entries({ Insert: 1, List: 1, Get: 1, Update: 1, Delete: 0 })) {
      await press(page, operation);
      const answer = String(await run(await page.locator("pre").innerText()));
      expect(answer, `${operation} in ${client}`).not.toMatch(/"error"|"errors":\s*[^0]/);
      if (operation === "Get") expect(answer, client).toContain("example");
      expect(await query(request, 'r.table("odd-ones").count()'), `${operation} in ${client}`).toBe(rows);
    }
  }
});
