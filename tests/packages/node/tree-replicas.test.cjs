const assert = require("node:assert/strict");
const { mkdtempSync } = require("node:fs");
const { after, before, test } = require("node:test");

const { ElkynStore, open } = require("photondb");

const { Server, startRelay } = require("./server.cjs");

const RULES = { users: { $uid: { ".read": "auth.uid === $uid", name: { ".write": "auth.uid === $uid" } } } };
const server = new Server();
before(() => server.start());
after(() => server.stop());

/** Creates a tree with the data of a new user at `home`. */
async function createTree(namespace, data) {
  const { token, uid } = await server.newUser();
  await server.tree(namespace, "PUT", "/.settings/rules", { rules: RULES });
  await server.tree(namespace, "PUT", "/users", { [uid]: data, other: { name: "Bob" } });
  return { token, home: `/users/${uid}`, treeUrl: `tcp://127.0.0.1:${server.treePort}?ns=${namespace}` };
}

test("a copy of a path follows the server, under its rules", async (context) => {
  const { home, ...sync } = await createTree("live", { age: 30 });
  const db = open(undefined, { sync: { ...sync, paths: [home] } });
  context.after(() => db.close());
  const tree = db.tree("live");
  tree.set(`${home}/name`, "Ann");
  assert.deepEqual(tree.get(home), { age: 30, name: "Ann" });
  assert.equal(await server.tree("live", "GET", `${home}/name`), "Ann");
  assert.throws(() => tree.set(`${home}/age`, 20), { code: "Denied" });
  assert.throws(() => tree.get("/users/other"), { code: "Invalid" });

  const ages = tree.values(`${home}/age`);
  assert.equal((await ages.next()).value, 30);
  await server.tree("live", "PATCH", home, { age: 31 });
  assert.equal((await ages.next()).value, 31);

  db.sync.follow("/users/other");
  await assert.rejects(db.sync.wait(), { code: "Denied" });
  assert.equal(tree.get("/users/other"), null);
  db.sync.unfollow("/users/other");
  await db.sync.wait();
  await server.tree("live", "PUT", "/.settings/rules", { rules: {} });
  assert.equal((await ages.next()).value, null);
});

test("a reopened copy is readable offline, and equal data is not sent again", async (context) => {
  const data = { text: "x".repeat(200_000) };
  const { home, token } = await createTree("default", data);
  const relay = await startRelay(context, server.treePort);
  const reopen = open.bind(null, mkdtempSync("data-"), { sync: { treeUrl: relay.url, token, paths: [home] } });
  let db = reopen();
  context.after(() => db.close());
  await db.sync.wait();
  db.close();
  relay.bytes = 0;
  db = reopen();
  db.sync.pause();
  assert.deepEqual(db.tree().get(home), data);
  assert.throws(() => db.tree().set(`${home}/name`, "Ann"), { code: "Unreachable" });
  db.sync.resume();
  await db.sync.wait();
  assert.ok(relay.bytes < 10_000, `${relay.bytes} bytes`);
  assert.deepEqual(db.tree().get(home), data);

  db.sync.pause();
  await server.tree("default", "DELETE", home);
  db.sync.resume();
  await db.sync.wait();
  assert.equal(db.tree().get(home), null);
});

test("embedded stores share a server's tree, and have rules of their own", async (context) => {
  const { home, token, treeUrl } = await createTree("elkyn", { age: 30 });
  const stores = [1, 2].map(() => new ElkynStore({ mode: "embedded", clusterUrl: treeUrl, token, paths: [home] }));
  context.after(() => stores.forEach((store) => store.close()));
  const [writer, reader] = stores;
  await reader.database.sync.wait();
  reader.enableAuth("a local secret");
  reader.setupDefaultRules();
  const event = new Promise((resolve) => reader.watch(`${home}/name`, reader.createToken(home.split("/")[2])).subscribe(resolve));
  writer.set(`${home}/name`, "Ann");
  assert.equal((await event).value, "Ann");
  assert.throws(() => reader.set(`${home}/name`, "Eve"), { code: "Denied" });
  assert.deepEqual(await server.tree("elkyn", "GET", "/.settings/rules"), { rules: RULES });
  assert.throws(() => new ElkynStore({ mode: "embedded" }), /clusterUrl/);
});

test("a directory keeps only the listed paths, for one user", async (context) => {
  const { home, ...sync } = await createTree("narrowed", { age: 30, name: "Ann" });
  const directory = mkdtempSync("data-");
  let db = open(directory, { sync: { ...sync, paths: [home] } });
  context.after(() => db.close());
  await db.sync.wait();
  db.close();
  const { token } = await server.newUser();
  db = open(directory, { sync: { ...sync, token, paths: [`${home}/age`] } });
  await assert.rejects(db.sync.wait(), { code: "Denied", message: /belongs to/ });
  db.sync.follow(home);
  assert.deepEqual(db.tree("narrowed").get(home), { age: 30 });
});
