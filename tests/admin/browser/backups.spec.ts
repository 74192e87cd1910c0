import { expect, expectAccessible, expectComplaint, expectFits, fillPeople, open, query, test } from "./support";

test.describe.configure({ mode: "serial" });

const PEOPLE = 2000;
/** Path for the downloaded backup, which the Rust test restores. */
const DOWNLOAD = process.env["PHOTONDB_DOWNLOAD"] ?? "";

test("backups can be taken, continued, verified and downloaded", async ({ page, request }) => {
  await fillPeople(request, PEOPLE);
  await open(page, "backups");
  await expect(page.getByText("No backups yet.")).toBeVisible();
  await expect(page.getByRole("button", { name: "Add changes" })).toBeDisabled();
  await page.getByRole("button", { name: "Full backup" }).click();
  const set = page.getByRole("region", { name: /^Backup / });
  await expect(set).toHaveCount(1);
  await expect(page.getByText(/The last backup took .* and added/)).toBeVisible();

  await page.getByRole("button", { name: "Add changes" }).click();
  await expect(page.getByText("The last backup found nothing new.")).toBeVisible();
  await query(request, 'r.db("test").table("people").insert({id: "late", name: "Person who came late"})');
  await page.getByRole("button", { name: "Add changes" }).click();
  await expect(set.getByRole("button", { name: "2 files" })).toBeVisible();
  await set.getByRole("button", { name: "2 files" }).click();
  await expect(set.getByText("increment", { exact: true })).toBeVisible();

  await set.getByRole("button", { name: "Verify" }).click();
  await expect(set.getByText("verified")).toBeVisible();
  await expect(page.getByText(/found no damage/)).toBeVisible();
  await expect(set.getByText(/^photondb restore .* --data-dir restored_data$/)).toBeVisible();
  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await set.getByRole("button", { name: "Copy the command" }).click();
  expect(await page.evaluate(() => navigator.clipboard.readText())).toMatch(/^photondb restore /);
  // Without HTTPS, browsers have no clipboard API.
  await page.evaluate(async () => {
    await navigator.clipboard.writeText("something else");
    Object.defineProperty(Navigator.prototype, "clipboard", { value: undefined, configurable: true });
  });
  await set.getByRole("button", { name: "Copy the command" }).click();
  await expect(page.getByText("Copied.")).toHaveCount(2);
  await page.evaluate(() => delete (Navigator.prototype as { clipboard?: unknown }).clipboard);
  await page.evaluate(() => document.body.append(Object.assign(document.createElement("textarea"), { id: "pasted" })));
  await page.locator("#pasted").focus();
  await page.keyboard.press("ControlOrMeta+v");
  await expect(page.locator("#pasted")).toHaveValue(/^photondb restore /);
  await page.evaluate(() => document.getElementById("pasted")?.remove());
  for (const scheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme: scheme });
    await expectAccessible(page, `backups, ${scheme}`);
  }
  for (const width of [360, 768, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    await expectFits(page, `backups at ${width} px`);
  }

  const fetching = page.waitForEvent("download");
  await set.getByRole("link", { name: "Download" }).click();
  const download = await fetching;
  expect(download.suggestedFilename()).toMatch(/^photondb-.*\.tar$/);
  if (DOWNLOAD) await download.saveAs(DOWNLOAD);

  const metrics = await (await request.get("/_metrics")).text();
  expect(metrics).toMatch(/photondb_backups_total 3/);
  expect(metrics).toMatch(/photondb_backup_last_timestamp_seconds \d/);
});

test("a backup is deleted after a confirmation", async ({ page }) => {
  await open(page, "backups");
  await page.getByRole("button", { name: "Full backup" }).click();
  const sets = page.getByRole("region", { name: /^Backup / });
  await expect(sets).toHaveCount(2);
  await sets.first().getByRole("button", { name: /^Delete backup/ }).click();
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByText(/is deleted for good/)).toBeVisible();
  await expectAccessible(page, "delete a backup");
  await dialog.getByRole("button", { name: "Cancel" }).click();
  await expect(sets).toHaveCount(2);
  await sets.first().getByRole("button", { name: /^Delete backup/ }).click();
  await dialog.getByRole("button", { name: "Delete" }).click();
  await expect(sets).toHaveCount(1);
});

test("only admin sees backups", async ({ request }) => {
  await query(request, 'r.db("rethinkdb").table("users").insert({id: "ann", password: "one"})');
  const headers = { Authorization: `Basic ${btoa("ann:one")}` };
  expectComplaint(/403/);
  for (const path of ["/api/backups", "/api/backups/sets/any/download"]) {
    expect((await request.get(path, { headers })).status()).toBe(403);
  }
  expect((await request.post("/api/backups", { headers, data: {} })).status()).toBe(403);
  expect((await request.delete("/api/backups/sets/any", { headers })).status()).toBe(403);
});

test.describe("in another zone", () => {
  test.use({ timezoneId: "Asia/Kolkata" });

  test("backups name their zone and their server", async ({ page, request }) => {
    const { server } = (await (await request.get("/api/backups")).json()) as { server: string };
    await open(page, "backups");
    await expect(page.getByText(/^\d+ backups?, /)).toContainText(` at ${server}`);
    await page.getByRole("button", { name: "Full backup" }).click();
    await expect(page.getByRole("region", { name: /^Backup / }).getByRole("heading").first()).toHaveText(/:\d\d UTC\+05:30$/);
  });
});
