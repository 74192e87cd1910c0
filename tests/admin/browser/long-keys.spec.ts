import { expect, expectFits, open, openRow, query, test } from "./support";

const LONG = "k".repeat(1024);
/** Keys in their order, of which each two differ only at the end. */
const KEYS = [
  ...["/wA=", `${"////".repeat(340)}AAAA`, `${"////".repeat(340)}AAAB`].map((data) => `{"$reql_type$": "BINARY", data: "${data}"}`),
  ...["a", "b"].map((end) => `"${LONG}${end}"`),
];
const VALUES = KEYS.map((_, at) => `value ${at}`);
const STORED = 'r.table("bucket").orderBy({index: "id"})("value").coerceTo("array")';

test.describe.configure({ mode: "serial" });

test.beforeAll(async ({ request }) => {
  await query(request, 'r.tableCreate("bucket", {longKeys: true, durability: "soft"})');
  const documents = KEYS.map((key, at) => `{id: ${key}, value: "${VALUES[at]}"}`);
  expect(await query(request, `r.table("bucket").insert([${documents.join()}])("inserted")`)).toBe(KEYS.length);
});

test("documents with binary and long keys are edited and deleted", async ({ page, request }) => {
  await open(page, "tables/test/bucket");
  const cell = (name: string) => page.getByRole("gridcell", { name, exact: true });
  await expect(cell("<binary, 2 B: ff 00>")).toBeVisible();
  await expect(page.getByRole("gridcell", { name: "<binary, 1023 B: ff ff" })).toHaveCount(2);
  for (const value of VALUES) await expect(cell(value)).toBeInViewport();
  await page.setViewportSize({ width: 360, height: 740 });
  const dialog = page.getByRole("dialog");
  for (const at of [2, 4]) {
    await openRow(page, `value ${at}`);
    await dialog.getByRole("textbox", { name: "value" }).fill(`edited ${at}`);
    await expect(dialog.getByRole("button", { name: "Save" })).toBeInViewport({ ratio: 1 });
    await dialog.getByRole("button", { name: "Save" }).click();
    await expect(cell(`edited ${at}`)).toBeVisible();
    await expect(page.getByRole("button", { name: "Undo" }).last()).toBeInViewport({ ratio: 1 });
    await expectFits(page, "long keys at 360 px");
  }
  await openRow(page, "value 1");
  await dialog.getByRole("button", { name: "Delete" }).click();
  await expect(cell("value 1")).toHaveCount(0);
  expect(await query(request, STORED)).toEqual(["value 0", "edited 2", "value 3", "edited 4"]);
  await page.keyboard.press("ControlOrMeta+z");
  await expect(cell("value 1")).toBeVisible();
});

test("long keys are shown as a setting, which other changes keep", async ({ page, request }) => {
  await open(page, "tables");
  await expect(page.getByRole("row", { name: /bucket/ })).toContainText("long keys");
  await open(page, "tables/test/bucket/settings");
  await expect(page.getByText("up to 1,536 bytes")).toBeVisible();
  const config = () => query(request, 'r.table("bucket").config().pluck("long_keys", "ttl")');
  await page.getByLabel("Documents expire").check();
  await page.getByLabel("Field with a time").fill("expires_at");
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await expect.poll(config).toMatchObject({ long_keys: true, ttl: { field: "expires_at" } });
  await page.getByLabel("Documents expire").uncheck();
  await page.getByRole("button", { name: "Save", exact: true }).click();
  await expect.poll(config).toEqual({ long_keys: true });
});
