// Results are cut with a remark, and nothing runs for ever.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { createServer } = require("node:net");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { connect, parse, photondb, query } = require("./support.js");

const PATIENCE_MS = 60_000;
const ENDLESS = { run_reql: "r.range(1e15).sum()", run_sql: "SELECT pg_sleep(1000)" };
const JOBS = "r.db('rethinkdb').table('jobs').filter(job => job('info')('query').default('').match('^r.range|^SELECT pg_sleep'))";

query("r.tableCreate('numbers'); r.table('numbers').insert(r.range(20).map(id => ({id: id})))");

async function waitForJobs(count) {
  const end = Date.now() + PATIENCE_MS;
  while (JSON.parse(query(`${JOBS}.count()`)) !== count) {
    assert.ok(Date.now() < end, `expected ${count} of these jobs: ${query(JOBS)}`);
    await sleep(50);
  }
}

test("rows are limited", async (t) => {
  const { rows, answer } = await connect(t, ["--rows-max", "3", "--allow-writes"]);
  assert.deepEqual(await rows("run_reql", "r.range(3)"), [0, 1, 2]);
  assert.equal((await rows("run_sql", "SELECT * FROM numbers LIMIT 3")).length, 4);

  for (const [tool, text, lines] of [
    ["run_reql", "r.range()", 3],
    ["run_reql", "r.range(4).coerceTo('array')", 3],
    ["run_reql", "r.table('numbers').changes({includeInitial: true})", 3],
    ["run_sql", "SELECT * FROM numbers", 4],
    ["run_sql", "INSERT INTO numbers SELECT generate_series(20, 29) RETURNING id", 4],
  ]) {
    const result = await answer(tool, text);
    assert.equal(parse(result).length, lines, text);
    assert.match(result.blocks[1], /cut at 3 rows/);
  }
  assert.equal(query("r.table('numbers').count()"), "30\n", "a write is whole, although its result is cut");
});

test("bytes are limited", async (t) => {
  const { answer, refused } = await connect(t, ["--bytes-max", "200"]);
  const long = "r.range(5000).map(_ => 'ä').reduce((left, right) => left.add(right))";
  for (const [tool, given] of [
    ["run_reql", long],
    ["run_reql", "r.range(50).map(id => ({id: id}))"],
    ["run_sql", "SELECT repeat('ä', 5000)"],
    ["search_manual", "index"],
    ["read_manual", { page: "sql.md" }],
  ]) {
    const { blocks } = await answer(tool, given);
    assert.ok(Buffer.byteLength(blocks[0]) <= 200, blocks[0]);
    assert.match(blocks[1], /cut at 200 bytes/);
  }
  assert.ok(Buffer.byteLength((await refused("run_reql", `r.error(${long})`, /ää…/)).text) <= 4000);
});

test("a changefeed gives its changes, and ends", async (t) => {
  const { answer, refused } = await connect(t);
  const result = await answer("run_reql", "r.table('numbers').get(1).changes({includeInitial: true})");
  assert.deepEqual(parse(result), [{ new_val: { id: 1 } }]);
  assert.match(result.blocks[1], /followed for 3 s/);
  await refused("run_sql", "SUBSCRIBE TO numbers", /changes\(\)/);
});

test("a query ends at the time limit, also at the server", async (t) => {
  const { refused } = await connect(t, ["--timeout", "1"]);
  const calls = Object.entries(ENDLESS).map(([tool, text]) => refused(tool, { query: text, seconds: 1e300 }, /limit of 1 s/));
  await Promise.all(calls);
  await waitForJobs(0);
});

test("a running query delays no other, and can be cancelled", async (t) => {
  const { client, rows } = await connect(t, ["--timeout", "1000"]);
  for (const [name, text] of Object.entries(ENDLESS)) {
    const controller = new AbortController();
    const call = client.callTool({ name, arguments: { query: text } }, { signal: controller.signal });
    await waitForJobs(1);
    assert.deepEqual(await rows("run_reql", "r.expr(1)"), [1]);

    controller.abort();
    await assert.rejects(call);
    await waitForJobs(0);
  }
});

test("a silent server does not hold up the answer", async (t) => {
  const silent = createServer((socket) => socket.resume().on("error", () => {})).listen(0, "127.0.0.1");
  await once(silent, "listening");
  t.after(() => silent.close());

  const { refused } = await connect(t, ["-c", `127.0.0.1:${silent.address().port}`, "--timeout", "1"]);
  await refused("list_tables", {}, /limit of 1 s/);
});

test("a data directory has the same limits, and is read-only too", async (t) => {
  photondb(["create", "-d", "data"]);
  const { answer, refused } = await connect(t, ["--data-dir", "data"]);
  assert.match((await answer("run_sql", "SELECT 6 * 7")).text, /\[42\]/);
  await refused("run_sql", "CREATE TABLE t (id int)", /read-only/);
  await refused("run_reql", "r.tableCreate('t')", /read-only/);
  for (const [tool, text] of Object.entries(ENDLESS)) await refused(tool, { query: text, seconds: 0.3 }, /limit of 0.3 s/);
});
