import type { Page } from "@playwright/test";
import { expect, expectAccessible, expectFits, open, query, test } from "./support";

async function write(page: Page, text: string): Promise<void> {
  await page.getByRole("textbox", { name: "GraphQL query" }).press("ControlOrMeta+a");
  await page.keyboard.press("Backspace");
  await page.keyboard.insertText(text);
}

async function run(page: Page, text: string): Promise<void> {
  await write(page, text);
  await page.keyboard.press("ControlOrMeta+Enter");
}

test("the explorer completes and runs GraphQL", async ({ page, request }) => {
  await query(request, 'r.tableCreate("films")');
  await query(request, 'r.table("films").insert({id: 1, title: "Alien", year: 1979})');
  await query(request, 'r.table("films").config().update({graphql: {}})');
  await open(page, "explorer");
  await page.getByRole("group", { name: "Language" }).getByRole("button", { name: "GraphQL" }).click();
  const result = page.getByRole("textbox", { name: "Result as JSON" });

  await page.getByRole("textbox", { name: "Variables" }).fill('{"key": 1}');
  await run(page, "query ($key: Float!) { filmsByKey(key: $key) { title } }");
  await expect(result).toContainText('"title": "Alien"');
  await expectAccessible(page, "a result of GraphQL");

  await write(page, "query { films(where: {year: {gt: 1970}}) { nodes { ");
  await page.keyboard.type("ti");
  await expect(page.getByRole("listbox").getByRole("option")).toHaveText(["titleString"]);

  await run(page, '{ filmsCount(where: {title: {eq: "é"}}) flims }');
  await expect(page.getByRole("alert").locator("mark")).toHaveText("flims");

  await run(page, "subscription { films { nodes { title } } }");
  await expect(result).toContainText("Alien");
  await query(request, 'r.table("films").insert({id: 2, title: "Brazil"})');
  await expect(result).toContainText("Brazil");
  for (const width of [360, 600, 768, 1024]) {
    await page.setViewportSize({ width, height: 700 });
    await expectFits(page, `GraphQL at ${width} pixels`);
  }

  await run(page, "mutation { deleteFilms(where: {}) { count } }");
  await page.getByRole("button", { name: "Run and delete" }).click();
  await expect(result).toContainText('"count": 2');
});
