import type { APIRequestContext, Locator, Page, Request } from "@playwright/test";
import { chooseFile, typeInCell } from "./cells";
import { addColumn, beginTable } from "./designer";
import { tryMishaps } from "./mishaps";
import { cell, createTable, expect, open, openRow, paste, press, query, sql, test, type } from "./support";

test.use({ permissions: ["clipboard-read", "clipboard-write"] });

const button = (page: Page, name: string): Locator => page.getByRole("button", { name, exact: true }).last();
const isCommit = (request: Request): boolean => request.url().endsWith("/commit");

/** The parts of a form that writes the name “mine” into a table with one document. */
function naming(request: APIRequestContext, prefix: string) {
  return {
    prefix,
    prepare: (table: string) => createTable(request, table, '{id: "first", name: "Ann"}'),
    count: (table: string) => query(request, `r.table("${table}")("name").count("mine")`),
  };
}

function renaming(request: APIRequestContext) {
  return {
    act: (table: string) => query(request, `r.table("${table}").update({name: "theirs"})`),
    refusal: /Another user/,
    expectKept: async (table: string) => expect(await query(request, `r.table("${table}").get("first")("name")`)).toBe("theirs"),
  };
}

const inserting = (request: APIRequestContext) => ({ act: (table: string) => query(request, `r.table("${table}").insert({name: "theirs"})`) });

test("a cell", async ({ page, request }) => {
  const fill = async (table: string): Promise<Locator> => {
    await open(page, `tables/test/${table}`);
    await typeInCell(page, "Ann", "mine");
    return button(page, "Save");
  };
  await tryMishaps(page, { ...naming(request, "cell"), fill, rival: renaming(request) });
});

test("a document", async ({ page, request }) => {
  const fill = async (table: string): Promise<Locator> => {
    await open(page, `tables/test/${table}`);
    await openRow(page, "Ann");
    await page.getByRole("dialog").getByRole("textbox", { name: "name", exact: true }).fill("mine");
    return button(page, "Save");
  };
  await tryMishaps(page, { ...naming(request, "document"), fill, rival: renaming(request) });
});

test("a new document with a generated key", async ({ page, request }) => {
  const fill = async (table: string): Promise<Locator> => {
    await open(page, `tables/test/${table}`);
    await press(page, "New document");
    await type(page, "Document as JSON", '{"name": "mine"}');
    return button(page, "Insert");
  };
  await tryMishaps(page, { ...naming(request, "insert"), fill, rival: inserting(request), isWrite: isCommit });
});

test("pasted documents", async ({ page, request }) => {
  const fill = async (table: string): Promise<Locator> => {
    await open(page, `tables/test/${table}?column=id&column=name`);
    await cell(page, "Ann").click();
    await paste(page, "other\nmine");
    return button(page, "Add 2 documents").or(button(page, "Try again"));
  };
  await tryMishaps(page, { ...naming(request, "paste"), fill, rival: inserting(request), isWrite: isCommit });
});

test("a change of all documents", async ({ page, request }) => {
  const fill = async (table: string): Promise<Locator> => {
    await open(page, `tables/test/${table}`);
    await press(page, "Edit all");
    await page.getByRole("menuitem", { name: "Change all documents" }).click();
    await page.getByRole("combobox", { name: "Field" }).fill("name");
    await page.getByRole("textbox", { name: "Value" }).fill("mine");
    return button(page, "Change 1 document");
  };
  await tryMishaps(page, { ...naming(request, "all"), fill, rival: { ...inserting(request), refusal: /now 2 documents match/ } });
});

test("an import", async ({ page, request }) => {
  const fill = async (table: string): Promise<Locator> => {
    await open(page, `tables/test/${table}`);
    return chooseFile(page, "names.json", '[{"name": "mine"}]');
  };
  const isWrite = (sent: Request): boolean => /\/documents\?(?!.*preview)/.test(sent.url());
  await tryMishaps(page, { ...naming(request, "import"), fill, rival: inserting(request), isWrite });
});

test("a new table", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "table",
    fill: async (table) => {
      await beginTable(page, table);
      await page.getByLabel("Column name").last().fill("name");
      return button(page, "Create");
    },
    count: (table) => query(request, `r.tableList().count("${table}")`),
    rival: { act: (table) => query(request, `r.tableCreate("${table}")`), refusal: /already exists/ },
  });
});

test("a design", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "design",
    prepare: (table) => sql(request, `CREATE TABLE ${table} (id int PRIMARY KEY)`),
    fill: async (table) => {
      await open(page, `tables/test/${table}/design`);
      await addColumn(page, { name: "mine" });
      return button(page, "Apply");
    },
    count: (table) => query(request, `r.table("${table}").config()("columns")("name").count("mine")`),
    rival: { act: (table) => sql(request, `ALTER TABLE ${table} ADD theirs int`), refusal: /have changed since/ },
  });
});
