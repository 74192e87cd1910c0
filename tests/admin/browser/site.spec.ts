import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, expectFits, test } from "./support";

const SITE = process.env["PHOTONDB_SITE"] ?? "";
/** The site must work below any path. */
const ROOT = "/some/folder/";

const read = (name: string): string => readFileSync(join(SITE, name), "utf8");

test.beforeEach(async ({ page }) => {
  await page.route("**/*", async (route) => {
    const { pathname } = new URL(route.request().url());
    const path = join(SITE, pathname.slice(ROOT.length));
    await route.fulfill(pathname.startsWith(ROOT) && existsSync(path) ? { path } : { status: 404 });
  });
});

test("the search leads to a section", async ({ page }) => {
  await page.goto(`${ROOT}guide/start.html`);
  await page.getByRole("button", { name: /search/i }).click();
  await page.getByRole("searchbox").pressSequentially("leaked password");
  const first = page.locator("#mdbook-searchresults a").first();
  await expect(first).toContainText("After a leaked password");

  await page.setViewportSize({ width: 360, height: 740 });
  await first.click();
  await expect(page).toHaveURL(/guide\/access\.html.*#after-a-leaked-password$/);
  await expect(page.getByRole("heading", { name: "After a leaked password" })).toBeInViewport();
  await expectFits(page, "a page at 360 px");
});

test("the contents follow the index, and links to the sources work", async ({ page }) => {
  await page.goto(`${ROOT}index.html`);
  const contents = page.getByRole("navigation", { name: "Table of contents" });
  await expect(contents.getByText("Building: Clients")).toBeVisible();
  await contents.getByRole("link", { name: "Kubernetes", exact: true }).click();
  await page.locator('main a[href$="values.yaml.txt"]').first().click();
  await expect(page.locator("body")).toContainText("image:");
});

test("llms.txt leads to the Markdown that llms-full.txt has", () => {
  const full = read("llms-full.txt");
  const pages = read("llms.txt").match(/(?<=^- \[.*\]\()[^)]+/gm) ?? [];
  expect(pages).toEqual(expect.arrayContaining(["guide/start.md", "guide/tree-rules.md", "reql.md"]));
  for (const name of pages) {
    const title = read(name).match(/^# .*/m)?.[0];
    expect(full.includes(`Source: ${name}\n`) && full.includes(`\n${title}\n`), name).toBe(true);
  }
});
