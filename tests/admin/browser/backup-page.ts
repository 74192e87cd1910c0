/** Works with the page Backups. */
import type { Locator, Page } from "@playwright/test";
import { expect, open, press } from "./support";

export const backupCards = (page: Page): Locator => page.getByRole("region", { name: /^Backup / });

export async function takeBackup(page: Page): Promise<void> {
  await open(page, "backups");
  await press(page, "Full backup");
  await expect(page.getByText(/The last backup took/)).toBeVisible();
}

/** Opens the form that restores a table from the newest backup, and returns its button. */
export async function beginRestore(page: Page, table: string, into = table): Promise<Locator> {
  await press(page, "Restore a table");
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel(/^Table/).fill(table);
  await dialog.getByLabel(/^Restore as/).fill(into);
  return dialog.getByRole("button", { name: "Restore", exact: true });
}
