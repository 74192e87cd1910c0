import { createTable, expect, expectAccessible, expectComplaint, expectFits, open, query, test } from "./support";

const MANIFEST = {
  name: "math",
  version: "1.0.0",
  abi: 1,
  functions: { divide: { parameters: ["number", "number"], result: "number", examples: [{ arguments: [6, 4], result: 1.5 }] } },
};
const CODE = "function divide(a, b) { if (b === 0) throw new Error('no divisor'); return a / b; }";

const file = (name: string, text: string) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) });

test("a plugin is installed, tried, used and removed", async ({ page, request }) => {
  const dialog = page.getByRole("dialog");
  await open(page, "plugins");
  await page.getByRole("button", { name: "Plugin", exact: true }).click();
  await dialog.getByLabel("Manifest").setInputFiles(file("plugin.json", JSON.stringify(MANIFEST)));
  await dialog.getByLabel("Code").setInputFiles(file("plugin.wasm", "\0asm\x01\0\0\0"));
  await dialog.getByRole("button", { name: "Install" }).click();
  await expect(dialog.getByRole("alert")).toContainText("must export its memory");
  await dialog.getByLabel("Code").setInputFiles(file("plugin.js", CODE));
  await dialog.getByRole("button", { name: "Install" }).click();

  const card = page.getByRole("region", { name: "Plugin math@1.0.0" });
  await card.getByRole("button", { name: "Try divide" }).click();
  await dialog.getByRole("button", { name: "Call" }).click();
  await expect(dialog.getByLabel("Result")).toHaveText("1.5");
  await expectAccessible(page, "a result");
  expectComplaint(/400/);
  await dialog.getByLabel("Argument 2").fill("0");
  await page.keyboard.press("Enter");
  await expect(dialog.getByRole("alert")).toContainText("no divisor");
  await dialog.getByRole("button", { name: "Done" }).click();
  await expect(card).toContainText(/Calls\s*2\s*Errors\s*1/);

  await createTable(request, "numbers", "[{id: 1}]");
  await query(request, "r.table('numbers').indexCreate('half', row => r.do(row('id'), 2, r.js('plugin:math.divide')))");
  await page.setViewportSize({ width: 360, height: 740 });
  await page.reload();
  await expect(card.getByRole("link", { name: "index half of test.numbers" })).toBeVisible();
  await expect(card.getByRole("button", { name: "Remove" })).toBeHidden();
  await expectAccessible(page, "a plugin");
  await expectFits(page, "a plugin");

  await query(request, "r.tableDrop('numbers')");
  await page.reload();
  await card.getByRole("button", { name: "Remove" }).click();
  await dialog.getByRole("button", { name: "Remove" }).click();
  await expect(page.getByText("No plugins yet")).toBeVisible();
});
