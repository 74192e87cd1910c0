import type { Locator, Page } from "@playwright/test";
import jsQR from "jsqr";
import { type TOTP, URI } from "otpauth";
import { expect, expectComplaint, expectSound, open, press, query, test } from "./support";

const PASSWORD = "correct horse";

/** Reads a QR code from its pixels on the screen, as a phone does. */
async function scan(picture: Locator): Promise<string> {
  const { data, width, height } = await picture.page().evaluate(async (bytes) => {
    const image = await createImageBitmap(new Blob([new Uint8Array(bytes)]));
    const context = new OffscreenCanvas(image.width, image.height).getContext("2d")!;
    context.drawImage(image, 0, 0);
    return { data: [...context.getImageData(0, 0, image.width, image.height).data], width: image.width, height: image.height };
  }, [...(await picture.screenshot())]);
  return jsQR(new Uint8ClampedArray(data), width, height)!.data;
}

async function enterPassword(page: Page): Promise<void> {
  await page.getByLabel("Password").fill(PASSWORD);
  await press(page, "Log in");
}

async function enterCode(page: Page, code: string): Promise<void> {
  await expect(page.getByLabel("Code").and(page.locator("input"))).toBeFocused();
  await page.keyboard.type(code);
  await page.keyboard.press("Enter");
}

test("an administrator scans a QR code, logs in with the app and with a recovery code, and removes the factor", async ({ page, request }) => {
  expectComplaint(/40[13]/);
  await query(request, `r.db("rethinkdb").table("users").get("admin").update({password: "${PASSWORD}"})`);
  const [dialog, card] = [page.getByRole("dialog"), page.getByRole("region", { name: "Second factor" })];
  await open(page, "settings");
  await enterPassword(page);

  await press(card, "Set up");
  await dialog.getByLabel("Your password").fill(PASSWORD);
  await press(dialog, "Continue");
  await expect(dialog.getByRole("img", { name: "QR code" })).toBeVisible();
  await expectSound(page, "qr-code");
  const app = URI.parse(await scan(dialog.getByRole("img", { name: "QR code" }))) as TOTP;
  expect([app.label, app.secret.base32]).toEqual(["admin", await dialog.locator("code").innerText()]);
  await enterCode(page, app.generate());

  await expect(dialog).toContainText("Your recovery codes");
  await expectSound(page, "recovery-codes");
  const recoveryCodes = (await dialog.locator("code").innerText()).split("\n");
  await press(dialog, "Done");
  await expect(card).toContainText("Recovery codes left: 10");
  await expectSound(page, "settings");

  for (const code of [app.generate({ timestamp: Date.now() + 30_000 }), recoveryCodes[9]!]) {
    await press(page, "Log out");
    await enterPassword(page);
    await enterCode(page, "12345");
    await expect(page.getByRole("alert")).toContainText("The code is wrong");
    await expectSound(page, "login");
    await enterCode(page, code);
    await page.getByRole("link", { name: "Settings" }).click();
  }
  await expect(card).toContainText("Recovery codes left: 9");

  await press(card, "Remove");
  await press(dialog, "Remove factor");
  await expect(card.getByRole("button", { name: "Set up" })).toBeVisible();
  await press(page, "Log out");
  await enterPassword(page);
  await expect(page.getByRole("button", { name: "Log out" })).toBeVisible();
});
