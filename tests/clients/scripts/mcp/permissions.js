// A session has the permissions of its user or key, also with --allow-writes.

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { writeFileSync } = require("node:fs");
const { test } = require("node:test");
const { ENVIRONMENT, PROGRAM, connect, photondb, query } = require("./support.js");

query(`r.tableCreate('notes'); r.tableCreate('salaries'); r.dbCreate('other'); r.db('other').tableCreate('plans');
  r.table('notes').insert([{id: 1, author: 'ann', text: 'of-ann'}, {id: 2, author: 'bob', text: 'of-bob', hidden: 1}]);
  r.table('notes').insert(r.range(10, 1000).map(id => ({id: id, author: 'carl'})));
  r.table('salaries').insert({id: 1, amount: 7}); r.db('other').table('plans').insert({id: 1})`);
photondb(["rules", "set", "notes", "-"], '{owner: "author"}');
for (const name of ["ann", "carl"]) photondb(["user", "create", name, "--no-password", "--role", "user"]);

test("row rules decide what a restricted user reads and writes", async (t) => {
  const { rows, answer, refused } = await connect(t, ["-u", "ann", "--allow-writes"]);
  assert.deepEqual(await rows("run_reql", "r.table('notes').getAll(1, 2)('text')"), ["of-ann"]);
  assert.deepEqual((await rows("run_sql", "SELECT text FROM notes WHERE id < 3")).slice(1), [["of-ann"]]);

  const changes = await answer("run_reql", { query: "r.table('notes').getAll(1, 2).changes({includeInitial: true})", seconds: 2 });
  assert.match(changes.text, /of-ann/);
  assert.doesNotMatch(changes.text, /of-bob/);

  await refused("run_reql", "r.table('notes').insert({id: 3, author: 'bob'})", /rule|permi/i);
  await refused("run_sql", "INSERT INTO notes (id, author) VALUES (3, 'bob')", /42501/);
  assert.deepEqual(await rows("run_reql", "r.table('notes').insert({id: 3, author: 'ann'})('inserted')"), [1]);
});

test("a restricted user learns only of what is open to it", async (t) => {
  const { answer, refused } = await connect(t, ["-u", "ann"]);
  const tables = (await answer("list_tables", {})).text;
  assert.match(tables, /"notes"/);
  assert.doesNotMatch(tables, /salaries|other/);

  const description = (await answer("describe_table", { table: "notes" })).text;
  assert.match(description, /"author"/);
  assert.doesNotMatch(description, /hidden/);

  await refused("describe_table", { table: "salaries" }, /does not exist|permission/);
  await refused("describe_table", { table: 'notes"; SELECT 1; --' }, /does not exist/);
  await refused("run_reql", "r.table('salaries')", /does not exist|permission/);
  await refused("run_sql", "SELECT * FROM salaries", /does not exist|permission/);
  await refused("explain_reql", "r.table('notes')", /restricted users/);
  await refused("explain_sql", "SELECT * FROM notes", /cannot use EXPLAIN/);
});

test("the limits of restricted users apply", async (t) => {
  const { refused } = await connect(t, ["-u", "carl"]);
  await refused("run_reql", "r.table('notes').sum('id')", /500/);
  await refused("run_sql", "SELECT sum(id) FROM notes", /500/);
});

test("a key has its scope and its databases, until it is revoked", async (t) => {
  const key = photondb(["key", "create", "admin", "--scope", "readonly", "--db", "other"]);
  writeFileSync("key.txt", key);
  const { rows, answer, refused } = await connect(t, ["--token-file", "key.txt", "-d", "other", "--allow-writes"]);

  assert.deepEqual(await rows("run_reql", "r.table('plans')"), [{ id: 1 }]);
  assert.match((await answer("list_tables", {})).text, /"plans"/);
  assert.match((await answer("describe_table", { table: "plans" })).text, /"id":"NUMBER"/);

  // Like every reader that is not restricted, it sees the rules of its tables and the names in other databases.
  photondb(["rules", "set", "other.plans", "-"], '{owner: "author"}');
  assert.match((await answer("describe_table", { table: "plans" })).text, /"rules":\{"owner":"author"\}/);
  assert.doesNotMatch((await answer("list_tables", {})).text, /"database":"test"/);

  await refused("run_reql", "r.table('plans').delete()", /permission/);
  await refused("run_sql", "DELETE FROM plans", /42501/);
  await refused("run_reql", { query: "r.table('salaries')", database: "test" }, /permission/);
  await refused("describe_table", { table: "test.salaries" }, /permission/);

  photondb(["key", "revoke", key.split("_")[1], "--yes"]);
  const { text } = await refused("run_reql", "r.table('plans')", /cannot connect/);
  assert.ok(!text.includes(key.trim()));
});

test("the standard input cannot carry a key", () => {
  const { status, stdout, stderr } = spawnSync(PROGRAM, ["mcp", "--token-file", "-"], { env: ENVIRONMENT, encoding: "utf8" });
  assert.deepEqual([status, stdout], [2, ""]);
  assert.match(stderr, /needs a file/);
});
