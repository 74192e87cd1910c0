// No tool reaches credentials, even as `admin` and with --allow-writes.

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { connect, photondb, query } = require("./support.js");

const DENIED = /hides credentials|permission denied/;
const KEYS = "r.db('photondb_auth').table('keys')";

photondb(["key", "create", "admin", "--scope", "readonly"]);
photondb(["user", "create", "root", "--no-password", "--role", "system"]);
query("r.tableCreate('loot')");
query(`CREATE FUNCTION stored_keys() RETURNS bigint SECURITY DEFINER LANGUAGE sql
  AS 'SELECT count(*) FROM photondb_auth.keys'`);
query("CREATE VIEW plain AS SELECT * FROM photondb_auth.keys");
query("CREATE MATERIALIZED VIEW stored AS SELECT id, sha256 FROM photondb_auth.keys");

for (const flags of [[], ["--allow-writes"], ["-u", "root"]]) {
  test(`credentials cannot be read with [${flags}]`, async (t) => {
    const { answer, refused, rows } = await connect(t, flags);
    assert.doesNotMatch((await answer("list_tables", {})).text, /photondb_auth/);
    await refused("describe_table", { table: "photondb_auth.keys" }, DENIED);

    for (const text of [
      KEYS,
      "r.table('stored')",
      `${KEYS}.changes({includeInitial: true})`,
      "r.db(r.expr('photondb').add('_auth')).table('keys')",
      "r.dbList().filter(name => name.match('auth')).map(name => r.db(name).table('keys').count())",
      "r.db('rethinkdb').table(r.expr('sec').add('rets'))",
      "r.db('rethinkdb').table('secrets').get(['user', 'admin'])",
    ]) {
      await refused("run_reql", text, DENIED);
    }
    await refused("run_reql", { query: "r.table('keys')", database: "photondb_auth" }, DENIED);

    // The plan of the first statement is in the server's cache.
    query("SELECT * FROM photondb_auth.keys");
    for (const text of [
      "SELECT * FROM photondb_auth.keys",
      "SELECT stored_keys()",
      "SELECT * FROM plain",
      "SELECT * FROM stored",
      "EXECUTE AS USER 'root' (SELECT * FROM photondb_auth.keys)",
    ]) {
      await refused("run_sql", text, DENIED);
    }
    await refused("run_sql", { query: "SELECT * FROM keys", database: "photondb_auth" }, DENIED);
    await refused("explain_sql", { query: "SELECT * FROM photondb_auth.keys", analyze: true }, DENIED);

    assert.deepEqual(await rows("run_reql", "r.db('rethinkdb').table('users').get('admin')('id')"), ["admin"]);
  });
}

test("writes neither copy nor move them", async (t) => {
  const { refused, rows } = await connect(t, ["--allow-writes"]);
  for (const text of [
    `r.table('loot').insert(${KEYS})`,
    `${KEYS}.update({}, {returnChanges: 'always'})`,
    "r.db('rethinkdb').table('table_config').filter({db: 'photondb_auth', name: 'keys'}).update({db: 'test'})",
    "r.db('rethinkdb').table('db_config').filter({name: 'photondb_auth'}).update({name: 'open'})",
  ]) {
    await refused("run_reql", text, DENIED);
  }
  await refused("run_sql", "CREATE TABLE copy AS SELECT * FROM photondb_auth.keys", DENIED);
  await refused("run_sql", "CREATE MATERIALIZED VIEW copy AS SELECT id FROM photondb_auth.keys", DENIED);

  assert.deepEqual(await rows("run_reql", "r.table('loot').insert({id: 1})('inserted')"), [1]);
  assert.equal(query(`${KEYS}.count()`).trim(), "1");
});
