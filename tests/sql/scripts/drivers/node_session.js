// node-postgres against the server that the PG variables name. PostgreSQL passes too.
"use strict";

const assert = require("node:assert/strict");
const { readFileSync } = require("node:fs");
const { Readable } = require("node:stream");
const { text } = require("node:stream/consumers");
const { pipeline } = require("node:stream/promises");
const { test } = require("node:test");
const { Client, Pool } = require("pg");
const copy = require("pg-copy-streams");
const Cursor = require("pg-cursor");

const { PGSSLROOTCERT, PGHOST } = process.env;
const options = { ssl: PGSSLROOTCERT ? { ca: readFileSync(PGSSLROOTCERT), host: PGHOST } : false };
const DOCUMENT = { name: "Zoë", tags: [1, 2.5, null, true] };
const SAMPLES = Object.entries({
  boolean: true,
  smallint: -32768,
  integer: 2147483647,
  bigint: "9223372036854775807",
  real: 1.5,
  "double precision": 0.1,
  "numeric(20,2)": "123456789012345678.90",
  text: "a\t\"b\" \\ 😀",
  "varchar(3)": "äöü",
  "char(3)": "ab ",
  bytea: Buffer.from([0, 92, 255]),
  date: new Date(2024, 1, 29),
  time: "23:59:59.5",
  timestamp: new Date(1999, 11, 31, 23, 59, 59, 1),
  timestamptz: new Date("2024-03-31T01:30:00.123Z"),
  uuid: "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
  json: DOCUMENT,
  jsonb: DOCUMENT,
  "integer[]": [1, null],
  "text[]": ["", "NULL", "a,\"b\"", null],
});

/** Runs a test with a connection and an empty table. */
function check(name, run) {
  test(name, async () => {
    const client = new Client(options);
    await client.connect();
    try {
      await client.query("drop table if exists items, typed; create table items (id int primary key, name text)");
      await run(client);
    } finally {
      await client.end();
    }
  });
}

check("types", async (client) => {
  const values = SAMPLES.map(([, value]) => value);
  await client.query(`create table typed (${SAMPLES.map(([type], index) => `c${index} ${type}`).join(",")})`);
  await client.query(`insert into typed values (${values.map((_, index) => `$${index + 1}`).join(",")})`, values);
  assert.deepEqual((await client.query({ text: "select * from typed", rowMode: "array" })).rows, [values]);
  const { rows } = await client.query("select $1::interval as span", ["1 year 2 days 00:03:00"]);
  assert.equal(rows[0].span.toISOString(), "P1Y0M2DT0H3M0S");
});

check("several statements are one transaction", async (client) => {
  const results = await client.query("insert into items values (1), (2); update items set name = 'a' where id = 2");
  assert.deepEqual(results.map((result) => [result.command, result.rowCount]), [["INSERT", 2], ["UPDATE", 1]]);
  const violation = { code: "23505", constraint: "items_pkey", detail: "Key (id)=(2) already exists." };
  await assert.rejects(client.query("delete from items where id = 1; insert into items values (2)"), violation);
  await client.query("begin; delete from items");
  await client.query("rollback");
  assert.deepEqual((await client.query("select count(*) from items")).rows, [{ count: "2" }]);
});

check("a pool with named statements", async (client) => {
  const pool = new Pool({ ...options, max: 4 });
  const insert = (id) => pool.query({ name: "add", text: "insert into items values ($1, $2)", values: [id, "a"] });
  await Promise.all(Array.from({ length: 40 }, (_, id) => insert(id))).finally(() => pool.end());
  const { rows } = await client.query("select id from items where id = any($1) order by id", [[39, 3, 40]]);
  assert.deepEqual(rows, [{ id: 3 }, { id: 39 }]);
});

check("cursors", async (client) => {
  const cursor = client.query(new Cursor("select n from generate_series(1, $1::int) n", [3]));
  assert.deepEqual(await cursor.read(2), [{ n: 1 }, { n: 2 }]);
  assert.deepEqual(await cursor.read(2), [{ n: 3 }]);
  await cursor.close();
});

check("streams of COPY", async (client) => {
  await pipeline(Readable.from(["1\ta", "b\n2\t\\", "N\n"]), client.query(copy.from("copy items from stdin")));
  assert.equal(await text(client.query(copy.to("copy items to stdout csv"))), "1,ab\n2,\n");
});

check("a timeout cancels", async (client) => {
  await assert.rejects(client.query("set statement_timeout = 50; select pg_sleep(60)"), { code: "57014" });
  assert.deepEqual((await client.query("show statement_timeout")).rows, [{ statement_timeout: "0" }]);
});
