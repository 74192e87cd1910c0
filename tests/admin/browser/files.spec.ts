/** Columns of files, from their design to a download. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import type { Locator } from "@playwright/test";
import { cellEditor } from "./cells";
import { addColumn, beginTable, columnAt, setColumn } from "./designer";
import { expect, expectComplaint, expectSound, open, press, query, test } from "./support";

const COVER = { name: "cover", type: "file", nullable: false, bytes_max: 1024 * 1024, types: ["image/*"], thumbnails: [32, 128] };

function choose(within: Locator, column: string, files: Record<string, Buffer>): Promise<void> {
  return within.getByLabel(`File for ${column}`).setInputFiles(Object.entries(files).map(([name, buffer]) => ({ name, mimeType: "", buffer })));
}

const widthOf = (within: Locator): Promise<number> => within.locator("img").evaluate((image: HTMLImageElement) => image.naturalWidth);

test("files are declared, uploaded, shown, replaced and downloaded", async ({ page, request }) => {
  expectComplaint(/413|415/);
  const declared = (name: string): Promise<unknown> => query(request, `r.table("posts").config()("columns").filter({name: "${name}"})(0)`);
  const dialog = page.getByRole("dialog");
  const editor = cellEditor(page);
  const cellWith = (text: string): Locator => page.getByRole("gridcell").filter({ hasText: text });
  // More than one piece of an upload.
  const data = randomBytes(900_000);

  await test.step("the designer declares them", async () => {
    await beginTable(page, "posts");
    await setColumn(page, 2, { name: "cover", type: "file", isRequired: true });
    await columnAt(page, 2).getByLabel("Largest size").fill("1 MB");
    await columnAt(page, 2).getByLabel("Media types").fill("image/*");
    await columnAt(page, 2).getByLabel("Thumbnails").fill("32, 128");
    await addColumn(page, { name: "pages", type: "file[]", initial: "empty list" });
    await expectSound(page, "designer");
    await press(page, "Create");
    await expect(dialog).toBeHidden();
    expect(await declared("cover")).toEqual(COVER);
  });
  const picture = await page.screenshot({ clip: { x: 0, y: 0, width: 400, height: 300 } });

  await test.step("a new row gets its required file", async () => {
    await press(page, "New document");
    await choose(dialog, "cover", { "notes.txt": Buffer.from("text") });
    await expect(dialog.getByRole("alert")).toContainText("but not text/plain");
    await choose(dialog, "cover", { "large.png": Buffer.concat([picture, data, data]) });
    await expect(dialog.getByRole("alert")).toContainText("1048576 bytes");

    await choose(dialog, "cover", { "<b>first.png": picture });
    await expect.poll(() => widthOf(dialog)).toBe(400);
    await expectSound(page, "form");
    await press(dialog, "Insert");
    await expect.poll(() => widthOf(cellWith("<b>first.png"))).toBe(32);
  });

  await test.step("a list grows and shrinks", async () => {
    await cellWith("[]").dblclick();
    await choose(editor, "pages", { "a.txt": Buffer.from("a"), "data.bin": data, "b.png": picture });
    await press(editor, "Remove a.txt");
    await expectSound(page, "list");
    await press(editor, "Save");

    await cellWith("2 files").dblclick();
    const download = page.waitForEvent("download");
    await editor.getByRole("link", { name: "Download data.bin" }).click();
    expect((await download).suggestedFilename()).toBe("data.bin");
    expect(readFileSync(await (await download).path()).equals(data)).toBe(true);
  });

  await test.step("an upload holds up saving until it is cancelled", async () => {
    // The second piece never gets an answer.
    await page.route("**/api/files/uploads/*", (route) => (Number(route.request().headers()["upload-offset"]) > 0 ? undefined : route.continue()));
    await choose(editor, "pages", { "never.bin": data });
    await expect(editor.getByRole("progressbar")).toHaveAttribute("value", /^0\.\d/);
    await expect(editor.getByRole("button", { name: "Save" })).toBeDisabled();
    await expectSound(page, "upload");
    await press(editor, "Cancel upload");
    await expect(editor.getByRole("progressbar")).toBeHidden();
    await page.unrouteAll();

    // Closing the browser's chooser leaves the editor open.
    await editor.getByLabel("File for pages").dispatchEvent("cancel");
    await press(editor, "Save");
    expect(await query(request, 'r.table("posts")(0)("pages")("name")')).toEqual(["data.bin", "b.png"]);
  });

  await test.step("a required file is replaced, but not removed", async () => {
    await cellWith("first.png").dblclick();
    await expect.poll(() => widthOf(editor)).toBe(128);
    await expectSound(page, "editor");
    await press(editor, "Remove <b>first.png");
    await press(editor, "Save");
    await expect(editor.getByRole("alert")).toContainText("needs a value");
    await choose(editor, "cover", { "second.png": picture });
    await expect(editor.getByRole("link", { name: "Download second.png" })).toBeVisible();
    await press(editor, "Save");
    await expect.poll(() => widthOf(cellWith("second.png"))).toBe(32);
    await expectSound(page, "grid");
  });

  await test.step("other changes of the design keep the settings", async () => {
    await open(page, "tables/test/posts/design");
    await addColumn(page, { name: "title" });
    await setColumn(page, 2, { isRequired: false });
    await columnAt(page, 3).getByLabel("Largest size").fill("2000001");
    await press(page, "Apply");
    await expect(page.getByText("Changed the design of posts.")).toBeVisible();
    expect(await declared("cover")).toEqual({ ...COVER, nullable: true });
    expect(await declared("pages")).toMatchObject({ type: "file[]", default: [], bytes_max: 2_000_001 });
  });
});
