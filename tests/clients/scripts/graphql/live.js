// Subscriptions with `graphql-ws`, and its protocol with a plain socket.

const assert = require("node:assert/strict");
const { once } = require("node:events");
const { test, before } = require("node:test");
const WebSocket = require("ws");
const { ENDPOINT, configure, connect, eventually, expose, follow, keyOf, metric, refused, reql, sql, value } = require("./support");

const INIT = { type: "connection_init" };

before(async () => {
  await sql(`CREATE TABLE rooms (id int PRIMARY KEY, name text); INSERT INTO rooms VALUES (1, 'tea');
    CREATE TABLE posts (id int PRIMARY KEY, room int REFERENCES rooms, author text, votes int); CREATE INDEX ON posts (votes)`);
  await expose("rooms", "posts");
  await configure("rooms", { rules: { read: true } });
  await configure("posts", { rules: { owner: "author" } });
});

test("changes have both versions with their relations", async (context) => {
  const feed = await follow(connect(context, await keyOf("ann")), "subscription { postsChanges(where: {votes: {gt: 0}}) { old { votes } new { votes roomRef { name } } } }");
  await sql("INSERT INTO posts VALUES (1, 1, 'bob', 1), (2, 1, 'ann', 1)");
  await sql("UPDATE posts SET votes = 2, room = NULL");
  await sql("UPDATE posts SET votes = 0, room = 1");
  await feed.reaches({ old: { votes: 2 }, new: null });
  assert.deepEqual(feed.values.slice(0, -1), [{ old: null, new: { votes: 1, roomRef: { name: "tea" } } }, { old: { votes: 1 }, new: { votes: 2, roomRef: null } }]);
});

test("a relation of a change follows the current rules", async (context) => {
  const feed = await follow(connect(context, await keyOf("ann")), "subscription { postsChanges { new { roomRef { name } } } }");
  await sql("UPDATE posts SET votes = 3");
  await feed.reaches({ new: { roomRef: { name: "tea" } } });
  await configure("rooms", { rules: { read: [{ field: "name", value: "none" }] } });
  await sql("UPDATE posts SET votes = 0");
  await eventually(() => assert.ok(feed.error || feed.values.length > 1));
  assert.ok(!feed.values[1]?.new.roomRef);
});

test("after new rules, a list reloads and changes end", async (context) => {
  const client = connect(context, await keyOf("ann"));
  const list = await follow(client, "subscription { posts { nodes { id } } }");
  const changes = await follow(client, "subscription { postsChanges { new { id } } }");
  await list.reaches({ nodes: [{ id: 2 }] });
  await configure("posts", { rules: { read: true } });
  await list.reaches({ nodes: [{ id: 1 }, { id: 2 }] });
  assert.match(await changes.ended(), /rules have changed/);
  await configure("posts", { rules: null });
  assert.match(await list.ended(), /posts/);
});

test("after skipped changes, a list reloads and changes end", async (context) => {
  await sql("CREATE TABLE bulk (id int PRIMARY KEY, n int, body text); INSERT INTO bulk SELECT n, 0, repeat('x', 100000) FROM generate_series(1, 20) n");
  await configure("bulk", { graphql: {}, rules: { read: true } });
  let socket;
  const client = connect(context, await keyOf("ann"), { on: { opened: (opened) => (socket = opened) } });
  const list = await follow(client, "subscription { bulk(first: 1) { nodes { n } } }");
  const changes = await follow(client, "subscription { bulkChanges { new { body } } }");
  socket.pause();
  for (let round = 0; round < 20; round++) await reql('r.table("bulk").update(row => ({n: row("n").add(1)}))');
  socket.resume();
  assert.match(await changes.ended(), /skipped/);
  await list.reaches({ nodes: [{ n: 20 }] });
});

test("a list with a relation moves from one mutation to another", async (context) => {
  const { values } = await follow(connect(context), "subscription { posts { nodes { votes roomRef { id } } } }");
  for (let votes = 1; votes <= 50; votes++) await value("mutation ($votes: Int) { updatePosts(where: {}, set: {votes: $votes}) { count } }", { votes });
  await eventually(() => assert.equal(values.at(-1).nodes[1].votes, 50));
  for (const { nodes } of values) assert.deepEqual(nodes[0], nodes[1]);
});

test("what cannot be followed is refused with its remedy", async (context) => {
  const client = connect(context);
  assert.match(await (await follow(client, "subscription { posts(orderBy: {votes: ASC}) { nodes { id } } }")).ended(), /index.*isNull: false/);
  await refused(/WebSocket/, "subscription { posts { nodes { id } } }");
  const feed = await follow(client, "subscription { roomsChanges { new { id } } }");
  await configure("rooms", { graphql: null });
  await sql("INSERT INTO rooms VALUES (2, 'hidden')");
  assert.match(await feed.ended(), /roomsChanges/);
});

test("mistakes close the socket with the codes of the protocol", async () => {
  const subscribe = { id: "1", type: "subscribe", payload: { query: "subscription { postsChanges { new { id } } }" } };
  for (const [code, messages, options] of [
    [4408, []],
    [4401, [{ type: "ping" }, subscribe]],
    [4403, [{ ...INIT, payload: { token: "wrong" } }]],
    [4403, [INIT], { origin: "http://other.invalid" }],
    [4429, [INIT, subscribe, { id: "1", type: "complete" }, subscribe, INIT]],
    [4409, [INIT, subscribe, subscribe]],
    [4400, [INIT, { type: "subscribe" }]],
  ]) {
    const socket = new WebSocket(ENDPOINT, "graphql-transport-ws", options);
    await once(socket, "open");
    for (const message of messages) socket.send(JSON.stringify(message));
    assert.equal((await once(socket, "close"))[0], code);
  }
  await assert.rejects(once(new WebSocket(ENDPOINT, "graphql-ws"), "open"), /400/);
});

test("no changefeed is left", () => eventually(async () => assert.equal(await metric("photondb_feeds_open"), 0)));
