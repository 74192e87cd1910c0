// Lists and calls every tool.

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { readFileSync } = require("node:fs");
const { test } = require("node:test");
const { ENVIRONMENT, PROGRAM, connect, photondb, query } = require("./support.js");

const PAGE = readFileSync(process.env.PHOTONDB_PAGE, "utf8");
const CALLS = {
  list_tables: [{}, /"tables":\["books","cheap","notes"\]/],
  describe_table: [{ table: "books" }, /books_price_idx/],
  run_reql: ["r.table('books').get(1)('title')", /"Emma"/],
  explain_reql: ["r.table('books').getAll(2.5, {index: 'books_price_idx'})", /"index":"books_price_idx"/],
  run_sql: ["SELECT title FROM books", /\["Emma"\]/],
  explain_sql: ["SELECT * FROM books WHERE price = 2.5", /books_price_idx/],
  search_manual: ["row rules owner", /^## guide\/rules\.md#/m],
  read_manual: [{ page: "guide/mcp.md" }, /--allow-writes/],
};

query(`CREATE TABLE books (id int PRIMARY KEY, title text NOT NULL, price numeric(8, 2)); CREATE INDEX ON books (price);
  INSERT INTO books VALUES (1, 'Emma', 2.5); CREATE VIEW cheap AS SELECT title FROM books`);
query(`r.tableCreate('notes'); r.table('notes').insert([{id: 1, at: r.now(), lines: [{n: 1}]}, {id: 2, at: null}])`);
photondb(["rules", "set", "notes", "-"], '{owner: "author"}');

for (const mode of ["legacy", "auto"]) {
  test(`every listed tool answers, with the ${mode} handshake`, async (t) => {
    const { client, answer } = await connect(t, [], { versionNegotiation: { mode } });
    assert.match(client.getInstructions(), /only reads/);

    const { tools } = await client.listTools();
    assert.deepEqual(tools.map((tool) => tool.name), Object.keys(CALLS));
    for (const { name, annotations } of tools) {
      assert.match((await answer(name, CALLS[name][0])).text, CALLS[name][1]);
      assert.equal(annotations.readOnlyHint, true);
      assert.ok(PAGE.includes(`\`${name}\``), `the guide lacks ${name}`);
    }
  });
}

test("tables are described", async (t) => {
  const { rows, answer, refused } = await connect(t);
  const notes = Object.assign(...(await rows("describe_table", { table: "test.notes" })));
  assert.equal(notes.table.primary_key, "id");
  assert.deepEqual(notes.rules, { owner: "author" });
  assert.deepEqual(notes.sampled_fields, {
    at: "NULL | PTYPE<TIME>",
    id: "NUMBER",
    lines: "ARRAY",
    "lines[]": "OBJECT",
    "lines[].n": "NUMBER",
  });

  const [{ table }] = await rows("describe_table", { table: "books" });
  assert.deepEqual(table.columns[1], { name: "title", nullable: false, type: "text" });
  assert.match((await answer("describe_table", { table: "cheap" })).text, /"title","text".*is a view/s);
  await refused("describe_table", { table: "boks" }, /Did you mean `books`/);
});

test("SQL keeps its types", async (t) => {
  const { rows } = await connect(t);
  assert.deepEqual(await rows("run_sql", `SELECT 9007199254740993 AS n, '{"a":\n1}'::json AS j, NULL::text AS t`), [
    { columns: ["n", "j", "t"], types: ["bigint", "json", "text"] },
    ["9007199254740993", { a: 1 }, null],
  ]);
});

test("mistakes are explained", async (t) => {
  const { client, refused } = await connect(t);
  await refused("run_reql", "r.table('boks')", /\^\^.*Did you mean `books`/s);
  await refused("run_reql", "SELECT 1", /use run_sql/);
  await refused("run_sql", "SELECT nope FROM books", /42703/);
  await refused("run_sql", {}, /`query` is missing/);
  await refused("run_sql", { query: "SELECT 1", db: "shop" }, /no argument `db`/);
  await refused("run_reql", { query: "1", seconds: -1 }, /positive number/);
  await refused("read_manual", { page: "../../Cargo.toml" }, /no page/);
  await assert.rejects(client.callTool({ name: "drop_everything" }), /no tool/);
});

test("the manual needs no server, and a search leads to its sections", async (t) => {
  const { answer, refused } = await connect(t, ["-c", "127.0.0.1:0"]);
  await refused("list_tables", {}, /cannot connect/);
  assert.match((await answer("read_manual", {})).text, /^reql\.md: /m);

  const [, page, passage] = (await answer("search_manual", "get_all")).text.match(/^## (\S+)\n\n(.+)/);
  assert.equal(page, "reql/selecting.md#getall");
  assert.ok((await answer("read_manual", { page })).text.includes(passage));
  assert.match((await answer("search_manual", "qqqzzz")).text, /none of these words/);
});

test("--allow-writes lets two tools write", async (t) => {
  const { client, rows, refused } = await connect(t, ["--allow-writes"]);
  const writing = (await client.listTools()).tools.filter((tool) => !tool.annotations.readOnlyHint);
  assert.deepEqual(writing.map((tool) => tool.name), ["run_reql", "run_sql"]);

  assert.deepEqual(await rows("run_sql", "INSERT INTO books VALUES (2, 'Kim')"), [{ done: "INSERT 0 1" }]);
  assert.deepEqual(await rows("run_reql", "r.table('books').insert({id: 3, title: 'She'})('inserted')"), [1]);

  await refused("run_reql", "r.table('books').insert({id: 3, title: ''}); r.table('books').delete()", /Duplicate/);
  await refused("run_sql", "DELETE FROM books; SELECT 1 / 0", /have not taken effect/);
  await refused("run_sql", "BEGIN; DELETE FROM books", /rolled back/);
  assert.equal(query("r.table('books').count()"), "3\n");
});

test("the configurations of the guide start a server", () => {
  const configurations = [...PAGE.matchAll(/```json\n(.*?)```/gs)].map(([, text]) => JSON.parse(text));
  assert.ok(configurations.length >= 2);

  const parameters = { protocolVersion: "2025-06-18", capabilities: {}, clientInfo: { name: "test", version: "1" } };
  const input = `${JSON.stringify({ jsonrpc: "2.0", id: 1, method: "initialize", params: parameters })}\n`;
  for (const configuration of configurations) {
    const { args } = (configuration.mcpServers ?? configuration.servers).photondb;
    const { status, stdout, stderr } = spawnSync(PROGRAM, args, { env: ENVIRONMENT, input, encoding: "utf8" });
    assert.equal(status, 0, stderr);
    assert.equal(JSON.parse(stdout).result.serverInfo.name, "photondb");
  }
});
