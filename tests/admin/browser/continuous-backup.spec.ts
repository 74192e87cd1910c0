import { rmSync } from "node:fs";
import { expect, expectAccessible, expectFits, open, test } from "./support";

/** The path of `--backup-to`, at which the Rust test has put a file. */
const DESTINATION = process.env["PHOTONDB_DESTINATION"] ?? "";

test("the page shows a continuous backup that fails, and then catches up", async ({ page }) => {
  await open(page, "backups");
  const card = page.getByRole("region", { name: "Continuous backup" });
  await expect(card.getByText("failing", { exact: true })).toBeVisible();
  await expect(card.getByText(/The last attempt failed: cannot list/)).toBeVisible();
  await expect(card).toContainText(/Last proven restore\s*none yet/);
  await expectAccessible(page, "a failing continuous backup");
  await page.setViewportSize({ width: 360, height: 900 });
  await expectFits(page, "a failing continuous backup at 360 px");

  rmSync(DESTINATION);
  await expect(card.getByText("up to date", { exact: true })).toBeVisible({ timeout: 120_000 });
  await expect(card.getByText("none yet")).toBeHidden({ timeout: 120_000 });
  await expect(card.getByText("below 1 s")).toBeVisible();
  await expect(card.getByText(`photondb restore ${DESTINATION} --data-dir restored_data`)).toBeVisible();
});
