/** Edits cells, and imports files into the open grid. */
import type { Locator, Page } from "@playwright/test";
import { cell, expect } from "./support";

export const cellEditor = (page: Page): Locator => page.getByRole("dialog", { name: /^Edit / });

/** Opens the editor of the cell that shows a text, and replaces its value without saving it. */
export async function typeInCell(page: Page, shown: string, text: string): Promise<void> {
  await cell(page, shown).click();
  await page.keyboard.press("Enter");
  await cellEditor(page).getByLabel("Value").fill(text);
}

export async function saveCell(page: Page, shown: string, text: string): Promise<void> {
  await typeInCell(page, shown, text);
  await page.keyboard.press("Enter");
  await expect(cellEditor(page)).toBeHidden();
}

/** Chooses a file, and returns the button that imports it. */
export async function chooseFile(page: Page, name: string, content: string | Buffer): Promise<Locator> {
  await page.getByLabel("File to import").setInputFiles({ name, mimeType: "", buffer: Buffer.from(content) });
  const button = page.getByRole("dialog").getByRole("button", { name: "Import", exact: true });
  await expect(button).toBeEnabled();
  return button;
}

export async function importFile(page: Page, name: string, content: string | Buffer): Promise<void> {
  await (await chooseFile(page, name, content)).click();
  await expect(page.getByRole("dialog")).toBeHidden();
}
