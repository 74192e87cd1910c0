"use strict";
// Calls a plugin in queries, an index, a hook and changefeeds, before and after a new version is installed.
const { r, connect, check, checkError, all, load, finish } = require("./harness");

const plugins = r.db("rethinkdb").table("plugins");
const table = r.table("numbers");
const scaled = (row) => row("n").do(r.js("plugin:math.scale"));

// With a shared instance, the second call would return more than the first.
const version = (factor) => ({
  name: "math",
  version: `${factor}.0.0`,
  abi: 1,
  limits: { fuel: 1e6 },
  code: `let calls = 0; function scale(n) { while (n < 0); return n * ${factor} + calls++; }`,
  functions: { scale: { parameters: ["number"], result: "number" } },
});

async function main() {
  const conn = await connect();
  const follow = () => table.changes()("new_val").map(scaled).run(conn);
  await load(plugins, [version(2)], conn);
  await r.tableCreate("numbers").run(conn);
  await table.indexCreate("scaled", scaled).run(conn);
  await table.setWriteHook((context, old, row) => row.merge({ scaled: scaled(row) })).run(conn);
  check("the index is pinned", (await table.indexWait()(0)("query").run(conn)).includes("plugin:math@2.0.0.scale"), true);
  check("a query", await scaled(r.expr({ n: 5 })).run(conn), 10);
  const first = await follow();
  const filtered = await table.filter((row) => scaled(row).eq(40)).changes()("new_val")("id").run(conn);

  await load(plugins, [version(3)], conn);
  check("a query with the new version", await scaled(r.expr({ n: 5 })).run(conn), 15);
  const second = await follow();
  for (const n of [10, 20]) {
    await load(table, [{ id: n, n }], conn);
    check("the hook", await table.get(n)("scaled").run(conn), 2 * n);
    check("the index", await all(table.getAll(2 * n, { index: "scaled" })("id"), conn), [n]);
    check("the earlier feed", await first.next(), 2 * n);
    check("the later feed", await second.next(), 3 * n);
  }
  check("a filter before a feed", await filtered.next(), 20);
  await checkError("a limit", scaled(r.expr({ n: -1 })).run(conn), "ReqlResourceLimitError", "fuel");
  await load(plugins, [version(4)], conn);
  const orphan = await table.filter(scaled).changes().run(conn);
  await plugins.filter({ version: "4.0.0" }).delete().run(conn);
  await load(table, [{ n: 30 }], conn);
  await checkError("a feed of a removed version", orphan.next(), "ReqlOpFailedError", "is not installed");
  await Promise.all([first, second, filtered].map((feed) => feed.close()));
  await conn.close();
  finish();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
