import { readFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import type { Client } from "../src/index.js";
import { createReplica, type ReplicaOptions } from "../src/sync.js";
import { merge } from "../src/sync/merge.js";
import { BINARY, execute, Server } from "./servers.js";
import { clientOf, failureOf, relayTo, seeded, useServer, watch } from "./support.js";

const server = useServer();
const PATIENT = { timeoutMs: 120_000 };

async function replicaOf(r: Client, table: string, options: ReplicaOptions = {}) {
  const local = createReplica(r, { follow: [r.table(table)], writable: true, ...options });
  onTestFinished(() => local.close());
  await local.sync.wait(PATIENT);
  return local;
}

test("reads and writes have the results of the server", async () => {
  await server.run("r.tableCreate('mixed')", "r.table('mixed').indexCreate('a')", "r.table('mixed').indexWait()");
  const r = clientOf(server);
  const random = seeded(7);
  const values = [0, 1, -2.5, "", "é", "😀", true, null, [1], [1, "x"], { x: 1, y: 2 }, new Date(5), new Uint8Array([1])];
  await r.table("mixed").insert(Array.from({ length: 80 }, (_, id) => ({ id, b: random(3), ...(id % 9 ? { a: values[random(values.length)] } : {}) }))).run();
  const local = await replicaOf(r, "mixed");
  const reads: ((table: any) => any)[] = [
    (table) => table.get(3),
    (table) => table.get("absent"),
    (table) => table.getAll(1, 2, 1).count(),
    (table) => table.getAll("é", [1], new Date(5), { index: "a" }).orderBy("id"),
    (table) => table.between(r.minval, "é", { index: "a", rightBound: "closed" }).orderBy("id"),
    (table) => table.between([1], [1, r.maxval], { index: "a", leftBound: "open" }).orderBy("id"),
    (table) => table.orderBy({ index: r.desc("a") }).skip(3).limit(40),
    (table) => table.orderBy(r.desc("b"), "a", "id"),
    (table) => table.filter({ a: { x: 1 } }).orderBy("id"),
    (table) => table.filter({ a: null }).count(),
  ];
  for (const read of reads) expect(await read(local.table("mixed")).run(), String(read)).toEqual(await read(r.table("mixed")).run());

  await server.run("r.tableCreate('twin')", "r.table('twin').insert(r.table('mixed'))");
  const writes: ((table: any) => any)[] = [
    (table) => table.insert([{ id: [new Date(7), "k"] }, { id: 1, c: { d: 1 } }], { conflict: "update" }),
    (table) => table.get(1).update((row: any) => ({ b: row("b").add(2).sub(1), c: { e: row("no").default([1]).setInsert(2).setDifference([1]) } }), { returnChanges: true }),
    (table) => table.get(1).update({ a: r.literal(), c: { d: r.literal({ z: 1 }) } }),
    (table) => table.get(2).replace({ id: 2 }),
    (table) => table.get("absent").update({ a: 1 }),
    (table) => table.filter({ b: 0 }).delete(),
  ];
  for (const write of writes) expect(await write(local.table("mixed")).run(), String(write)).toEqual(await write(r.table("twin")).run());
  await local.sync.wait(PATIENT);
  const expected = await r.table("twin").orderBy("id").run();
  expect(await r.table("mixed").orderBy("id").run()).toEqual(expected);
  expect(await local.table("mixed").run()).toEqual(expected);

  const table = local.table("mixed");
  for (const query of [table.pluck("id"), table.filter((row) => row("b").mod(2).eq(1)), table.filter({ a: 1 }, { default: true }), table.changes(), local.table("twin")]) {
    expect((await failureOf(query.run())).kind).toBe("ReqlDriverError");
  }
  expect((await failureOf(table.insert([{ id: "new" }, { id: 2 }]).run())).kind).toBe("WriteFailed");
  expect(await table.get("new").run()).toBeNull();
});

test("the SDK and the server merge alike", async () => {
  const cases: { rules: any; current: any; old: any; new: any; result: any }[] = JSON.parse(readFileSync(new URL("merges.json", import.meta.url), "utf8"));
  await server.run("r.tableCreate('merged')");
  const r = clientOf(server);
  const local = await replicaOf(r, "merged");
  for (const [id, each] of cases.entries()) {
    const [current, old, next, result] = [each.current, each.old, each.new, each.result === "conflict" ? each.current : each.result].map((row) => row && { id, ...row });
    expect(merge(current ?? undefined, { db: "", table: "", key: id, old, new: next }, { primary_key: "id", merge: each.rules }) ?? null, `case ${id}`).toEqual(result);
    await r.table("merged").config().update({ merge: r.literal(each.rules) }).run();
    await r.table("merged").get(id).replace(old).run();
    await local.sync.wait(PATIENT);
    await local.sync.pause();
    await local.table("merged").get(id).replace(next).run();
    await r.table("merged").get(id).replace(current).run();
    await local.sync.resume();
    await local.sync.wait(PATIENT);
    expect([await r.table("merged").get(id).run(), await local.table("merged").get(id).run()], `case ${id}`).toEqual([result, result]);
    expect((await local.sync.rejected()).filter(({ writes }) => writes[0]!.key === id).map(({ kind }) => kind)).toEqual(each.result === "conflict" ? ["Conflict"] : []);
  }
});

test("a write whose answer is lost applies once", async () => {
  await server.run("r.tableCreate('counted')", "r.table('counted').config().update({merge: {n: 'counter'}})", "r.table('counted').insert({id: 1, n: 0})");
  const relay = await relayTo(server);
  const local = await replicaOf(clientOf(relay), "counted");
  const shown = watch(local.table("counted").get(1));
  relay.hold();
  await local.table("counted").get(1).update((row) => ({ n: row("n").add(1) })).run();
  await expect.poll(() => server.run("r.table('counted').get(1)('n')")).toBe(1);
  relay.cut();
  relay.isDown = false;
  await local.sync.wait(PATIENT);
  expect(await server.run("r.table('counted').get(1)('n')")).toBe(1);
  expect(shown.states.slice(1).map(({ data }) => data.n)).toEqual(shown.states.slice(1).map(() => 1));
});

test("a write whose answer is lost does not apply again after a dump and a restore", async () => {
  const old = await new Server().start();
  onTestFinished(() => old.remove());
  await old.run("r.tableCreate('moved')", "r.table('moved').config().update({merge: {n: 'counter'}})", "r.table('moved').insert({id: 1, n: 0})");
  const relay = await relayTo(old);
  const local = await replicaOf(clientOf(relay), "moved");
  const add = (amount: number) => local.table("moved").get(1).update((row) => ({ n: row("n").add(amount) })).run();
  relay.hold();
  await add(1);
  await expect.poll(() => old.run("r.table('moved').get(1)('n')")).toBe(1);
  relay.cut();
  await add(10);

  const addressOf = async (target: Server) => `127.0.0.1:${await target.run("r.db('rethinkdb').table('server_status')(0)('network')('reql_port')")}`;
  const file = `${old.directory}/dump.tar.gz`;
  await execute(BINARY, ["dump", "-c", await addressOf(old), "-e", "test", "-f", file]);
  await execute(BINARY, ["restore", "-c", await addressOf(server), file]);
  relay.target = server;
  relay.isDown = false;
  await local.sync.wait(PATIENT);
  expect([await server.run("r.table('moved').get(1)('n')"), await local.table("moved").get(1).run()]).toEqual([11, { id: 1, n: 11 }]);
  expect((await local.sync.rejected()).map(({ kind }) => kind)).toEqual(["OutcomeUnknown"]);
});

test("a write that the server cannot read is rejected, and does not block the next", async () => {
  await server.run("r.tableCreate('odd')");
  const local = await replicaOf(clientOf(server), "odd");
  for (const value of ["half \ud83d", { $reql_type$: "GEOMETRY" }, "fine"]) await local.table("odd").insert({ value }).run();
  await local.sync.wait(PATIENT);
  expect(await server.run("r.table('odd')('value')")).toEqual(["fine"]);
  expect((await local.sync.rejected()).map(({ kind }) => kind)).toEqual(["Invalid", "Invalid"]);
});

test("an insert without a key fails at once if the table takes no UUID", async () => {
  await server.run("r.tableCreate('numbered', {columns: [{name: 'id', type: 'serial'}]})");
  const local = await replicaOf(clientOf(server), "numbered");
  await local.sync.pause();
  expect((await failureOf(local.table("numbered").insert([{ id: 1 }, {}]).run())).message).toContain("needs the primary key `id`");
  await local.table("numbered").insert({ id: 2 }).run();
  await local.sync.resume();
  await local.sync.wait(PATIENT);
  expect([await local.sync.rejected(), await server.run("r.table('numbered')")]).toEqual([[], [{ id: 2 }]]);
});

test("changes of a row whose insert is rejected leave the other row with its key alone", async () => {
  await server.run("r.tableCreate('taken')");
  const local = await replicaOf(clientOf(server), "taken");
  const table = local.table("taken");
  await local.sync.pause();
  for (const write of [table.insert({ id: 1 }), table.get(1).update({ by: "me" }), table.get(1).delete()]) await write.run();
  await server.run("r.table('taken').insert({id: 1, by: 'other'})");
  await local.sync.resume();
  await local.sync.wait(PATIENT);
  await table.get(1).update({ seen: true }).run();
  await local.sync.wait(PATIENT);
  expect((await local.sync.rejected()).map(({ kind }) => kind)).toEqual(["Conflict", "Conflict", "Conflict"]);
  expect(await server.run("r.table('taken')")).toEqual([{ id: 1, by: "other", seen: true }]);
});

test("a replica follows the logins of its client", async () => {
  await server.run("r.tableCreate('owned')", "r.table('owned').config().update({rules: {owner: 'user'}})", "r.tableCreate('closed')");
  await server.request("PATCH", "auth/settings", { signup: true });
  const r = clientOf(server);
  const { uid } = await r.auth.signUp("ida@example.com", "a long password");
  const local = await replicaOf(r, "owned");
  const shown = watch(local.table("owned"));
  await local.table("owned").insert({ id: 1 }).run();
  await shown.shows([{ id: 1, user: uid }]);
  expect((await failureOf(local.table("owned").insert({ text: "x".repeat(2 << 20) }).run())).message).toContain("too large");
  await local.sync.follow(r.table("closed"));
  expect((await failureOf(local.sync.wait(PATIENT))).kind).toBe("Denied");
  await local.sync.unfollow(r.table("closed"));
  await local.sync.wait(PATIENT);
  await local.sync.pause();
  expect((await failureOf(local.sync.wait({ timeoutMs: 1 }))).kind).toBe("Unreachable");
  await local.table("owned").insert({ id: 2 }).run();
  await r.auth.logOut();
  expect(shown.live.state.data).toBeUndefined();
  expect((await failureOf(local.table("owned").insert({ id: 3 }).run())).kind).toBe("Unauthorized");
  await r.auth.signUp("max@example.com", "a long password");
  await shown.shows([]);
  const reader = await replicaOf(r, "owned", { writable: false });
  expect((await failureOf(reader.table("owned").insert({}).run())).message).toContain("The replica is read-only");
  await r.auth.logIn("ida@example.com", "a long password");
  await shown.shows([{ id: 1, user: uid }, { id: 2, user: uid }]);
});

const OPEN = "{read: true, insert: true, update: true, delete: true}";

async function guestOf(): Promise<Client> {
  await server.request("PATCH", "auth/settings", { guests: true });
  const r = clientOf(server);
  await r.auth.logInAsGuest();
  return r;
}

test("while a table is paused, writes wait and rows stay", async () => {
  const setRules = (rules: string) => server.run(`r.table('deployed').config().update({rules: ${rules}})`);
  await server.run("r.tableCreate('deployed')", "r.table('deployed').insert({id: 0})");
  await setRules(OPEN);
  const local = await replicaOf(await guestOf(), "deployed");

  await setRules("{paused: true}");
  await local.table("deployed").insert({ id: 1 }).run();
  await expect.poll(() => local.sync.current?.error ?? "").toContain("is paused");
  expect(await local.table("deployed").count().run()).toBe(2);

  await setRules(OPEN);
  await local.sync.wait(PATIENT);
  expect([await local.sync.rejected(), await server.run("r.table('deployed').count()")]).toEqual([[], 2]);
});

test("while the index of a rule is replaced, writes wait and rows stay", async () => {
  const rules = { with: { teams: "auth => r.table('teams').getAll(true, {index: 'open'})('id')" }, read: true, insert: "(auth, row) => auth('teams').contains(row('team'))" };
  const createIndex = ["r.table('teams').indexCreate('open')", "r.table('teams').indexWait()"];
  await server.run("r.tableCreate('teams')", "r.table('teams').insert({id: 1, open: true})", ...createIndex);
  await server.run("r.tableCreate('ruled')", "r.table('ruled').insert({id: 0})", `r.table('ruled').config().update({rules: ${JSON.stringify(rules)}})`);
  const local = await replicaOf(await guestOf(), "ruled");

  await local.sync.pause();
  await local.table("ruled").insert({ id: 1, team: 1 }).run();
  const setRules = (value: unknown) => `r.table('ruled').config().update({rules: ${JSON.stringify(value)}})`;
  await server.run(setRules(null), "r.table('teams').indexDrop('open')", setRules(rules));
  await local.sync.resume();
  await expect.poll(() => local.sync.current?.error ?? "").toContain("`open`");
  expect(await local.table("ruled").count().run()).toBe(2);

  await server.run(...createIndex);
  await local.sync.wait(PATIENT);
  expect([await local.sync.rejected(), await server.run("r.table('ruled').count()")]).toEqual([[], 2]);
});

test("a shape keeps its rows without its index, and loses them without access", async () => {
  await server.run("r.tableCreate('kept')", `r.table('kept').config().update({rules: ${OPEN}})`, "r.table('kept').insert({id: 1, n: 1})");
  await server.run("r.table('kept').indexCreate('n')", "r.table('kept').indexCreate('salted', row => row('name').add('a secret'))", "r.table('kept').indexWait()");
  const r = await guestOf();
  const local = await replicaOf(r, "kept", { follow: [r.table("kept").getAll(1, { index: "n" })] });
  expect((await failureOf(local.table("kept").getAll("", { index: "salted" }).run())).message).toContain("has no index `salted`");

  await server.run("r.table('kept').indexDrop('n')");
  expect((await failureOf(local.sync.wait(PATIENT))).message).toContain("`n`");
  expect(await local.table("kept").count().run()).toBe(1);

  await server.run("r.table('kept').config().update({rules: r.literal()})");
  expect((await failureOf(local.sync.wait(PATIENT))).kind).toBe("Denied");
  expect(await local.table("kept").count().run()).toBe(0);
});

test("the shapes of two devices do not count as changefeeds", async () => {
  await server.run("r.tableCreate('many')", `r.table('many').config().update({rules: ${OPEN}})`, "r.table('many').insert(r.range(110).map(id => ({id: id})))");
  const r = await guestOf();
  const follow = Array.from({ length: 110 }, (_, id) => r.table("many").get(id));
  for (const local of [await replicaOf(r, "many", { follow }), await replicaOf(r, "many", { follow })]) expect(await local.table("many").count().run()).toBe(110);
  await watch(r.table("many").get(1)).shows({ id: 1 });
});

test("a deep row is refused for a user, and stops no reader if an administrator stores it", async () => {
  await server.run("r.tableCreate('deep')", `r.table('deep').config().update({rules: ${OPEN}})`);
  const r = await guestOf();
  const post = (depth: number, headers = {}) =>
    fetch(`${server.url}/api/tables/deep/documents`, { method: "POST", headers: { "Content-Type": "application/json", ...headers }, body: `{"id": ${depth}, "v": ${"[".repeat(depth - 1)}${"]".repeat(depth - 1)}}` });
  const asUser = { Authorization: `Bearer ${await r.auth.accessToken()}` };
  await post(500, asUser);
  expect(await (await post(501, asUser)).text()).toContain("nested 500 levels");
  await post(10_000);

  const local = await replicaOf(r, "deep");
  expect((await r.table("deep").orderBy("id").run()).map(({ id }) => id)).toEqual([500, 10_000]);
  expect((await local.table("deep").run()).map(({ id }) => id)).toEqual([500]);
  expect(await local.sync.status()).toMatchObject({ state: "live", error: expect.stringContaining("The row 10000") });

  await local.table("deep").update({ seen: true }).run();
  await server.run("r.table('deep').get(10000).delete()");
  await local.sync.wait(PATIENT);
  expect(local.sync.current).toMatchObject({ error: null, rejected: [] });
});

test("writes are merged in their stored forms, also those from before the first connection", async () => {
  const r = clientOf(server);
  await r.sql`CREATE TABLE bids (id uuid PRIMARY KEY, best numeric, least bigint, longest interval, users uuid[])`.run();
  await server.run("r.table('bids').config().update({merge: {best: 'max', least: 'min', longest: 'max', users: 'set'}})");
  const id = "ABCDEF01-2345-4789-8BCD-EF0123456789";
  const other = id.replace("01", "02");
  const local = createReplica(r, { follow: [r.table("bids")], writable: true });
  const bids = local.table("bids");
  const worse = { best: "9", least: "-9007199254740993", longest: "P9D" };

  await local.sync.pause();
  await bids.insert([{ id, best: 10, least: "-9007199254740994", longest: "P10D", users: [id] }, { id: other }]).run();
  await bids.get(id).update({ ...worse, users: [] }).run();
  await bids.get(other).delete().run();
  await local.sync.resume();
  await local.sync.wait(PATIENT);
  const expected = [{ id: id.toLowerCase(), best: "10.0000000000", least: "-0009007199254740994", longest: "P10D", users: [] }];
  expect([await local.sync.rejected(), await server.run("r.table('bids')")]).toEqual([[], expected]);

  await local.sync.pause();
  await bids.update(worse).run();
  expect(await bids.run()).toEqual(expected);
});

test("writes to a renamed column are rejected, and can be mended and sent again", async () => {
  const r = clientOf(server);
  await r.sql`CREATE TABLE renamed (id int PRIMARY KEY, title text, n int, at timestamptz)`.run();
  await server.run("r.table('renamed').config().update({merge: {n: 'counter'}})", "r.table('renamed').insert({id: 1, n: 0, at: '2030-01-01T00:00:00.000001Z'})");
  const local = await replicaOf(r, "renamed");
  const table = local.table("renamed");

  await local.sync.pause();
  for (const write of [table.get(1).update({ title: "a", n: 1 }), table.insert({ id: 2, title: "b" }), table.insert({ id: 3, extra: true })]) await write.run();
  await r.sql`ALTER TABLE renamed RENAME title TO name`.run();
  // This copies the table.
  await r.sql`ALTER TABLE renamed ALTER n TYPE bigint USING n + 10`.run();
  await local.sync.resume();
  await local.sync.wait(PATIENT);
  const rejected = await local.sync.rejected();
  expect(rejected.map(({ kind }) => kind)).toEqual(["Conflict", "Conflict"]);

  for (const { id, writes } of rejected) {
    for (const rows of [[], [{}], [{ id: 3 }]]) await failureOf(local.sync.resend(id, rows));
    const { title, ...others } = writes[0]!.new as any;
    await local.sync.resend(id, [{ ...others, name: title }]);
    expect((await failureOf(local.sync.resend(id))).message).toBe("No rejected write has this id.");
  }
  await local.sync.wait(PATIENT);
  expect(await local.sync.rejected()).toEqual([]);
  expect(await server.run("r.table('renamed').orderBy('id')")).toMatchObject([{ name: "a", n: 11, at: { epoch_time: 1_893_456_000.000_001 } }, { name: "b" }, { extra: true }]);
});

test("a query of related rows follows both of its tables", async () => {
  await server.run("r.tableCreate('parents')", "r.tableCreate('children')", "r.table('children').indexCreate('parent')", "r.table('children').indexWait()");
  await server.run("r.table('parents').insert([{id: 1, open: true}, {id: 2}])", "r.table('children').insert([{id: 'a', parent: 1}, {id: 'b', parent: 2}])");
  const r = clientOf(server);
  const local = await replicaOf(r, "parents", { follow: [r.table("parents"), r.table("children")] });
  const children = local.table("children").getAll(r.args(local.table("parents").filter({ open: true })("id")), { index: "parent" });
  const shown = watch(children);
  const parents = watch(local.table("parents").getAll(r.args(children("parent").coerceTo("array"))));
  await shown.shows([{ id: "a", parent: 1 }]);

  await local.table("parents").get(2).update({ open: true }).run();
  await server.run("r.table('parents').get(1).delete()");
  await shown.shows([{ id: "b", parent: 2 }]);
  await parents.shows([{ id: 2, open: true }]);
});

test("a rejected write waits until the replica has its row again", async () => {
  await server.run("r.tableCreate('left')", "r.table('left').insert([{id: 1, open: true}, {id: 2, open: true}])");
  await server.run("r.table('left').setWriteHook((context, old, row) => r.error('not now'))");
  const r = clientOf(server);
  const local = await replicaOf(r, "left", { follow: [r.table("left").filter({ open: true })] });
  await local.table("left").get(1).update({ n: 1 }).run();
  await local.table("left").get(2).delete().run();
  await local.sync.wait(PATIENT);

  await server.run("r.table('left').setWriteHook(null)", "r.table('left').update({open: false})");
  await local.sync.wait(PATIENT);
  const rejected = await local.sync.rejected();
  for (const { id } of rejected) expect((await failureOf(local.sync.resend(id))).message).toContain("no longer has a row");

  await local.sync.follow(r.table("left"));
  await local.sync.wait(PATIENT);
  for (const { id } of rejected) await local.sync.resend(id);
  await local.sync.wait(PATIENT);
  expect([rejected.length, await r.table("left").run()]).toEqual([2, [{ id: 1, open: false, n: 1 }]]);
});
