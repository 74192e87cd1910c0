import { readFileSync } from "node:fs";
import { expect, expectComplaint, open, test } from "./support";

test("each page leads to its part of the manual", async ({ page }) => {
  const link = page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name: "Manual" });
  await open(page, "auth/keys");
  await expect(page.getByRole("heading", { name: "Auth", level: 1 })).toBeVisible();
  await link.click();
  const heading = page.getByRole("heading", { name: "API keys", exact: true });
  await expect(heading).toBeFocused();
  await expect(heading).toBeInViewport();

  await page.goBack();
  await expect(page.getByRole("heading", { name: "Auth", level: 1 })).toBeVisible();
  await page.keyboard.press("g");
  await page.keyboard.press("m");
  await expect(heading).toBeFocused();
});

test("all these parts exist", async ({ page }) => {
  const parts = new Set(readFileSync(process.env["PHOTONDB_PARTS"] ?? "", "utf8").match(/(?<=")[^"]+\.md[^"]*(?=")/g));
  expect(parts.size).toBeGreaterThan(20);
  for (const part of [...parts].sort()) {
    const [name, anchor] = part.split("#");
    const response = await page.request.get(`/api/manual/pages/${name}`);
    expect(response.status(), part).toBe(200);
    if (anchor === undefined) continue;
    await open(page, `manual/${name}?at=${anchor}`);
    await expect(page.locator(`#manual-${anchor}`), part).toBeFocused();
  }
});

test("the search leads to a section, and links to other pages", async ({ page }) => {
  await open(page, "manual");
  const search = page.getByRole("searchbox", { name: "Search the manual" });
  await search.fill("leaked passwords");
  await search.press("Enter");
  await page.getByRole("list", { name: "Matches" }).getByRole("link", { name: /After a leaked password/ }).click();
  await expect(page.getByRole("heading", { name: "After a leaked password" })).toBeInViewport();

  await page.goBack();
  await expect(search).toHaveValue("leaked passwords");
  await search.fill("qqqzzz");
  await search.press("Enter");
  await expect(page.getByText("The manual has none of these words.")).toBeVisible();

  await page.getByRole("link", { name: "Contents" }).click();
  await page.getByRole("article").getByRole("link", { name: "Admin interface", exact: true }).click();
  await expect(page.getByRole("heading", { name: "The admin interface" })).toBeInViewport();
});

test("the words of a question do not decide what is found", async ({ page }) => {
  await open(page, "manual?search=how do I make a backup");
  await expect(page.getByRole("list", { name: "Matches" }).getByRole("link").first()).toContainText(/back(?:ing )?up/i);
});

test("a missing page is reported", async ({ page }) => {
  expectComplaint(/404/);
  await open(page, "manual/guide/nothing.md");
  await expect(page.getByRole("alert")).toHaveText("The manual has no such page.");
});
