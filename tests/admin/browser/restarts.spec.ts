import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { backupCards, beginRestore, takeBackup } from "./backup-page";
import { serverTest as test } from "./servers";
import { createTable, expect, expectComplaint, expectSound, open, press, query } from "./support";

const ISSUES = 'r.db("rethinkdb").table("current_issues")("type").coerceTo("array")';

test.beforeEach(({ server }) => server.start());

test("a restored table keeps its expired documents until expiry is resumed", async ({ page, request }) => {
  await createTable(request, "visits", "r.range(50).map(id => ({id: id, at: r.now().add(4)}))");
  await query(request, 'r.table("visits").config().update({ttl: {field: "at"}})');
  await takeBackup(page);
  await expect.poll(() => query(request, 'r.table("visits").count()')).toBe(0);

  const restore = await beginRestore(page, "test.visits", "test.kept");
  await expect(page.getByLabel("Pause expiry")).toBeChecked();
  await expectSound(page, "restore");
  await restore.click();
  await expect(page.getByText("50 documents are in test.kept now.")).toBeVisible();
  await expect(page.getByRole("button", { name: "Resume expiry" })).toBeVisible();
  await expectSound(page, "restored");

  // Once this copy is empty, the other one has had the time to expire, too.
  const expiring = await beginRestore(page, "test.visits", "test.gone");
  await page.getByLabel("Pause expiry").uncheck();
  await expiring.click();
  await expect(page.getByRole("link", { name: "Open test.gone" })).toBeVisible();
  await expect.poll(() => query(request, 'r.table("gone").count()')).toBe(0);
  expect(await query(request, 'r.table("kept").count()')).toBe(50);

  await (await beginRestore(page, "test.visits", "test.resumed")).click();
  await press(page, "Resume expiry");
  await press(page, "Resume");
  await expect.poll(() => query(request, 'r.table("resumed").count()')).toBe(0);
  await expect(page.getByRole("button", { name: "Resume expiry" })).toHaveCount(0);
});

test("a restored table has its grants, and a mistyped name raises no issue", async ({ page, request }) => {
  await createTable(request, "orders", "{id: 1}");
  await query(request, 'r.db("rethinkdb").table("users").insert({id: "ann", password: "one"})');
  await query(request, 'r.table("orders").grant("ann", {read: true})');
  await takeBackup(page);
  await query(request, 'r.tableDrop("orders")');
  const issues = await query(request, ISSUES);

  await (await beginRestore(page, "test.ordres")).click();
  await expect(page.getByText(/The restore of a table failed: .*ordres/)).toBeVisible();
  expect(await query(request, ISSUES)).toEqual(issues);

  await (await beginRestore(page, "test.orders")).click();
  await expect(page.getByRole("link", { name: "Open test.orders" })).toBeVisible();
  await open(page, "users");
  await expect(page.getByLabel("read of ann on test.orders")).toHaveValue("allow");
});

test("a table is restored as of both times that its backup shows", async ({ page, request }) => {
  await createTable(request, "notes", "{id: 1}");
  await takeBackup(page);
  // The two times must differ in their seconds.
  await page.waitForTimeout(1_100);
  await query(request, 'r.table("notes").insert({id: 2})');
  await press(page, "Add changes");
  const card = backupCards(page);
  await expect(card).toContainText("2 files");

  const first = await card.getByRole("heading").innerText();
  const last = await card.getByRole("definition").nth(1).innerText();
  for (const [shown, into, outcome] of [[first, "test.first", "1 document is"], [last, "test.last", "2 documents are"]] as const) {
    const restore = await beginRestore(page, "test.notes", into);
    // The input drops seconds that are zero.
    await page.getByLabel(/^As of/).fill(shown.replace(/ UTC.*/, "").replace(" ", "T").replace(/:00$/, ""));
    await restore.click();
    await expect(page.getByText(`${outcome} in ${into} now.`)).toBeVisible();
  }
});

test("a restart keeps what a verification has found", async ({ page, request, server }) => {
  const restart = async (): Promise<void> => {
    await page.goto("about:blank");
    await server.stop();
    await server.start();
    await open(page, "backups");
  };
  await createTable(request, "notes", "r.range(1000).map(id => ({id: id, text: r.uuid()}))");
  await takeBackup(page);
  const mark = (text: string) => backupCards(page).getByText(text, { exact: true });
  await press(page, "Verify");
  await expect(mark("verified")).toBeVisible();
  await restart();
  await expect(mark("verified")).toBeVisible();

  const [set] = (await (await request.get("/api/backups")).json()).sets;
  const file = join(set.directory, set.files[0].name);
  const bytes = readFileSync(file);
  bytes[bytes.length >> 1]! ^= 0xff;
  writeFileSync(file, bytes);
  await press(page, "Verify");
  await expect(mark("damaged")).toBeVisible();
  await restart();
  await expect(mark("damaged")).toBeVisible();
  await open(page, "dashboard");
  await expect(page.getByRole("region", { name: "Issues" })).toContainText("damaged backup");
});

test("the audit log of a single server says that it begins with the last start", async ({ page }) => {
  await open(page, "logs/audit");
  await expect(page.getByText("events from before its last start are missing")).toBeVisible();
});

test("the lists of a frozen server look stale until it answers again", async ({ page, server }) => {
  expectComplaint(/Failed to load resource/);
  await open(page, "users");
  const name = page.getByRole("heading", { name: "admin" });
  const colour = (): Promise<string> => name.evaluate((heading) => getComputedStyle(heading).color);
  const fresh = await colour();
  server.freeze();
  await expect(page.getByRole("alert")).toContainText("The server is not answering. The last update was at", { timeout: 25_000 });
  expect(await colour()).not.toBe(fresh);
  await expectSound(page, "stale");
  server.thaw();
  await expect(page.getByRole("alert")).toHaveCount(0);
  expect(await colour()).toBe(fresh);
});
