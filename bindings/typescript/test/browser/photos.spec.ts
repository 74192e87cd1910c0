import { expect, type Page, test } from "@playwright/test";
import { png } from "../images.js";
import { add, goOffline, inspect, signUp, start, stop, stored } from "./example.js";

test.afterEach(stop);

const photoOf = (page: Page, task: string) => page.getByRole("img", { name: `Photo of ${task}` });
const expectWidth = (page: Page, task: string, width: number) => expect(photoOf(page, task)).toHaveJSProperty("naturalWidth", width);
const loads = (page: Page, url: string) => page.evaluate((src) => Object.assign(new Image(), { src }).decode().then(() => true, () => false), url);

async function choose(page: Page, task: string, name: string, mimeType: string, buffer: Buffer): Promise<void> {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), page.getByRole("button", { name: `Choose a photo for ${task}` }).click()]);
  await chooser.setFiles({ name, mimeType, buffer });
}

test("tasks have photos, also without a network", async ({ browser }) => {
  const ida = await signUp(browser, await start(), "ida@example.com");
  await add(ida, "New list", "Weekend trip");
  for (const text of ["Book the cabin", "Find the lake", "Bring a map"]) await add(ida, "New task", text);

  await test.step("an upload shows its progress, and then a thumbnail that links to the original", async () => {
    let proceed = () => {};
    const held = new Promise<void>((resolve) => (proceed = resolve));
    await ida.route("**/api/files/uploads/*", async (route) => {
      if (route.request().headers()["upload-offset"] !== "0") await held;
      await route.continue();
    });
    await choose(ida, "Book the cabin", "cabin.png", "image/png", png(600, 400));
    await expect(ida.getByRole("progressbar")).toHaveAttribute("value", /^0\.3/);
    proceed();
    await expectWidth(ida, "Book the cabin", 96);
    await ida.unrouteAll();

    const [original] = await Promise.all([ida.waitForEvent("popup"), photoOf(ida, "Book the cabin").click()]);
    await expect(original.getByRole("img")).toHaveJSProperty("naturalWidth", 600);
    await original.close();
  });

  await test.step("the page says why a file is refused", async () => {
    await choose(ida, "Bring a map", "map.txt", "text/plain", Buffer.from("north"));
    await expect(ida.getByRole("alert")).toContainText("text/plain");
    await choose(ida, "Bring a map", "map.png", "image/png", Buffer.alloc(10_000_001));
    await expect(ida.getByRole("alert")).toContainText("10000000 bytes");
    await inspect(ida, "photos");
  });

  await test.step("a photo that is added offline outlasts a reload, and is uploaded later", async () => {
    await goOffline(ida);
    await choose(ida, "Find the lake", "lake.png", "image/png", png(300, 500));
    await expectWidth(ida, "Find the lake", 300);
    await ida.reload();
    await expectWidth(ida, "Find the lake", 300);
    const local = (await photoOf(ida, "Find the lake").getAttribute("src"))!;
    expect([local.split(":")[0], await loads(ida, local)]).toEqual(["blob", true]);

    await ida.context().setOffline(false);
    await expect(photoOf(ida, "Find the lake")).toHaveJSProperty("naturalHeight", 96);
    await expectWidth(ida, "Book the cabin", 96);
    expect(await ida.evaluate((url) => fetch(url).then(() => "kept", () => "revoked"), local)).toBe("revoked");
    expect(await stored(ida, "own")).not.toContain('"content":');
  });

  await test.step("a member sees the photos while the list is shared", async () => {
    await ida.getByLabel("Shared").click();
    const max = await signUp(browser, ida.url(), "max@example.com");
    await max.getByRole("button", { name: "Join the list" }).click();
    await expectWidth(max, "Book the cabin", 96);
    const url = (await photoOf(max, "Book the cabin").getAttribute("src"))!;
    await ida.getByLabel("Shared").click();
    await expect(max.getByRole("heading")).toHaveText("This list is not available");
    await max.reload();
    expect(await loads(max, url)).toBe(false);
  });
});
