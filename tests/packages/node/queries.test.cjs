const assert = require("node:assert/strict");
const { createHmac } = require("node:crypto");
const { once } = require("node:events");
const { mkdtempSync, rmSync } = require("node:fs");
const { tmpdir } = require("node:os");
const { join } = require("node:path");
const { test } = require("node:test");
const { pathToFileURL } = require("node:url");

const { ElkynStore, open } = require("photondb");
const r = require("rethinkdb");

const template = open();
template.runSync("r.tableCreate('t')");
const INSERT = "row => r.table('t').insert(row)";

function withDatabase(name, work) {
  test(name, async (context) => {
    const db = template.clone();
    context.after(() => db.close());
    await work(db);
  });
}

withDatabase("values return as they were sent", async (db) => {
  const row = { id: Buffer.from([0, 255]), at: new Date(1234567), list: [15, ["t"]], text: '"]\n\\😀' };
  await db.run(INSERT, row);
  assert.deepEqual(db.runSync("(table, id) => r.table(table).get(id)", "t", row.id), row);
  assert.deepEqual(await db.run("r.range(1).group(n => n).count()"), [{ group: 0, reduction: 1 }]);
  const cycle = {};
  cycle.cycle = cycle;
  const opaque = [new Map(), new Set().keys(), /a/, new Error("a"), new Blob(["a"]), Promise.resolve()];
  for (const wrong of [undefined, NaN, [undefined], Array(3).fill(1, 2), new Date(NaN), 1n, cycle, { at: r.now() }, ...opaque]) {
    await assert.rejects(db.run("x => x", wrong), TypeError);
    assert.throws(() => db.tree().set("/a", wrong), TypeError);
  }
  const { buffer } = Uint8Array.of(1, 2);
  const arrays = [buffer, new DataView(buffer, 1), Float32Array.of(0.5)];
  assert.deepEqual(db.runSync("x => x", arrays), [Buffer.of(1, 2), Buffer.of(2), [0.5]]);
  for (const bytes of [buffer, row.id]) assert.throws(() => db.tree().set("/a", bytes), /binary/);
  assert.equal(template.runSync("r.table('t').count()"), 0);
});

withDatabase("undefined never selects more", (db) => {
  assert.throws(() => db.withOptions({ auth: undefined }), /visitor/);
  assert.throws(() => db.runSync("x => r.table('t').filter(x).delete()", { owner: undefined }), /`owner`/);
  assert.throws(() => db.tree().get("/", { orderBy: "owner", equalTo: undefined }), /`equalTo`/);
});

test("a directory can be a URL", () => {
  const db = open(pathToFileURL("by url"));
  db.tree().set("/a", 1);
  db.close();
  assert.equal(open("by url").tree().get("/a"), 1);
});

withDatabase("errors have codes", async (db) => {
  await assert.rejects(db.run(r.now()), /db\.connect/);
  await assert.rejects(db.run("r.error('mine')"), { name: "PhotonError", code: "ReqlUserError", message: "mine", reason: "other" });
  await assert.rejects(db.run("r.table('none')"), { code: "ReqlOpFailedError", reason: "no_table" });
  await assert.rejects(db.withOptions({ arrayLimit: 1 }).run("r.range(2).coerceTo('array')"), /limit/);
  assert.throws(() => db.as("wrong").runSync("1"), { code: "Credential" });
  assert.throws(() => db.as(undefined), TypeError);
  assert.throws(() => open("unused", { cache: 1 }), /no option `cache`/);
  assert.throws(() => open("unused", { cacheSize: 1 }), /at least 16/);
  const { call, root } = require("photondb/bindings/node/dist/native");
  assert.throws(() => call(root, "panic", "on purpose"), { code: "Panic" });
  assert.equal(db.runSync("1"), 1);
});

withDatabase("queries, cursors and timers run concurrently", async (db) => {
  const numbers = [...Array(100).keys()];
  assert.deepEqual(await Promise.all(numbers.map((n) => db.run("n => r.range(n).count()", n))), numbers);
  const cursor = await db.withOptions({ maxBatchRows: 7 }).cursor("r.range(100)");
  assert.deepEqual(await Promise.all(numbers.map(async () => (await cursor.next()).value)), numbers);
  setTimeout(() => db.runSync(INSERT, { id: 1 }));
  while ((await db.run("r.table('t').get(1)")) === null);
});

withDatabase("closing ends what waits", async (db) => {
  const [first, second] = [db.runSync("r.table('t').changes()"), await db.run("r.table('t').changes()")];
  const ended = first.next();
  first.close();
  assert.equal((await ended).done, true);
  const pending = [second.next(), db.run("r.range(1e15).filter(n => n.lt(0)).count()")];
  db.close();
  await Promise.all([...pending, db.run("1"), db.connect(r)].map((call) => assert.rejects(call, { code: "Closed" })));
});

withDatabase("the official driver", async (db) => {
  const conn = await db.connect(r, { db: "rethinkdb" });
  await conn.reconnect();
  assert.ok((await r.tableList().run(conn)).includes("jobs"));
  conn.use("test");
  const feed = await r.table("t").changes().run(conn);
  const row = { id: 1, text: "x".repeat(1e6) };
  await r.table("t").insert(row).run(conn, { noreply: true });
  assert.deepEqual((await feed.next()).new_val, row);
  await assert.rejects(async () => r.error("mine").run(conn), r.Error.ReqlUserError);
  await (await db.connect(r)).close({ noreplyWait: false });
  db.close();
  await Promise.all([assert.rejects(async () => feed.next(), /closed/), once(conn, "close")]);
});

withDatabase("rethinkdbdash on a socket and with a pool", async (db) => {
  const single = require("rethinkdbdash")({ pool: false });
  const conn = await single.connect({ connection: db.socket() });
  await single.table("t").insert({ id: 1 }).run(conn);
  await conn.close();
  const pooled = require("rethinkdbdash")({ ...db.listen(), buffer: 2, max: 2, silent: true });
  assert.deepEqual(await pooled.table("t"), [{ id: 1 }]);
  await pooled.getPoolMaster().drain();
});

withDatabase("the events of a tree", async (db) => {
  const tree = db.tree("chat");
  const events = tree.watch("/room");
  const next = async () => (await events.next()).value;
  assert.deepEqual(await next(), { type: "put", path: "/", data: null });
  const key = tree.push("/room", { text: "hello" });
  assert.deepEqual(await next(), { type: "put", path: `/${key}`, data: { text: "hello" } });
  tree.update("/room", { topic: "tea" });
  assert.deepEqual(await next(), { type: "patch", path: "/", data: { topic: "tea" } });
  tree.remove(`/room/${key}`);
  assert.deepEqual(tree.get(), { room: { topic: "tea" } });
  assert.throws(() => tree.set("/a.b", 1), { code: "Invalid" });
  assert.throws(() => db.as(tree.createToken("ann")).tree(), { code: "Credential" });
});

test("ElkynStore", async () => {
  const store = new ElkynStore();
  store.setString("/users/bob/name", "Bob");
  assert.throws(() => store.createToken("ann"), /enableAuth/);
  store.enableAuth("secret");
  store.setupDefaultRules();
  const token = store.createToken("ann", "ann@example.com");
  const event = new Promise((resolve) => store.watch("/users/ann/*", token).subscribe(resolve));
  store.set("/users/ann/age", 30, token);
  assert.deepEqual({ ...(await event), timestamp: 0 }, { type: "change", path: "/users/ann/age", value: 30, timestamp: 0 });
  assert.equal(store.getString("/users/ann", token), '{"age":30}');
  assert.throws(() => store.delete("/users/bob", token), { message: "Access denied" });
  assert.throws(() => store.get("/users/ann"), { message: "Access denied" });
  assert.throws(() => store.get("/users/ann", "wrong"), { message: "Authentication failed" });
  store.close();
});

function sign(claims, secret = "secret", alg = "HS256") {
  const signed = [{ alg }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${signed}.${alg === "none" ? "" : createHmac("sha256", secret).update(signed).digest("base64url")}`;
}

test("a standalone ElkynStore keeps its data in ./data", (context) => {
  const [before, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), "photondb-elkyn-"))];
  process.chdir(folder);
  context.after(() => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });
  const first = new ElkynStore({ mode: "standalone" });
  first.set("/a", 1);
  first.close();
  const second = new ElkynStore("data");
  assert.equal(second.get("/a"), 1);
  second.close();
});

test("ElkynStore accepts exactly the tokens of its secret", () => {
  const store = new ElkynStore();
  for (const wrong of [undefined, ""]) assert.throws(() => store.enableAuth(wrong), /secret/);
  store.enableAuth("secret");
  store.set("/a", 1);
  const ann = { uid: "ann", email: "ann@example.com" };
  const refuses = (token) => assert.throws(() => store.get("/a", token), { message: "Authentication failed" });
  for (const claims of [{ exp: 1 }, { exp: "never" }, { nbf: 1e11 }, { uid: "" }]) refuses(sign({ ...ann, ...claims }));
  [sign(ann, "other"), sign(ann, "", "none"), store.database.tree().createToken("ann")].forEach(refuses);
  store.enableRules({ rules: { ".read": "auth.uid === 'ann' && auth.email === 'ann@example.com'" } });
  const tokens = [store.createToken(ann.uid, ann.email), sign({ ...ann, sub: "7" }), sign({ sub: "ann", email: ann.email })];
  for (const token of tokens) assert.equal(store.get("/a", token), 1);
  assert.throws(() => store.get("/a", sign({ uid: "admin" })), { code: "Denied" });
  assert.throws(() => store.database.asSigned(sign(ann), "secret").runSync("1"), { code: "Credential" });
  store.enableAuth("another secret");
  tokens.forEach(refuses);
  store.close();
});
