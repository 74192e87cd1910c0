import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import type { APIRequestContext, Locator, Page } from "@playwright/test";
import { SAMPLES, type Sample } from "./import-samples";
import { expect, expectAccessible, expectComplaint, expectFits, open, query, test } from "./support";

/** What an interface has reported. The texts are without advice, which each interface words in its own way. */
interface Report {
  notes: string[];
  error?: string;
}

/** The dialog shows names as code, and begins sentences with a capital. Only the command line knows rows and bytes. */
const plain = (text: string): string => text.replaceAll("`", "").replace(/ \(row \d+, byte \d+\)/, "").toLowerCase();

async function byCommandLine(request: APIRequestContext, sample: Sample, table: string): Promise<Report> {
  const port = await query(request, 'r.db("rethinkdb").table("server_status").nth(0)("network")("reql_port")');
  const path = test.info().outputPath(sample.name);
  writeFileSync(path, sample.bytes);
  const { status, stderr } = spawnSync(process.env["PHOTONDB_BIN"] ?? "", ["import", "-c", `127.0.0.1:${String(port)}`, "-f", path, "--table", table], { encoding: "utf8" });
  expect(stderr).not.toMatch(/\?\w+=/);
  const after = (prefix: string): string[] =>
    stderr.split("\n").filter((line) => line.startsWith(prefix)).map((line) => plain(line.slice(prefix.length).replace(/; use --.*/, "")));
  return status === 0 ? { notes: after("note: ") } : { notes: [], error: after(`photondb: ${path}: `)[0] ?? stderr };
}

async function byHttp(request: APIRequestContext, sample: Sample, table: string): Promise<Report> {
  await query(request, `r.db("test").tableCreate("${table}")`);
  const response = await request.post(`/api/tables/${table}/documents`, { headers: { "content-type": sample.type }, data: sample.bytes });
  const answer = (await response.json()) as { notes?: string[]; error?: { details: { text: string } } };
  expect(JSON.stringify(answer)).not.toMatch(/ --\w/);
  if (answer.error) return { notes: [], error: plain(answer.error.details.text) };
  return { notes: (answer.notes ?? []).map((note) => plain(note.replace(/; use \?.*/, ""))) };
}

/** Opens the dialog for a file, and waits for the preview or an error. */
async function choose(page: Page, name: string, content: string | Buffer): Promise<Locator> {
  await open(page, "tables");
  await expect(page.getByRole("heading", { name: "Tables", exact: true })).toBeVisible();
  await page.getByLabel("File to import").setInputFiles({ name, mimeType: "", buffer: Buffer.from(content) });
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("grid").or(dialog.getByRole("alert"))).toBeVisible();
  return dialog;
}

async function byBrowser(page: Page, sample: Sample, table: string): Promise<Report> {
  const dialog = await choose(page, sample.name, sample.bytes);
  await expect(dialog).not.toContainText(/ --\w|\?\w+=|the body/);
  const [error] = await dialog.getByRole("alert").getByRole("paragraph").allTextContents();
  if (error !== undefined) return { notes: [], error: plain(error) };
  const notes = await dialog.getByRole("note").getByRole("paragraph").allTextContents();
  await dialog.getByLabel("Table", { exact: true }).fill(table);
  await dialog.getByRole("button", { name: "Import", exact: true }).click();
  // The dialog only closes after a complete import. Unlike its message, that lasts until a busy machine looks.
  await expect(dialog).toBeHidden();
  return { notes: notes.map(plain) };
}

/** The documents of a table in the order of their keys, without generated keys. */
async function documentsOf(request: APIRequestContext, table: string): Promise<unknown> {
  const rows = (await query(request, `r.db("test").table("${table}").orderBy({index: "id"}).coerceTo("array")`)) as { id: unknown }[];
  return rows.map(({ id, ...fields }) => (typeof id === "string" && id.length === 36 ? fields : { id, ...fields }));
}

for (const [number, sample] of SAMPLES.entries()) {
  test(`${sample.name} is read alike by the command line, HTTP and the browser`, async ({ page, request }) => {
    if (sample.error) expectComplaint(/400/);
    const report = await byCommandLine(request, sample, `command_${number}`);
    const containing = (part: string): unknown => expect.stringContaining(plain(part));
    expect(report).toEqual({ notes: (sample.notes ?? []).map(containing), error: sample.error && containing(sample.error) });
    expect(await byHttp(request, sample, `http_${number}`)).toEqual(report);
    expect(await byBrowser(page, sample, `browser_${number}`)).toEqual(report);
    for (const way of sample.documents ? ["command", "http", "browser"] : []) {
      expect(await documentsOf(request, `${way}_${number}`), way).toEqual(sample.documents);
    }
  });
}

test("advice leads to the controls of the dialog", async ({ page, request }) => {
  expectComplaint(/400/);
  const dialog = await choose(page, "parts.csv", "a,1.1,5\nb,1.10,7\nc,1.2,8\nTotal,,20\n");
  await dialog.getByRole("button", { name: "Import it as values…" }).click();
  await expect(dialog.getByLabel("The first line contains values")).toBeChecked();
  await expect(dialog.getByLabel("Own column names")).toBeFocused();
  await page.keyboard.type("id,version,stock\n");
  await expect(dialog.getByRole("note").filter({ hasText: "version is text because" })).toBeVisible();
  await expectAccessible(page, "options of an import");
  await page.setViewportSize({ width: 375, height: 700 });
  await expectFits(page, "options of an import");
  await dialog.getByRole("button", { name: "Import numbers" }).click();
  await dialog.getByRole("button", { name: "Import it", exact: true }).click();
  await expect(dialog.getByLabel("Also import units, totals and comments")).toBeChecked();
  await expect(dialog.getByRole("note")).toHaveCount(0);
  await dialog.getByRole("button", { name: "Import", exact: true }).click();
  await expect(page.getByText("Imported 4 documents into parts.")).toBeVisible();
  expect(await query(request, 'r.db("test").table("parts").get("b")')).toEqual({ id: "b", version: 1.1, stock: 7 });
});

test("an encoding is chosen by how the text looks", async ({ page, request }) => {
  expectComplaint(/400/);
  const dialog = await choose(page, "names.csv", Buffer.from("id,name\n1,Erd\xf5s\n", "latin1"));
  await expect(dialog.getByRole("button", { name: "Import", exact: true })).toBeDisabled();
  await expect(dialog.getByRole("radio", { name: "Erdõs Western European", exact: true })).toBeVisible();
  await expectAccessible(page, "encodings of an import");
  await dialog.getByRole("radio", { name: "Erdős Central European" }).check();
  await expect(dialog.getByRole("grid")).toContainText("Erdős");
  await page.setViewportSize({ width: 375, height: 700 });
  await expectFits(page, "encodings of an import");
  await dialog.getByRole("button", { name: "Import", exact: true }).click();
  await expect(dialog).toBeHidden();
  expect(await query(request, 'r.table("names").get(1)("name")')).toBe("Erdős");
});

test("a new table declares the columns that keep all digits", async ({ page, request }) => {
  const dialog = await choose(page, "ticks.csv", "id,at\n1,2024-01-01T10:00:00.123456Z\n");
  await expect(dialog.getByRole("note")).toContainText("declares at as timestamptz");
  await dialog.getByRole("button", { name: "Import", exact: true }).click();
  await expect(dialog).toBeHidden();
  expect(await query(request, 'r.table("ticks").get(1)("at")')).toMatchObject({ epoch_time: 1704103200.123456 });
});

test("the preview compares a file with an existing table", async ({ page, request }) => {
  await query(request, 'r.db("test").tableCreate("shirts")');
  await query(request, 'r.db("test").table("shirts").insert({id: 1, size: "XL"})');
  const dialog = await choose(page, "more.csv", "id,size\n2,42\n");
  await dialog.getByLabel("Table", { exact: true }).fill("shirts");
  await expect(dialog).toContainText("This table exists already");
  await expect(dialog.getByRole("note")).toContainText("size has the type number in this file, but string in the table");
  await dialog.getByRole("button", { name: "Keep the text" }).click();
  await expect(dialog.getByRole("note")).toHaveCount(0);
  await dialog.getByRole("button", { name: "Import", exact: true }).click();
  await expect(page.getByText("Imported 1 document into shirts.")).toBeVisible();
  expect(await query(request, 'r.db("test").table("shirts").get(2)("size")')).toBe("42");
});

test("several files are imported in a row, and only those with notes wait", async ({ page, request }) => {
  await open(page, "tables");
  await expect(page.getByRole("heading", { name: "Tables", exact: true })).toBeVisible();
  const contents = { "north.csv": "id,n\n1,2\n", "south.csv": "id,n\n3,4\n", "west.json": '{"_id": {"$oid": "65a1"}}' };
  await page.getByLabel("File to import").setInputFiles(Object.entries(contents).map(([name, text]) => ({ name, mimeType: "", buffer: Buffer.from(text) })));
  await page.getByRole("button", { name: "Import all 3 files" }).click();
  const last = page.getByRole("dialog", { name: "Import west.json" });
  await expect(last.getByLabel("Primary key")).toHaveValue("_id");
  await last.getByRole("button", { name: "Import", exact: true }).click();
  await expect(last).toBeHidden();
  expect(await query(request, '[r.table("north").get(1)("n"), r.table("south").get(3)("n"), r.table("west").get("65a1")]')).toEqual([2, 4, { _id: "65a1" }]);
});

test("the preview shows the values of declared columns as the grid does", async ({ page, request }) => {
  const created = await choose(page, "serials.csv", "id,serial\n1,9007199254740993\n");
  await expect(created.getByRole("gridcell", { name: "9007199254740993", exact: true })).toBeVisible();
  await created.getByRole("button", { name: "Cancel" }).click();

  await query(request, 'r.tableCreate("parcels", {columns: [{name: "serial", type: "bigint"}, {name: "extra", type: "jsonb"}]})');
  await page.reload();
  const added = await choose(page, "parcels.csv", 'id,serial,extra\na,9007199254740993,"{""n"": 12345678901234567890}"\n');
  await expect(added.getByRole("gridcell", { name: "9007199254740993", exact: true })).toBeVisible();
  await expect(added.getByRole("gridcell", { name: /12345678901234567890/ })).not.toContainText("$json");
});
