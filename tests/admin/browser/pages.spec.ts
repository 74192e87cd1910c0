import { expect, expectAccessible, expectComplaint, expectFits, fillPeople, open, query, test } from "./support";

const PEOPLE = 300;

/** The address of each page, with a text that appears when its data is loaded. */
const PLACES: [string, string | RegExp][] = [
  ["dashboard", "Documents per second"],
  ["explorer", "runs the query"],
  ["tables", "people"],
  ["tables/test?view=diagram", "no declared columns"],
  ["tables/test/people", "Person 1"],
  ["tables/test/people/schema", "fields in"],
  ["tables/test/people/design", "Nothing has changed"],
  ["tables/test/people/indexes", "primary key"],
  ["tables/test/people/views", "No views read this table"],
  ["tables/test/people/rules", "This table has no rules"],
  ["tables/test/people/changes", "Waiting for the first change"],
  ["tables/test/people/api", "/tables/people/documents"],
  ["tables/test/people/settings", "Write hook"],
  ["schema", "Files of this server"],
  ["trees", "No trees yet"],
  ["users", "Always has all permissions"],
  ["auth", "No accounts yet"],
  ["auth/settings", "Signing key"],
  ["plugins", "No plugins yet"],
  ["jobs", "Nothing is running"],
  ["jobs/slow", "Slow queries"],
  ["jobs/replicas", "No replica is connected"],
  ["jobs/connections", "127.0.0.1:"],
  ["backups", "No backups yet"],
  ["logs", /message|Message/],
  ["logs/audit", "Who"],
  ["settings", "Command line"],
  ["manual/guide/admin.md", "Every server includes it"],
  ["manual?search=backup", "The best matches"],
];
const WIDTHS_PX = [360, 768, 1440, 3840];

test.beforeAll(async ({ request }) => {
  await fillPeople(request, PEOPLE);
  await query(request, 'r.db("test").table("people").indexList().contains("city").branch(null, r.db("test").table("people").indexCreate("city"))');
});

const THEMES = (process.env["PHOTONDB_THEMES"] ?? "light,dark").split(",") as ("light" | "dark")[];

for (const colorScheme of THEMES) {
  test.describe(colorScheme, () => {
    test.use({ colorScheme });

    for (const [place, text] of PLACES) {
      test(`${place} is sound`, async ({ page }) => {
        // A build without SQL refuses the statement that looks for it.
        if (place.endsWith("design")) expectComplaint(/400/);
        await open(page, place);
        await expect(page.locator("main").getByText(text).first()).toBeVisible();
        await expectAccessible(page, place);
        if (colorScheme === "dark") return;
        for (const width of WIDTHS_PX) {
          await page.setViewportSize({ width, height: 900 });
          await expectFits(page, `${place} at ${width} px`);
        }
      });
    }
  });
}

test("all pages can be reached in a narrow window", async ({ page }) => {
  await page.setViewportSize({ width: 360, height: 740 });
  await open(page, "dashboard");
  for (const name of ["Explorer", "Tables", "Schema", "Trees", "Users", "Auth", "Plugins", "Jobs", "Backups", "Logs", "Settings", "Manual"]) {
    await page.getByRole("navigation", { name: "Pages" }).getByRole("link", { name }).click();
    await expect(page.getByRole("heading", { level: 1 })).toContainText(name);
  }
  // Phones show no tooltips, so each icon needs a visible label.
  for (const place of ["dashboard", "tables/test/people", "explorer"]) {
    await open(page, place);
    await expect(page.locator("main").getByText(PLACES.find(([other]) => other === place)?.[1] ?? "").first()).toBeVisible();
    const nameless = await page.evaluate(() =>
      [...document.querySelectorAll<HTMLElement>("nav[aria-label=Pages] a, .bar .tool, .bar .labelled")].filter((element) => element.innerText.trim() === "").length,
    );
    expect(nameless, place).toBe(0);
  }
  await expectAccessible(page, "narrow");
});

test("the dashboard shows the load", async ({ page, request }) => {
  await open(page, "dashboard");
  await expect(page.getByText("Healthy")).toBeVisible();
  const writes = page.locator(".tile", { hasText: "Writes / s" }).locator("strong");
  await expect(async () => {
    await query(request, 'r.range(500).forEach(n => r.db("test").table("people").get(n.mod(300)).update({seen: r.now()}))');
    expect(await writes.textContent()).not.toBe("0");
  }).toPass({ timeout: 20_000 });
});

test("pages have keyboard shortcuts", async ({ page }) => {
  await open(page, "dashboard");
  await expect(page.getByText("Healthy")).toBeVisible();
  await page.keyboard.press("g");
  await page.keyboard.press("t");
  await expect(page.getByRole("heading", { name: "Tables" })).toBeVisible();
  await page.keyboard.press("?");
  await expect(page.getByRole("dialog", { name: "Keyboard shortcuts" })).toBeVisible();
  await expectAccessible(page, "shortcuts");
  await page.keyboard.press("Escape");
  await expect(page.getByRole("dialog")).toHaveCount(0);
});

test("the search finds pages, tables and actions", async ({ page }) => {
  await open(page, "explorer");
  await expect(page.getByRole("textbox", { name: "ReQL query" })).toBeFocused();
  await page.keyboard.press("ControlOrMeta+k");
  const dialog = page.getByRole("dialog", { name: "Go to" });
  await expect(dialog.getByRole("option", { name: /Dashboard/ })).toBeVisible();
  await expectAccessible(page, "palette");
  await page.keyboard.type("peop");
  await expect(dialog.getByRole("option").first()).toContainText("test.people");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "people" })).toBeVisible();
  await page.keyboard.press("ControlOrMeta+k");
  await page.keyboard.type("no such thing");
  await expect(dialog.getByText("Nothing matches")).toBeVisible();
  await page.keyboard.press("Escape");
  await expect(dialog).toHaveCount(0);
});

test("the dashboard shows no outdated figures without a server", async ({ page }) => {
  await open(page, "dashboard");
  await expect(page.getByText("No issues.")).toBeVisible();
  expectComplaint(/ERR_FAILED/);
  await page.route(/\/(?:api|_metrics)/, (route) => route.abort());
  await expect(page.getByRole("alert")).toContainText("The server cannot be reached.");
  await expect(page.getByText("No issues.")).toHaveCount(0);
  await expect(page.getByText("Unknown while the server does not answer.")).toBeVisible();
  await expectAccessible(page, "unreachable");
});

test("the theme can be chosen and is remembered", async ({ page }) => {
  await open(page, "settings");
  await page.getByRole("button", { name: "Dark", exact: true }).click();
  await expect(page.locator("html")).toHaveAttribute("data-theme", "dark");
  await page.reload();
  await expect(page.locator("html")).toHaveAttribute("data-theme", "dark");
});

test("the server can be renamed", async ({ page, request }) => {
  await open(page, "settings");
  await page.getByLabel("Name").fill("photon_2");
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByText("Saved.")).toBeVisible();
  expect(await query(request, 'r.db("rethinkdb").table("server_config").nth(0)("name")')).toBe("photon_2");
});

test("a running query can be stopped", async ({ page, request }) => {
  const endless = request.post("/api/query", {
    data: { query: 'r.range(1000000000).map(n => n.mul(2)).reduce((a, b) => a.add(b).mod(7))' },
  });
  await open(page, "jobs");
  const row = page.getByRole("row", { name: /range\(1000000000\)/ });
  await expect(row).toBeVisible();
  await row.getByRole("button", { name: "Stop" }).click();
  expect((await endless).ok()).toBe(false);
  await expect(page.getByText("Nothing is running.")).toBeVisible();
});

test("pages are sent with a content security policy", async ({ request }) => {
  const response = await request.get("/_admin/");
  const policy = response.headers()["content-security-policy"] ?? "";
  expect(policy).toContain("default-src 'self'");
  expect(policy).not.toContain("unsafe");
});
