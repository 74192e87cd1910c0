import type { APIRequestContext } from "@playwright/test";
import { beginRestore } from "./backup-page";
import { dialogButton, tryMishaps } from "./mishaps";
import { createTable, expect, open, press, query, test, type } from "./support";

const system = (table: string): string => `r.db("rethinkdb").table("${table}")`;

/** Waits until no task runs, and returns the names of the backups. */
async function finishedBackups(request: APIRequestContext): Promise<string[]> {
  const read = async (): Promise<{ running: unknown; sets: { name: string }[] }> => (await request.get("/api/backups")).json();
  await expect.poll(async () => (await read()).running).toBeNull();
  return (await read()).sets.map(({ name }) => name);
}

test("the name of the server", async ({ page, request }) => {
  await tryMishaps(page, {
    prefix: "server",
    fill: async (name) => {
      await open(page, "settings");
      await page.getByRole("textbox", { name: "Name" }).fill(name);
      return page.getByRole("button", { name: "Save" });
    },
    count: (name) => query(request, `${system("server_config")}("name").count("${name}")`),
    rival: {
      act: () => query(request, `${system("server_config")}.update({tags: ["default", "theirs"]})`),
      expectKept: async () => expect(await query(request, `${system("server_config")}.nth(0)("tags")`)).toContain("theirs"),
    },
  });
});

test("a full backup", async ({ page, request }) => {
  let before: string[] = [];
  await tryMishaps(page, {
    prefix: "backup",
    isRepeatable: true,
    prepare: async () => (before = await finishedBackups(request)),
    fill: async () => {
      await open(page, "backups");
      return page.getByRole("button", { name: "Full backup" });
    },
    count: async () => (await finishedBackups(request)).filter((name) => !before.includes(name)).length,
    rival: { act: () => request.delete(`/api/backups/sets/${before[0]}`) },
  });
});

test("restoring a table", async ({ page, request }) => {
  await createTable(request, "orders", "{id: 1}");
  await request.post("/api/backups", { data: { mode: "full" } });
  await tryMishaps(page, {
    prefix: "restored",
    prepare: () => finishedBackups(request),
    fill: async (name) => {
      await open(page, "backups");
      return beginRestore(page, "test.orders", `test.${name}`);
    },
    count: (name) => query(request, `r.tableList().count(table => table.match("^${name}").ne(null))`),
    rival: {
      act: (name) => createTable(request, name, '{id: "theirs"}'),
      refusal: /exists/,
      expectKept: async (name) => expect(await query(request, `r.table("${name}")("id").coerceTo("array")`)).toEqual(["theirs"]),
    },
  });
});

test("a plugin", async ({ page, request }) => {
  const manifest = (name: string): string => JSON.stringify({ name, version: "1.0.0", abi: 1, functions: { one: { parameters: [], result: "number" } } });
  const code = (result: number): string => `function one() { return ${result}; }`;
  const file = (name: string, text: string) => ({ name, mimeType: "text/plain", buffer: Buffer.from(text) });
  await tryMishaps(page, {
    prefix: "plugin",
    fill: async (name) => {
      await open(page, "plugins");
      await press(page, "Plugin");
      await page.getByLabel("Manifest").setInputFiles(file("plugin.json", manifest(name)));
      await page.getByLabel("Code").setInputFiles(file("plugin.js", code(1)));
      return dialogButton(page, "Install");
    },
    count: (name) => query(request, `${system("plugins")}("name").count("${name}")`),
    rival: { act: (name) => query(request, `${system("plugins")}.insert(r.expr(${manifest(name)}).merge({code: "${code(2)}"}))`), refusal: /already/ },
  });
});

test("the rules of a tree", async ({ page, request }) => {
  const rules = (name: string): string => `{"rules": {"${name}": {}}}`;
  const store = (name: string): Promise<unknown> => request.put("/api/trees/default/rules", { data: { text: rules(name) } });
  const count = async (name: string): Promise<number> => Number((await (await request.get("/api/trees/default/rules")).json()).text === rules(name));
  await store("first");
  await tryMishaps(page, {
    prefix: "node",
    isWrite: (sent) => sent.method() === "PUT" && !sent.postDataJSON().dry_run,
    fill: async (name) => {
      await open(page, "trees/default/rules");
      await type(page, "Rules as JSON", rules(name));
      return page.getByRole("button", { name: "Save" });
    },
    count,
    rival: { act: () => store("theirs"), refusal: /Someone else/, expectKept: async () => expect(await count("theirs")).toBe(1) },
  });
});

test("rolling a transaction back", async ({ page, request }) => {
  const transactions = `${system("jobs")}.filter({type: "transaction"})`;
  await tryMishaps(page, {
    prefix: "transaction",
    prepare: () => query(request, `${system("transactions")}.insert({})`),
    fill: async () => {
      await open(page, "jobs");
      return page.getByRole("button", { name: "Roll back" });
    },
    count: () => query(request, `r.expr(1).sub(${transactions}.count())`),
    rival: { act: () => query(request, `${system("users")}.insert({id: "ann", password: "one"})`) },
  });
});
