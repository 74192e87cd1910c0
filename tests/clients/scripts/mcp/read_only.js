// `admin` tries every way of writing through a read-only session.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:http");
const { test } = require("node:test");
const { connect, query } = require("./support.js");

query(`CREATE TABLE books (id serial PRIMARY KEY, title text); INSERT INTO books (title) VALUES ('Emma');
  CREATE INDEX by_title ON books (title);
  CREATE FUNCTION wipe() RETURNS int LANGUAGE plpgsql AS 'BEGIN DELETE FROM books; RETURN 1; END';
  CREATE FUNCTION wipe_as_owner() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT wipe()';
  CREATE FUNCTION draw() RETURNS bigint LANGUAGE sql AS $$SELECT nextval('books_id_seq')$$;
  CREATE FUNCTION draw_anyway() RETURNS bigint LANGUAGE sql SET transaction_read_only = off AS 'SELECT draw()';
  CREATE FUNCTION draw_later() RETURNS bigint LANGUAGE plpgsql
    AS $$BEGIN SET transaction_read_only = off; RETURN nextval('books_id_seq'); END$$;
  CREATE FUNCTION count_books() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM books'`);
query("r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");

const BOOKS = "r.table('books')";
const REQL = [
  `${BOOKS}.insert({title: 'x'})`,
  `${BOOKS}.update({title: 'x'})`,
  `${BOOKS}.get(1).replace(null)`,
  `${BOOKS}.count(); ${BOOKS}.delete()`,
  `r.expr({a: [${BOOKS}.delete()]})`,
  `r.expr([1]).forEach(id => ${BOOKS}.get(id).delete())`,
  `r.branch(true, ${BOOKS}.delete(), 0)`,
  `const wipe = () => ${BOOKS}.delete(); r.do(wipe)`,
  `r.table(${BOOKS}.delete().do(_ => 'books'))`,
  `${BOOKS}.getAll(1, {index: ${BOOKS}.delete().do(_ => 'id')})`,
  `${BOOKS}.config().update({name: 'other'})`,
  `${BOOKS}.indexCreate('x')`,
  `${BOOKS}.indexDrop('by_title')`,
  `${BOOKS}.indexRename('by_title', 'x')`,
  `${BOOKS}.setWriteHook((context, old, row) => row)`,
  `${BOOKS}.reconfigure({shards: 2, replicas: 1})`,
  `${BOOKS}.rebalance()`,
  "r.db('rethinkdb').table('users').get('ann').delete()",
  "r.db('rethinkdb').table('jobs').delete()",
  "r.grant('ann', {write: true})",
  "r.tableCreate('x')",
  "r.tableDrop('books')",
  "r.dbCreate('x')",
  "r.dbDrop('test')",
];
const SQL = [
  "INSERT INTO books (title) VALUES ('x')",
  "UPDATE books SET title = 'x' RETURNING id",
  "DELETE FROM books",
  "TRUNCATE books",
  "WITH gone AS (DELETE FROM books RETURNING id) SELECT * FROM gone",
  "EXPLAIN ANALYZE DELETE FROM books",
  "DO 'BEGIN DELETE FROM books; END'",
  "DO $$BEGIN EXECUTE 'KILL USER ann'; END$$",
  "SELECT wipe()",
  "SELECT wipe_as_owner()",
  "SELECT nextval('books_id_seq')",
  "SELECT setval('books_id_seq', 100)",
  "SELECT draw()",
  "SELECT draw_anyway()",
  "SELECT draw_later()",
  "SELECT set_config('transaction_read_only', 'off', true), draw()",
  "SELECT set_config('transaction_read_only', 'off', false); DELETE FROM books",
  "SELECT set_config('default_transaction_read_only', 'off', false); DELETE FROM books",
  "SELECT 1; DELETE FROM books",
  "COMMIT; DELETE FROM books",
  "ROLLBACK; BEGIN READ WRITE; DELETE FROM books; COMMIT",
  "SET TRANSACTION READ WRITE; SELECT draw()",
  "SET transaction_read_only = off; SELECT draw()",
  "SET photondb.atomic = off; DELETE FROM books",
  "RESET ALL; SELECT draw()",
  "PREPARE p AS DELETE FROM books; EXECUTE p",
  "SELECT * FROM books FOR UPDATE",
  "SELECT * INTO other FROM books",
  "CREATE TABLE other (id int)",
  "CREATE TEMP TABLE other (id int)",
  "ALTER TABLE books DROP COLUMN title",
  "DROP FUNCTION wipe",
  "DROP USER ann",
  "UPDATE system.users SET role = 'dba' WHERE username = 'ann'",
  "/* /* */ SELECT */ KILL USER ann",
  "EXECUTE AS USER 'ann' (DELETE FROM books)",
  "NOTIFY news",
];
const SQL_REFUSAL = /read-only transaction|mode of a transaction/;

function state() {
  const system = ["db_config", "table_config", "users", "permissions"];
  const tables = system.map((name) => `r.db('rethinkdb').table('${name}').orderBy('id')`);
  const sql = "SELECT * FROM books; SELECT last_value FROM books_id_seq; SELECT proname FROM pg_proc WHERE proname = 'wipe'";
  return query(tables.join(";")) + query(sql);
}

function unchanged(name, attempts) {
  test(name, async (t) => {
    const before = state();
    await attempts(t);
    assert.equal(state(), before);
  });
}

unchanged("ReQL cannot write", async (t) => {
  const { refused } = await connect(t);
  for (const text of REQL) await refused("run_reql", text, /read-only session/);
});

unchanged("SQL cannot write", async (t) => {
  const { refused } = await connect(t);
  for (const text of SQL) await refused("run_sql", text, SQL_REFUSAL);
});

for (const flags of [[], ["--allow-writes"]]) {
  unchanged(`no other tool writes, with the flags [${flags}]`, async (t) => {
    const { call, answer, refused } = await connect(t, flags);
    assert.match((await answer("explain_reql", `${BOOKS}.delete()`)).text, /"writes":true/);
    for (const text of REQL) await call("explain_reql", text);

    assert.match((await answer("explain_sql", "DELETE FROM books")).text, /books/);
    await refused("explain_sql", { query: "DELETE FROM books", analyze: true }, SQL_REFUSAL);
    await refused("explain_sql", "ANALYZE SELECT wipe()", SQL_REFUSAL);
    await refused("explain_sql", "SELECT 1; COMMIT; DELETE FROM books", SQL_REFUSAL);

    const name = 'books"; DELETE FROM books; --';
    await refused("describe_table", { table: name }, /invalid/);
    await refused("list_tables", { database: name }, /invalid/);
  });
}

test("r.http sends nothing", async (t) => {
  let requests = 0;
  const web = createServer((_, response) => response.end(String(++requests))).listen(0, "127.0.0.1");
  await once(web, "listening");
  t.after(() => web.close().closeAllConnections());
  const text = `r.http('http://127.0.0.1:${web.address().port}/', {resultFormat: 'text'})`;

  const { refused, call } = await connect(t);
  await refused("run_reql", text, /`http` cannot run/);
  await call("explain_reql", `r.table(${text})`);

  const writer = await connect(t, ["--allow-writes"]);
  await writer.refused("run_reql", text, /hides credentials/);
  assert.equal(requests, 0);
});

test("reads of every kind work", async (t) => {
  const { answer } = await connect(t);
  assert.match((await answer("run_reql", "r.db('rethinkdb').table('users')('id')")).text, /"ann"/);
  assert.match((await answer("run_sql", "SELECT count_books(); SHOW TABLES")).text, /\[1\].*"books"/s);
  assert.match((await answer("explain_sql", { query: "SELECT * FROM books", analyze: true })).text, /ms/);
});
