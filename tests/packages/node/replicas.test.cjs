const assert = require("node:assert/strict");
const { spawn } = require("node:child_process");
const { mkdtempSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { after, before, test } = require("node:test");
const { setTimeout: pause } = require("node:timers/promises");

const { open } = require("photondb");

const { Server, startRelay } = require("./server.cjs");

const server = new Server();
let ann, bob;
let tables = 0;
before(async () => {
  await server.start();
  [ann, bob] = [await server.newUser(), await server.newUser()];
});
after(() => server.stop());

/** Creates a table whose rows belong to Ann by default, and returns the text that selects it. */
async function createTable(rows = [], config = {}, primaryKey = "id") {
  const name = `t${++tables}`;
  const table = `r.table('${name}')`;
  await server.run(`r.tableCreate('${name}', {primaryKey: '${primaryKey}'})`);
  await server.run(`${table}.config().update(${JSON.stringify({ rules: { owner: "owner" }, ...config })})`);
  await server.run(`${table}.insert(${JSON.stringify(rows.map((row) => ({ owner: ann.uid, ...row })))})`);
  return table;
}

const optionsFor = (shape) => ({ urls: server.url, token: ann.token, writable: true, follow: [shape] });

function replica(context, shape, { directory, ...options } = {}) {
  const db = open(directory, { sync: { ...optionsFor(shape), ...options } });
  context.after(() => db.close());
  return db;
}

async function synced(db) {
  db.sync.resume();
  await db.sync.wait({ timeoutMs: 120_000 });
  return db;
}

const ids = (db, table) => db.runSync(`${table}.orderBy('id')('id')`);
/** Raises the errors of single rows, too. */
const write = (db, query) => db.withOptions({ readMode: "serializable" }).runSync(query);

test("a replica has the rows that its shapes select and the rules show", async (context) => {
  const t = await createTable([{ id: 1, open: true }, { id: 2, open: false }, { id: 3, open: true, owner: bob.uid }]);
  const db = await synced(replica(context, `${t}.filter({open: true})`));
  assert.deepEqual(ids(db, t), [1]);
  const feed = db.runSync(`${t}.changes()`);
  await server.run(`${t}.get(2).update({open: true})`);
  assert.equal((await feed.next()).value.new_val.id, 2);
  await server.run(`${t}.get(1).update({owner: '${bob.uid}'})`);
  db.sync.follow(`${t}.getAll(1, 2, 3)`);
  assert.deepEqual(ids(await synced(db), t), [2]);
  db.sync.unfollow(`${t}.filter({open: true})`);
  assert.deepEqual(ids(db, t), [2]);
  await server.run(`${t}.config().update({rules: r.literal({read: true})})`);
  assert.deepEqual(ids(await synced(db), t), [1, 2, 3]);
});

test("a refused shape is emptied, and the others continue", async (context) => {
  const [t, other] = [await createTable([{ id: 1 }]), await createTable([{ id: 1 }])];
  const db = await synced(replica(context, t, { follow: [t, other] }));
  await server.run(`[${t}.config().delete(), ${other}.get(1).delete()]`);
  await assert.rejects(synced(db), { code: "Denied" });
  assert.deepEqual([db.sync.status().state, ids(db, t), ids(db, other)], ["denied", [], []]);
  db.sync.unfollow(t);
  assert.equal((await synced(db)).sync.status().state, "live");
});

test("a read-only replica refuses writes, and has the server's key and its own indexes", async (context) => {
  const t = await createTable([{ name: "a", n: 1 }], {}, "name");
  const db = await synced(replica(context, t, { writable: undefined }));
  for (const change of ["insert({})", "get('a').update({n: 2})", "delete()"]) {
    assert.throws(() => db.runSync(`${t}.${change}`), /The replica is read-only/);
    assert.throws(() => write(db, `${t}.${change}`), /The replica is read-only/);
  }
  db.runSync(`[${t}.indexCreate('n'), ${t}.indexWait()]`);
  await server.run(`${t}.get('a').update({n: 3})`);
  assert.deepEqual((await synced(db)).runSync(`${t}.getAll(3, {index: 'n'})('name')`), ["a"]);
});

test("a write whose answer is lost applies once", async (context) => {
  const t = await createTable([{ id: 1, n: 0 }], { merge: { n: "counter" } });
  const relay = await startRelay(context, server.port);
  const directory = mkdtempSync("data-");
  const first = await synced(replica(context, t, { urls: relay.url, directory }));
  const applied = (await synced(replica(context, t))).runSync(`${t}.changes()`);
  relay.losesAnswers = true;
  first.runSync(`${t}.get(1).update({n: 1})`);
  await applied.next();
  first.runSync(`${t}.get(1).update({n: 11})`);
  assert.equal(first.sync.status().pending, 2);
  first.close();
  const db = await synced(replica(context, t, { directory }));
  assert.deepEqual([await server.run(`${t}('n')`), db.runSync(`${t}('n')`), db.sync.rejected()], [[11], [11], []]);
});

test("a write that is lost on its way applies after a reopening", async (context) => {
  const t = await createTable();
  const relay = await startRelay(context, server.port);
  const directory = mkdtempSync("data-");
  const first = await synced(replica(context, t, { urls: relay.url, directory }));
  Object.assign(relay, { losesRequests: true, bytes: 0 });
  first.runSync(`${t}.insert({id: 1, owner: '${ann.uid}'})`);
  while (relay.bytes === 0) await pause(10);
  first.close();
  const db = await synced(replica(context, t, { directory }));
  assert.deepEqual([await server.run(`${t}('id')`), db.sync.rejected()], [[1], []]);
});

test("a write whose answer is lost does not apply again after a dump and a restore", async (context) => {
  const restored = await new Server().start();
  context.after(() => restored.stop());
  const t = await createTable([{ id: 1, n: 0 }], { merge: { n: "counter" } });
  const relay = await startRelay(context, server.port);
  const options = { directory: mkdtempSync("data-"), token: undefined };
  const first = await synced(replica(context, t, { ...options, urls: relay.url }));
  const applied = (await synced(replica(context, t))).runSync(`${t}.changes()`);
  relay.losesAnswers = true;
  first.runSync(`${t}.get(1).update({n: 1})`);
  await applied.next();
  first.runSync(`${t}.get(1).update({n: 11})`);
  first.close();
  const file = `${options.directory}.tar.gz`;
  server.command("dump", "-e", `test.t${tables}`, "-f", file);
  restored.command("restore", file);
  const db = await synced(replica(context, t, { ...options, urls: restored.url }));
  assert.deepEqual([await restored.run(`${t}('n')`), db.runSync(`${t}('n')`)], [[11], [11]]);
  assert.deepEqual(db.sync.rejected().map(({ kind }) => kind), ["OutcomeUnknown"]);
});

test("the offline writes of two replicas merge", async (context) => {
  const merge = { n: "counter", "meta.tags": "set", high: "max", low: "min" };
  const t = await createTable([{ id: 1, n: 10, meta: { tags: ["a", "b"] }, high: 5, low: 5 }], { merge });
  const both = [await synced(replica(context, t)), await synced(replica(context, t))];
  for (const db of both) db.sync.pause();
  both[0].runSync(`${t}.update({n: 13, meta: {tags: ['b', 'c'], x: 1}, high: 9, low: 1, last: 0})`);
  both[1].runSync(`${t}.update({n: 9, meta: {tags: ['a', 'b', 'd'], y: 2}, high: 7, low: 3, last: 1})`);
  await assert.rejects(both[0].sync.wait({ timeoutMs: 1 }), { code: "Unreachable" });
  for (const db of both) await synced(db);
  const merged = [{ id: 1, owner: ann.uid, n: 12, meta: { tags: ["b", "c", "d"], x: 1, y: 2 }, high: 9, low: 1, last: 1 }];
  assert.deepEqual(await server.run(t), merged);
  for (const db of both) assert.deepEqual((await synced(db)).runSync(t), merged);
});

test("rejected commits are undone whole, stop nothing, and stay until they are dismissed", async (context) => {
  const t = await createTable([{ id: 1 }, { id: 2 }]);
  const directory = mkdtempSync("data-");
  let db = await synced(replica(context, t, { directory }));
  db.sync.pause();
  write(db, `[${t}.get(1).update({n: 1}), ${t}.insert({id: 3, owner: '${bob.uid}'})]`);
  db.runSync(`${t}.get(2).update({n: 2})`);
  db.runSync(`${t}.get(1).update({later: true})`);
  await server.run(`${t}.get(2).delete()`);
  assert.deepEqual((await synced(db)).runSync(t), [{ id: 1, owner: ann.uid, later: true }]);
  const rejected = db.sync.rejected();
  assert.deepEqual(rejected.map(({ kind, writes }) => [kind, writes.map(({ key }) => key)]), [["Denied", [1, 3]], ["Conflict", [2]]]);
  db.sync.dismiss(rejected[0].id);
  db.close();
  db = replica(context, t, { directory });
  assert.deepEqual(db.sync.rejected(), rejected.slice(1));
});

test("writes that cannot have their meaning any more are rejected", async (context) => {
  const t = await createTable([{ id: 1, before: "a" }], { columns: [{ name: "after", type: "text" }] });
  const db = await synced(replica(context, t));
  db.sync.pause();
  for (const step of ["get(1).update({before: 'b'})", "insert({id: 2})", "get(2).delete()"]) db.runSync(`${t}.${step}`);
  const rows = [{ id: 1, owner: ann.uid, after: "a" }, { id: 2, owner: ann.uid }];
  await server.run(`${t}.insert(${JSON.stringify(rows)}, {conflict: 'replace'})`);
  assert.deepEqual((await synced(db)).sync.rejected().map(({ kind }) => kind), ["Conflict", "Conflict", "Conflict"]);
  assert.deepEqual(await server.run(`${t}.orderBy('id')`), rows);
});

test("a write whose hook exceeds the time limit is rejected", async (context) => {
  const limited = await new Server().start(5000);
  context.after(() => limited.stop());
  await limited.run("r.tableCreate('slow')");
  await limited.run("r.table('slow').config().update({rules: {owner: 'owner'}})");
  await limited.run("r.table('slow').setWriteHook((context, old, row) => row.merge({sum: r.range(row('id')).sum()}))");
  const { token } = await limited.newUser();
  const db = open(undefined, { sync: { ...optionsFor("r.table('slow')"), urls: limited.url, token } });
  context.after(() => db.close());
  for (const id of [1e15, 4]) db.runSync("id => r.table('slow').insert({id: id})", id);
  assert.deepEqual((await synced(db)).sync.rejected().map(({ kind }) => kind), ["Invalid"]);
  assert.deepEqual(db.runSync("r.table('slow')('sum')"), [6]);
});

for (const state of ["offline", "online"]) {
  test(`a replica that is killed ${state} loses nothing acknowledged`, async (context) => {
    const t = await createTable([{ id: 1, n: 0 }], { merge: { n: "counter" } });
    const directory = mkdtempSync("data-");
    const count = async (directory, sync, state) => {
      const db = require("photondb").open(directory, { sync });
      await db.sync.wait({ timeoutMs: 120_000 });
      if (state === "offline") db.sync.pause();
      for (let n = 1; ; n++) {
        await db.run(`${sync.follow[0]}.get(1).update(row => ({n: row('n').add(1)}))`);
        await new Promise((resolve) => process.stdout.write(`${n}\n`, resolve));
      }
    };
    const script = `(${count})(...${JSON.stringify([directory, optionsFor(t), state])})`;
    const child = spawn(process.execPath, ["--eval", script], { stdio: ["ignore", "pipe", "inherit"] });
    let last;
    for await (const line of createInterface(child.stdout)) {
      last = Number(line);
      if (last === 120) child.kill("SIGKILL");
    }
    const db = await synced(replica(context, t, { directory }));
    const [n] = await server.run(`${t}('n')`);
    // One more write may have been committed, but not printed.
    assert.ok(last >= 120 && [last, last + 1].includes(n), `${n} after ${last} writes`);
    assert.deepEqual(db.runSync(`${t}('n')`), [n]);
  });
}

test("reconnecting with 10 of 10,000 rows changed moves at most 5 % of their bytes", async (context) => {
  const t = await createTable();
  await server.run(`${t}.insert(r.range(10000).map(id => ({id: id, owner: '${ann.uid}', text: r.uuid()})))`);
  const relay = await startRelay(context, server.port);
  const db = await synced(replica(context, t, { urls: relay.url }));
  db.sync.pause();
  await server.run(`${t}.between(0, 10).update({text: 'changed'})`);
  relay.bytes = 0;
  const rows = (await synced(db)).runSync(t);
  assert.deepEqual([rows.length, rows.filter(({ text }) => text === "changed").length], [10_000, 10]);
  const share = relay.bytes / JSON.stringify(rows).length;
  context.diagnostic(`share of the bytes: ${share}`);
  assert.ok(share <= 0.05);
});

test("unsuitable shapes and oversized writes are refused locally", async (context) => {
  const t = await createTable();
  const db = await synced(replica(context, t));
  db.sync.pause();
  for (const step of ["limit(1)", "pluck('id')", "filter({at: r.now()})"]) {
    assert.throws(() => db.sync.follow(`${t}.${step}`), { code: "Invalid", message: /A shape is a table/ });
  }
  const tooMany = { code: "Invalid", message: /256 shapes/ };
  assert.throws(() => db.sync.follow(`text => ${t}.filter({text: text})`, "x".repeat(300_000)), tooMany);
  assert.throws(() => replica(context, t, { follow: Array.from({ length: 257 }, (_, id) => `${t}.get(${id})`) }), tooMany);
  assert.throws(() => db.runSync(`text => ${t}.insert({text: text})`, "x".repeat(2 << 20)), /The write is too large/);
  assert.throws(() => write(db, `${t}.insert(r.range(1001).map(id => ({id: id})))`), /it has 1001 rows/);
  assert.deepEqual([db.sync.status().pending, ids(await synced(db), t)], [0, []]);
});

test("an insert without a key fails at once while the table takes no UUID", async (context) => {
  const t = await createTable();
  const db = await synced(replica(context, t));
  const declare = (type) => server.run(`${t}.config().update({columns: [{name: 'id', type: '${type}'}]})`);
  await declare("integer");
  (await synced(db)).sync.pause();
  assert.throws(() => db.runSync(`${t}.insert({})`), /needs the primary key `id`/);
  assert.deepEqual([db.sync.status().pending, ids(db, t)], [0, []]);
  write(db, `${t}.insert({id: 1})`);
  write(await synced(db), `${t}.get(1).delete()`);
  await synced(db);
  await declare("uuid");
  write(await synced(db), `${t}.insert({})`);
  assert.deepEqual([(await synced(db)).sync.rejected(), await server.run(`${t}.count()`)], [[], 1]);
});

test("a directory belongs to one user, and a refused token deletes nothing", async (context) => {
  const t = await createTable([{ id: 1 }, { id: 2, owner: bob.uid }]);
  const directory = mkdtempSync("data-");
  const first = await synced(replica(context, t, { directory }));
  first.sync.pause();
  first.runSync(`${t}.insert({id: 3})`);
  first.close();
  const db = replica(context, t, { directory, token: bob.token });
  for (const next of ["wrong", ann.token]) {
    await assert.rejects(synced(db), { code: "Denied" });
    const { state, pending } = db.sync.status();
    assert.deepEqual([state, pending, ids(db, t)], ["denied", 1, [1, 3]]);
    db.sync.setToken(next);
  }
  assert.equal((await synced(db)).runSync(`${t}.get(3)('owner')`), ann.uid);
});

test("a reopened replica works without answers, and keeps the shapes of `follow()`", async (context) => {
  const t = await createTable([{ id: 1 }, { id: 2 }, { id: 3 }]);
  const directory = mkdtempSync("data-");
  const first = replica(context, `${t}.get(1)`, { directory });
  first.sync.follow(`id => ${t}.get(id)`, 2);
  (await synced(first)).close();
  assert.throws(() => first.sync.status(), { code: "Closed" });
  const relay = await startRelay(context, server.port);
  relay.losesAnswers = true;
  const db = replica(context, `${t}.get(3)`, { directory, urls: relay.url });
  await assert.rejects(db.sync.wait({ timeoutMs: 1 }), { code: "Unreachable" });
  assert.deepEqual([ids(db, t), db.sync.status().syncedAt instanceof Date], [[2], true]);
  relay.losesAnswers = false;
  relay.cut();
  assert.deepEqual(ids(await synced(db), t), [2, 3]);
});

test("the server's indexes and types are copied, stay while offline, and give way to the application's", async (context) => {
  const t = await createTable([{ id: 1, cost: 10, n: 1 }, { id: 2, cost: 9, n: 2 }], { columns: [{ name: "cost", type: "numeric" }] });
  await server.run(`[${t}.indexCreate('n'), ${t}.indexCreate('twice', row => row('n').mul(2)), ${t}.indexWait()]`);
  const directory = mkdtempSync("data-");
  (await synced(replica(context, `${t}.getAll(1, 2, {index: 'n'})`, { directory }))).close();

  const db = replica(context, `${t}.getAll(1, 2, {index: 'n'})`, { directory });
  db.sync.pause();
  assert.deepEqual([db.runSync(`${t}.orderBy('cost')('id')`), ids(db, `${t}.getAll(4, {index: 'twice'})`)], [[2, 1], [2]]);
  assert.throws(() => write(db, `${t}.insert({cost: 'much'})`), /has the type numeric/);
  assert.match(db.runSync(`${t}.config().update({columns: []})`).first_error, /is a replica/);
  db.runSync(`[${t}.indexCreate('n'), ${t}.indexWait()]`);

  await server.run(`[${t}.indexDrop('n'), ${t}.indexDrop('twice')]`);
  db.sync.follow(`${t}.get(0)`);
  await assert.rejects(synced(db), { code: "Denied" });
  assert.deepEqual([db.runSync(`${t}.indexList()`), ids(db, t)], [["n"], [1, 2]]);
});

test("a rejected commit can be mended and sent again", async (context) => {
  const t = await createTable([{ id: 1, n: 0, title: "old" }], { merge: { n: "counter", title: "strict" } });
  const db = await synced(replica(context, t));
  db.sync.pause();
  write(db, `[${t}.get(1).update({n: 1, title: 'mine'}), ${t}.insert({id: 2})]`);
  await server.run(`[${t}.get(1).update({n: 10, title: 'theirs'}), ${t}.insert({id: 2, owner: '${ann.uid}'})]`);
  const [{ id, writes }] = (await synced(db)).sync.rejected();

  db.sync.pause();
  for (const rows of [undefined, [], [{ id: 5 }, null], [1, 2]]) assert.throws(() => db.sync.resend(id, rows), { code: "Invalid" });
  db.sync.resend(id, [writes[0].new, { id: 3 }]);
  assert.throws(() => db.sync.resend(id), /No rejected write/);
  const all = `${t}.orderBy('id').without('owner')`;
  const expected = [{ id: 1, n: 11, title: "mine" }, { id: 2 }, { id: 3 }];
  assert.deepEqual([db.runSync(all), db.sync.status().pending], [expected, 1]);
  assert.deepEqual([(await synced(db)).sync.rejected(), await server.run(all)], [[], expected]);
});

test("a rejected deletion waits until the replica has its row again", async (context) => {
  const t = await createTable([{ id: 1, open: true }], { rules: { owner: "owner", delete: "(auth, old) => old('open').not()" } });
  const db = await synced(replica(context, `${t}.filter({open: true})`));
  write(db, `${t}.get(1).delete()`);
  const [{ id }] = (await synced(db)).sync.rejected();
  await server.run(`${t}.update({open: false})`);
  await synced(db);
  assert.throws(() => db.sync.resend(id), /no longer has a row/);

  db.sync.follow(`${t}.get(1)`);
  (await synced(db)).sync.resend(id);
  assert.deepEqual([(await synced(db)).sync.rejected(), await server.run(`${t}.count()`)], [[], 0]);
});

test("a stall of the server rejects no write", async (context) => {
  const limited = await new Server().start(1000);
  context.after(() => limited.stop());
  await limited.run("r.tableCreate('busy')");
  await limited.run("r.table('busy').config().update({rules: {owner: 'owner'}})");
  // The hook makes it likely that the stall begins within a write.
  await limited.run("r.table('busy').setWriteHook((context, old, row) => row.merge({sum: r.range(row('id'), 20000).map(n => n.mod(7)).sum()}))");
  const { token } = await limited.newUser();
  const db = replica(context, "r.table('busy')", { urls: limited.url, token });
  db.sync.pause();
  for (let id = 0; id < 20; id++) db.runSync("id => r.table('busy').insert({id: id})", id);

  db.sync.resume();
  while (await limited.run("r.table('busy').isEmpty()")) await pause(1);
  limited.child.kill("SIGSTOP");
  await pause(1400);
  limited.child.kill("SIGCONT");
  assert.deepEqual([(await synced(db)).sync.rejected(), await limited.run("r.table('busy').count()")], [[], 20]);
});

test("a shape can have a function, also after a reopening", async (context) => {
  const t = await createTable([{ id: 1 }, { id: 2 }, { id: 3 }]);
  const directory = mkdtempSync("data-");
  const above = `least => ${t}.filter(row => row('id').gt(least))`;
  const first = replica(context, `${t}.filter(r.row('id').eq(1))`, { directory });
  first.sync.follow(above, 2);
  (await synced(first)).close();

  const db = replica(context, `${t}.filter(r.row('id').eq(1))`, { directory });
  assert.deepEqual(ids(db, t), [1, 3]);
  db.sync.unfollow(above.replaceAll("row", "task"), 2);
  assert.deepEqual(ids(await synced(db), t), [1]);
});

test("a write that uses the old row is merged or rejected, also after a restart", async (context) => {
  const t = await createTable([1, 2, 3].map((id) => ({ id, n: 1, tags: ["a"] })));
  const directory = mkdtempSync("data-");
  const before = await synced(open(directory, { sync: optionsFor(t) }));
  before.sync.pause();
  write(before, `${t}.get(1).update(row => ({n: row('n').add(1), tags: row('tags').setUnion(['c'])}))`);
  write(before, `r.expr([1, 2]).forEach(n => ${t}.get(2).replace(row => row.merge({n: row('n').sub(n)})))`);
  write(before, `${t}.get(3).update(row => ({n: row('n').mul(2)}))`);
  before.close();

  await server.run(`${t}.update({n: 10, tags: ['a', 'b']})`);
  const db = await synced(replica(context, t, { directory }));
  assert.deepEqual(db.runSync(`${t}.orderBy('id').map(row => [row('n'), row('tags').count()])`), [[11, 3], [7, 2], [10, 2]]);
  const [{ id, kind, writes }, ...others] = db.sync.rejected();
  assert.deepEqual([kind, writes[0].key, others], ["Conflict", 3, []]);
  db.sync.resend(id);
  assert.equal((await synced(db)).runSync(`${t}.get(3)('n')`), 2);
});

test("a new row shows estimates, and the server stores its own values", async (context) => {
  const t = await createTable([], { columns: [{ name: "owner", type: "text" }, { name: "at", type: "timestamptz", default_function: "() => r.now()" }] });
  const db = await synced(replica(context, t));
  db.sync.pause();
  write(db, `${t}.insert({id: 1})`);
  write(db, `${t}.get(1).update({text: 'a'})`);
  const shown = db.runSync(`${t}.get(1)`);
  assert.equal(shown.owner, ann.uid);

  await pause(20);
  const stored = (await synced(db)).runSync(`${t}.get(1)`);
  assert.deepEqual({ ...stored, at: shown.at }, shown);
  assert.ok(stored.at > shown.at);
});

test("a call waits in the outbox, runs once, and can be sent again after a rejection", async (context) => {
  const t = await createTable([{ id: 1, n: 0 }], { columns: [{ name: "id", type: "integer" }, { name: "n", type: "integer" }] });
  const sql = (text) => fetch(`${server.url}/api/sql`, { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ sql: text }) });
  assert.equal((await sql(`CREATE FUNCTION bump(step int) RETURNS void LANGUAGE sql AS 'UPDATE t${tables} SET n = n + step'`)).status, 200);
  const directory = mkdtempSync("data-");
  const before = await synced(open(directory, { sync: optionsFor(t) }));
  before.sync.pause();
  before.sync.call("bump", { step: 2 });
  assert.equal(before.sync.status().pending, 1);
  before.close();

  const db = await synced(replica(context, t, { directory }));
  const [{ id, kind, writes, call }] = db.sync.rejected();
  assert.deepEqual([kind, writes, call], ["Denied", [], { db: "test", name: "bump", arguments: { step: 2 } }]);
  await sql("GRANT EXECUTE ON FUNCTION bump TO PUBLIC");
  db.sync.resend(id);
  db.sync.call("bump", [3]);
  assert.deepEqual([(await synced(db)).runSync(`${t}.get(1)('n')`), db.sync.rejected()], [5, []]);
});
