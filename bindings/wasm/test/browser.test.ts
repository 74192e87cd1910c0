import { join } from "node:path";

import type { Browser, Page } from "playwright-core";
import { build, createServer } from "vite";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";

import { launch, serve } from "./chromium.js";
import { project } from "./project.js";

const ENTRY = "/node_modules/@photondb/wasm/dist/wasm/lib/browser.js";
let browser: Browser;
let origin: string;

beforeAll(async () => {
  await build({ root: project, base: "./", logLevel: "warn" });
  [browser, origin] = await Promise.all([launch(), serve(project)]);
});
afterAll(() => browser.close());

async function visit(url: string): Promise<Page> {
  const context = await browser.newContext({ viewport: { width: 1000, height: 820 } });
  onTestFinished(() => context.close());
  context.setDefaultTimeout(90_000);
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

async function run(page: Page, query?: string): Promise<string | null> {
  if (query) await page.getByLabel("Query", { exact: true }).fill(query);
  await page.getByRole("button", { name: "Run" }).click();
  await page.getByText("ms. Saved.").waitFor();
  return page.textContent("#result");
}

test("the bundled example runs its samples, and keeps its data across reloads and tabs", async () => {
  const visits = "r.table('planets').get('Mars')('visits')";
  const page = await visit(`${origin}/dist/index.html`);
  const samples = { Filter: "Venus", Index: "Europa", Group: "64071.5", Join: "Triton", Watch: "changefeed", Update: '"replaced": 1' };
  for (const [name, expected] of Object.entries(samples)) {
    await page.getByRole("button", { name }).click();
    expect(await run(page)).toContain(expected);
  }
  await expect.poll(() => page.textContent("#changes")).toContain('"visits": 1');
  const pictures = process.env["PHOTONDB_SCREENSHOTS"];
  if (pictures) await page.screenshot({ path: join(pictures, "wasm.png") });
  await page.reload();
  expect(await run(page, visits)).toBe("1");
  expect(await run(page, "r.error('<b>text</b>')")).toBe("<b>text</b>");

  const second = await page.context().newPage();
  await second.goto(page.url());
  await second.getByText("Waiting for other tabs").waitFor();
  await run(page, "r.table('planets').update({visits: 2})");
  await page.close();
  expect(await run(second, visits)).toBe("2");
  second.on("dialog", (dialog) => dialog.accept());
  await second.getByRole("button", { name: "Reset data" }).click();
  expect(await run(second, visits)).toBe("0");
});

test("Vite's development server needs no configuration", async () => {
  const server = await createServer({ root: project, logLevel: "warn", server: { host: "127.0.0.1", port: 0 } });
  onTestFinished(() => server.close());
  await server.listen();
  expect(await run(await visit(server.resolvedUrls?.local[0] as string))).toContain("Venus");
});

test("missing files are named, and a later attempt succeeds", async () => {
  const page = await visit(origin);
  const attempt = (options = {}) => page.evaluate(`import("${ENTRY}").then(({open}) => open(null, ${JSON.stringify(options)})).then(db => db.run("r.add(1, 2)"), String)`);
  expect(await attempt({ wasmUrl: "/moved.wasm" })).toMatch(/moved.wasm.*HTML page/);
  await page.route("**/*.wasm", (route) => route.fulfill({ status: 503 }), { times: 1 });
  expect(await attempt()).toContain("status 503");
  await page.route("**/browser-worker.js", (route) => route.fulfill({ status: 404 }), { times: 1 });
  expect(await attempt()).toContain("script is missing or blocked");
  expect(await attempt()).toBe(3);
});

test("deep nesting and full memory lose no data", async () => {
  const page = await visit(origin);
  await page.evaluate(`import("${ENTRY}").then(async ({open}) => { self.db = await open(null, {memoryLimitMb: 128}) })`);
  const query = (text: string) => page.evaluate(`db.run(${JSON.stringify(text)}).catch(String)`);
  await query("r.tableCreate('t')");
  await query("r.table('t').insert({id: 1, deep: r.range(490).fold(0, (inner, n) => ({a: inner}))})");
  expect(await query(`r.expr(0)${".add(1)".repeat(200)}`)).toBe(200);
  for (const depth of [600, 1400, 100_000]) {
    for (const deep of [
      `r.expr(0)${".add(r.random())".repeat(depth)}`,
      `r.expr(${"[".repeat(depth)}${"]".repeat(depth)})`,
      `r.json('${"[".repeat(depth)}${"]".repeat(depth)}')`,
      `r.table('t').insert({deep: r.range(${depth}).fold(0, (inner, n) => [inner])})('first_error')`,
    ]) {
      expect(await query(deep), deep.slice(0, 50)).toMatch(/nest/i);
    }
  }
  expect(await query(`r.table('t').insert(r.range(1e6).map(n => ({text: '${"x".repeat(2000)}'})))`)).toContain("Out of memory");
  expect(await query("r.table('t').map(row => row.toJSON().count())")).toEqual([490 * 6 + 17]);
});
