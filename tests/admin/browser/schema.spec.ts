import { execFileSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import type { Page } from "@playwright/test";
import { expect, expectAccessible, expectComplaint, expectFits, open, press, query, test } from "./support";

async function pick(page: Page, folder: string): Promise<void> {
  const chooser = page.waitForEvent("filechooser");
  await press(page, "Compare with a folder");
  await (await chooser).setFiles(folder);
}

test("the schema is exported, edited and compared", async ({ page, request }, info) => {
  await query(request, 'r.dbCreate("shop")');
  await query(request, 'r.db("shop").tableCreate("orders", {columns: [{name: "total", type: "integer"}]})');
  await query(request, 'r.db("shop").tableCreate("drafts")');
  await query(request, 'r.db("shop").table("orders").insert([{total: 1}, {total: 2}])');
  await open(page, "schema");
  await page.getByText("shop/orders.toml", { exact: true }).click();
  await expect(page.getByText('{ name = "total", type = "integer" }')).toBeVisible();

  const download = page.waitForEvent("download");
  await page.getByRole("link", { name: "Export the files" }).click();
  await (await download).saveAs(info.outputPath("schema.tar"));
  execFileSync("tar", ["xf", "schema.tar"], { cwd: info.outputDir });
  const folder = info.outputPath("schema");
  const differences = page.getByRole("region", { name: "Differences" });
  await pick(page, folder);
  await expect(differences.getByText("no differences")).toBeVisible();

  const orders = `${folder}/shop/orders.toml`;
  const edited = `${readFileSync(orders, "utf8")}[indexes]\ntotal = {} # for reports\n`;
  writeFileSync(orders, `\ufeff${edited.replaceAll("\n", "\r\n")}`, "utf16le");
  rmSync(`${folder}/shop/drafts.toml`);
  await pick(page, folder);
  await expect(differences.getByRole("listitem")).toHaveText([/shop.orders: build index total\s+reads about 2 rows\s+shop\/orders.toml:5/, /shop.drafts: drop the table\s+Destroys/]);
  await expect(differences.getByText("photondb schema apply schema --allow-data-loss")).toBeVisible();
  expect(await query(request, 'r.db("shop").tableList().count()')).toBe(2);
  for (const scheme of ["light", "dark"] as const) {
    await page.emulateMedia({ colorScheme: scheme });
    await expectAccessible(page, `schema, ${scheme}`);
  }
  await page.setViewportSize({ width: 360, height: 740 });
  await expectFits(page, "schema");

  await pick(page, `${folder}/shop`);
  await expect(differences).toContainText("The folder describes the tables of shop.");
  await expect(differences.getByRole("listitem")).toHaveCount(2);

  expectComplaint(/400/);
  writeFileSync(orders, "\ncolums = []\n");
  await pick(page, folder);
  await expect(page.getByRole("alert").filter({ hasText: "shop/orders.toml:2: Unexpected key colums" })).toBeVisible();
  await expect(differences).toBeHidden();
});
