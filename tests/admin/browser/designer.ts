/** Fills in the form for columns and keys. */
import type { Locator, Page } from "@playwright/test";
import { expect, expectComplaint, open, press } from "./support";

export interface ColumnInputs {
  name?: string;
  type?: string;
  size?: string;
  /** The label of a kind of default. */
  initial?: string;
  value?: string;
  isRequired?: boolean;
  isKey?: boolean;
}

export const statement = (page: Page): Locator => page.getByRole("group", { name: "Statement" }).first();

/** Makes the server answer as a build without SQL does. */
export async function removeSql(page: Page): Promise<void> {
  const message = "This server was built without SQL. Build it with `cargo build --release -p photondb --features sql`.";
  const error = { kind: "SqlError", code: "SQL_EXECUTION_ERROR", sqlstate: "0A000", message };
  await page.route("**/v1/api/sql", (route) => route.fulfill({ status: 400, json: { status: "error", results: [], took: 0, error } }));
}

/** Opens the form for a new table, with the column `id` and an empty one. */
export async function beginTable(page: Page, name: string): Promise<void> {
  // A build without SQL refuses the statement that looks for it.
  expectComplaint(/400/);
  await open(page, "tables");
  await press(page, "Table");
  await page.getByLabel("Name", { exact: true }).fill(name);
  await press(page, "Add columns");
  await expect(page.getByLabel("Column name").last()).toBeFocused();
}

export const columnAt = (page: Page, position: number): Locator => page.getByRole("group", { name: `Column ${position}`, exact: true });

export async function setColumn(page: Page, position: number, { name, type, size, initial, value, isRequired, isKey }: ColumnInputs): Promise<void> {
  const input = (label: string): Locator => columnAt(page, position).getByLabel(label, { exact: true });
  if (name !== undefined) await input("Column name").fill(name);
  if (type) await input("Type").selectOption(type);
  if (size) await input("Size").fill(size);
  if (initial || value !== undefined) await input("Default").selectOption({ label: initial ?? "a value" });
  if (value !== undefined) await input("Default value").fill(value);
  if (isKey !== undefined) await columnAt(page, position).getByLabel("Primary key").setChecked(isKey);
  if (isRequired !== undefined) await input("NOT NULL").setChecked(isRequired);
}

export async function addColumn(page: Page, inputs: ColumnInputs): Promise<void> {
  await press(page, "Add column");
  await setColumn(page, await page.getByLabel("Column name").count(), inputs);
}

export async function addUniqueKey(page: Page, ...columns: string[]): Promise<void> {
  await press(page, "Add unique key");
  for (const label of columns) await page.getByLabel("Add a column to the key").last().selectOption({ label });
}

/** Without `columns`, the form must guess them. */
export async function addForeignKey(page: Page, table: string, onDelete: string, ...columns: string[]): Promise<void> {
  await press(page, "Add foreign key");
  const key = page.getByRole("group", { name: /^Foreign key/ }).last();
  await key.getByRole("combobox", { name: /^Table/ }).selectOption({ label: table });
  for (const [at, label] of columns.entries()) await key.getByLabel("Column that refers to").nth(at).selectOption({ label });
  await key.getByLabel("On delete").selectOption({ label: onDelete });
}
