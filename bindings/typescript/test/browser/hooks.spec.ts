import { createClient } from "@photondb/sdk";
import { expect, type Page, test } from "@playwright/test";
import { randomBytes, randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import { renderToString } from "react-dom/server";
import { build, preview, type PreviewServer } from "vite";
import { startProvider } from "../provider.js";
import { IS_LONG, Server } from "../servers.js";
import { pageOf } from "./hooks/page.js";

const server = new Server();
let site: PreviewServer;
let provider: Awaited<ReturnType<typeof startProvider>>;
let url: string;

test.beforeAll(async () => {
  await server.start();
  for (const name of ["notes", "saved"]) await server.run(`r.tableCreate('${name}')`, `r.table('${name}').config().update({rules: {owner: 'author'}})`);
  const html = renderToString(pageOf(createClient({ urls: server.url })));
  expect([html.includes("loading undefined, loading undefined"), await server.feeds()]).toEqual([true, 0]);
  const options = { root: fileURLToPath(new URL("hooks", import.meta.url)), configFile: false, logLevel: "warn" } as const;
  // Only React's development build runs effects twice, and reports differences from the server's HTML.
  const define = { "process.env.NODE_ENV": '"development"', "import.meta.env.VITE_PHOTONDB_URL": JSON.stringify(server.url) };
  const plugins = [{ name: "server-rendering", transformIndexHtml: (page: string) => page.replace("<!--page-->", html) }];
  const publicDir = fileURLToPath(new URL("../../example/public", import.meta.url));
  await build({ ...options, define, plugins, publicDir, build: { minify: false, chunkSizeWarningLimit: 2000 } });
  site = await preview({ ...options, preview: { host: "127.0.0.1", port: 0 } });
  url = site.resolvedUrls!.local[0]!;
  provider = await startProvider(server, url);
  await server.request("PATCH", "auth/settings", { signup: true });
});

test.afterAll(async () => {
  provider?.stop();
  await Promise.all([site?.close(), server.remove()]);
});

const expectResults = (page: Page, text: string) => expect(page.getByRole("listitem")).toHaveText([text, text]);
const expectRows = (page: Page, text: string) => expect(page.getByRole("paragraph")).toHaveText(text);

/** Returns all results that the option `offline` has stored. */
function cached(page: Page): Promise<string> {
  return page.evaluate(async () => {
    const result = <T>(request: IDBRequest<T>) => new Promise<T>((resolve) => (request.onsuccess = () => resolve(request.result)));
    const database = await result(indexedDB.open((await indexedDB.databases())[0]!.name!));
    return JSON.stringify(await result(database.transaction("results").objectStore("results").getAll()));
  });
}

async function signUp(page: Page): Promise<void> {
  await server.run("r.table('saved').delete()");
  await page.goto(url);
  await page.evaluate(`r.auth.signUp("${randomUUID()}@example.com", "a long password")`);
  await expectRows(page, "live:");
}

const openReplica = (page: Page) => page.evaluate(`void (globalThis.local = createReplica(r, { follow: [r.table("saved")], writable: true }))`);
const catchUp = (page: Page) => page.evaluate("local.sync.wait({ timeoutMs: 120_000 })");
const failureOf = (page: Page, code: string) => page.evaluate(`${code}.then(() => "none", (error) => error instanceof PhotonError && error.kind)`);

test("a list loads more, and its reader is present until the page is closed", async ({ page }) => {
  await server.request("PATCH", "auth/settings", { guests: true });
  await server.run("r.tableCreate('feed')", "r.table('feed').insert([{id: 1}, {id: 2}, {id: 3}])", "r.table('feed').config().update({rules: {read: true}})");
  await server.run("r.tableCreate('readers')", "r.table('readers').indexCreate('_connection')", "r.table('readers').config().update({rules: {owner: 'who'}})");
  const readers = () => server.run("r.table('readers')('rows').coerceTo('array')");
  await page.goto(url);
  await page.evaluate("r.auth.logInAsGuest()");
  await expect(page.getByRole("article")).toHaveText("present: 1,2 and more");
  await expect.poll(readers).toEqual([2]);

  await page.getByRole("article").click();
  await expect(page.getByRole("article")).toHaveText("present: 1,2,3");
  await expect.poll(readers).toEqual([3]);
  await page.close();
  await expect.poll(readers).toEqual([]);
});

test("a file's URL is never that of another file or user, and arrives after an outage", async ({ page, context }) => {
  await server.request("PATCH", "auth/settings", { guests: true });
  await server.run("r.tableCreate('photos', {columns: [{name: 'photo', type: 'file'}]})");
  await signUp(page);
  const shown = () => page.evaluate<{ uid?: string; id?: string; url?: string }[]>("shown");
  const urls = async () => new Set((await shown()).flatMap(({ url }) => url ?? [])).size;
  await page.evaluate(`setFile({ id: "${randomUUID()}" })`);
  await expect.poll(urls).toBe(1);

  await context.setOffline(true);
  await Promise.all([page.waitForEvent("requestfailed"), page.evaluate(`setFile({ id: "${randomUUID()}" })`)]);
  await context.setOffline(false);
  await expect.poll(urls).toBe(2);
  await page.evaluate("r.auth.logInAsGuest()");
  await expect.poll(urls).toBe(3);
  await page.evaluate("r.auth.logOut()");
  await expect.poll(async () => (await shown()).at(-1)).toEqual({ id: expect.any(String) });
  expect(new Set((await shown()).filter(({ url }) => url).map((render) => JSON.stringify(render))).size).toBe(3);
});

test("hooks hydrate, share their queries in StrictMode, and follow the user", async ({ page, context }) => {
  const [errors, queries]: [string[], string[]] = [[], []];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
  page.on("websocket", (socket) => socket.on("framesent", ({ payload }) => payload.includes('"type":"query"') && queries.push(String(payload))));
  await page.goto(url);
  await expectResults(page, "failed undefined, failed undefined");

  await page.getByRole("button", { name: "Log in" }).click();
  await expect(page.getByRole("heading")).toHaveText("mock:ida");
  await expectResults(page, "live 0, done 0");
  expect(page.url()).toBe(url);
  queries.length = 0;
  await page.reload();
  await expectResults(page, "live 0, done 0");
  expect(queries).toHaveLength(2);

  await page.getByRole("button", { name: "Write" }).click();
  await expectResults(page, "live 1, done 0");
  await page.getByRole("listitem").first().click();
  await expectResults(page, "live 1, done 1");
  await page.getByRole("button", { name: "Write" }).click();
  await expect(page.getByRole("status")).toHaveText('WriteFailed {"id":"one","n":1}');
  expect(errors).toEqual([]);

  await test.step("one tab refreshes the tokens for both", async () => {
    const tab = await context.newPage();
    await tab.goto(url);
    await expectResults(tab, "live 1, done 1");
    const held: (() => Promise<void>)[] = [];
    await context.route("**/auth/token", (route) => void held.push(() => route.continue()));
    await page.evaluate(() => {
      const name = localStorage.key(0)!;
      localStorage.setItem(name, JSON.stringify({ ...JSON.parse(localStorage[name]), access_token: "old", receivedAt: 1 }));
      dispatchEvent(new Event("storage"));
    });
    await expect.poll(async () => [held.length, (await page.evaluate(() => navigator.locks.query())).pending?.length]).toEqual([1, 1]);
    await context.unroute("**/auth/token");
    await held[0]!().catch(() => {});
    const token = (of: Page) => of.evaluate<string>("r.auth.accessToken()");
    await expect.poll(async () => new Set([await token(page), await token(tab), "old"]).size).toBe(2);
    await tab.close();
  });

  await test.step("a refused read is removed from the cache", async () => {
    await expectResults(page, "live 1, done 1");
    await server.run("r.table('notes').config().update({rules: r.literal()})");
    await expectResults(page, "failed undefined, done 1");
    await expect.poll(() => cached(page)).toBe("[]");
  });

  await page.getByRole("button", { name: "Log out" }).click();
  await expectResults(page, "failed undefined, failed undefined");
});

test("the option `offline` keeps results until a logout, and queues no writes", async ({ page, context }) => {
  await signUp(page);
  await page.evaluate(() => navigator.serviceWorker.register("/service-worker.js").then(() => navigator.serviceWorker.ready));
  await page.evaluate(`r.table("saved").insert([{ id: "kept" }, { id: "lost" }]).run()`);
  await expect.poll(() => cached(page)).toContain("lost");
  await server.run("r.table('saved').get('lost').update({author: 'another'})");
  await expectRows(page, "live: kept");
  await expect.poll(() => cached(page)).not.toContain("lost");

  await context.setOffline(true);
  await expectRows(page, "stale: kept");
  await page.reload();
  await expectRows(page, "stale: kept");
  expect(await failureOf(page, `r.table("saved").insert({ id: "unsent" }).run()`)).toBe("Unreachable");
  await expectRows(page, "stale: kept");
  await context.setOffline(false);
  await expectRows(page, "live: kept");

  const tab = await context.newPage();
  await tab.goto(url);
  await expectRows(tab, "live: kept");
  await tab.getByRole("button", { name: "Log out" }).click();
  await expect(page.getByRole("heading")).toHaveText("null");
  await expect.poll(() => cached(page)).toBe("[]");
});

test("a replica reports a full storage, and recovers", async ({ page, context }) => {
  const devtools = await context.newCDPSession(page);
  const { origin } = new URL(url);
  // Chromium remembers the free space, so the quota has to precede the first write.
  await devtools.send("Storage.overrideQuotaForOrigin", { origin, quotaSize: 400_000 });
  await signUp(page);
  await openReplica(page);
  await catchUp(page);
  const large = `{ id: "large", text: "${randomBytes(600_000).toString("base64")}" }`;
  expect(await failureOf(page, `local.table("saved").insert(${large}).run()`)).toBe("StorageFailed");
  expect(await page.evaluate(`local.table("saved").count().run()`)).toBe(0);
  await page.evaluate(`local.table("saved").insert({ id: "small" }).run()`);
  await catchUp(page);
  await expectRows(page, "live: small");

  await test.step("a row of the server arrives when there is room", async () => {
    await page.evaluate(`r.table("saved").insert(${large}).run()`);
    await expect.poll(() => page.evaluate("local.sync.current.error ?? ''")).toContain("QuotaExceededError");
    await devtools.send("Storage.overrideQuotaForOrigin", { origin });
    await catchUp(page);
    expect(await page.evaluate(`local.table("saved").count().run()`)).toBe(2);
  });

  await test.step("rows that the browser has deleted are loaded again", async () => {
    await devtools.send("Storage.clearDataForOrigin", { origin, storageTypes: "indexeddb" });
    await server.run("r.table('saved').get('large').delete()");
    await expect.poll(() => page.evaluate(`local.table("saved").count().live().state`)).toEqual({ status: "live", data: 1 });
  });

  await test.step("the first write after such a deletion succeeds", async () => {
    await devtools.send("Storage.clearDataForOrigin", { origin, storageTypes: "indexeddb" });
    await page.evaluate(`local.table("saved").insert({ id: "next" }).run()`);
    await catchUp(page);
    expect(await page.evaluate(`local.table("saved").count().run()`)).toBe(2);
  });

  await test.step("so does a write whose connection has ended before the page learns of it", async () => {
    const written = await page.evaluate(`{
      const { transaction } = IDBDatabase.prototype;
      IDBDatabase.prototype.transaction = function (...options) {
        IDBDatabase.prototype.transaction = transaction;
        const doomed = this.transaction(...options);
        queueMicrotask(() => doomed.abort());
        return doomed;
      };
      local.table("saved").get("next").update({ n: 1 }).run();
    }`);
    expect(written).toMatchObject({ replaced: 1 });
    await catchUp(page);
  });

  await test.step("rows can be read after a reload, although nothing can be stored", async () => {
    await page.reload();
    await page.evaluate(`void (IDBObjectStore.prototype.put = () => { throw new DOMException("Full", "QuotaExceededError"); })`);
    await openReplica(page);
    expect(await page.evaluate(`local.table("saved").count().run()`)).toBe(2);
    expect(await page.evaluate("local.sync.status()")).toMatchObject({ state: "offline", error: expect.stringContaining("QuotaExceededError") });
  });
});

test("without IndexedDB a replica fails, and the option `offline` does not", async ({ page }) => {
  await page.addInitScript(`indexedDB.open = () => { throw new DOMException("Blocked", "SecurityError"); }`);
  await signUp(page);
  await openReplica(page);
  for (const code of [`local.table("saved").run()`, `local.table("saved").insert({}).run()`, "local.sync.wait()"]) {
    expect(await failureOf(page, code), code).toBe("StorageFailed");
  }
  expect(await page.evaluate(`local.table("saved").live().state.error.kind`)).toBe("StorageFailed");
});

test("tabs share the connection of a replica, and take it over", async ({ page, context }) => {
  await signUp(page);
  await openReplica(page);
  await catchUp(page);
  const tab = await context.newPage();
  let sockets = 0;
  tab.on("websocket", (socket) => socket.url().includes("/api/sync") && sockets++);
  await tab.goto(url);
  await openReplica(tab);
  await tab.evaluate(`local.table("saved").insert({ id: "counted", n: 0 }).run()`);
  await catchUp(tab);
  expect(sockets).toBe(0);
  const count = `Promise.all(Array.from({ length: 60 }, () => local.table("saved").update((row) => ({ n: row("n").add(1) })).run()))`;
  await Promise.all([page.evaluate(count).then(() => page.close()), tab.evaluate(count)]);
  await catchUp(tab);
  expect([sockets, await server.run("r.table('saved')('n')")]).toEqual([1, [120]]);

  await test.step("a frozen tab gives the connection up until it resumes", async () => {
    await tab.evaluate(() => document.dispatchEvent(new Event("freeze")));
    await expect.poll(() => server.run("r.db('rethinkdb').table('sync_clients').count()")).toBe(0);
    await tab.evaluate(() => document.dispatchEvent(new Event("resume")));
    await catchUp(tab);
    expect(sockets).toBe(2);
  });
});

test("a tab takes the connection from a suspended one, which can get it back", async ({ page, context }) => {
  test.skip(!IS_LONG, "long run");
  await signUp(page);
  await openReplica(page);
  await catchUp(page);
  const tab = await context.newPage();
  await tab.goto(url);
  await openReplica(tab);
  await catchUp(tab);

  const devtools = await context.newCDPSession(page);
  await devtools.send("Debugger.enable");
  await devtools.send("Debugger.pause");
  await tab.evaluate(`local.table("saved").insert({ id: "awake" }).run()`);
  await catchUp(tab);
  expect(await server.run("r.table('saved')('id')")).toEqual(["awake"]);

  await devtools.send("Debugger.disable");
  await catchUp(page);
  await expect.poll(() => server.run("r.db('rethinkdb').table('sync_clients').count()")).toBe(1);
  await tab.close();
  await page.evaluate(`local.table("saved").delete().run()`);
  await catchUp(page);
  expect(await server.run("r.table('saved').count()")).toBe(0);
});
