// Offline writes mean what they mean online.
import { expect, onTestFinished, test } from "vitest";
import type { Client } from "../src/index.js";
import { createReplica } from "../src/sync.js";
import { merge } from "../src/sync/merge.js";
import type { RowWrite } from "../src/sync/records.js";
import { clientOf, failureOf, relayTo, useServer } from "./support.js";

const server = useServer();
const PATIENT = { timeoutMs: 120_000 };

async function pausedReplica(r: Client, table: string) {
  const local = createReplica(r, { follow: [r.table(table)], writable: true });
  onTestFinished(() => local.close());
  await local.sync.wait(PATIENT);
  await local.sync.pause();
  const catchUp = () => local.sync.resume().then(() => local.sync.wait(PATIENT));
  return { local, catchUp };
}

const BEFORE = { n: 1, m: 1, tags: ["a"], in: { n: 1 }, text: "a", own: 1 };
const MEANWHILE = { n: 10, tags: ["a", "b"], in: { n: 10 }, text: "b", own: 10, fresh: 10 };
/** An offline change, and what it makes of the server's row. Null stands for a conflict. */
const CHANGES: [(row: any) => object, object | null][] = [
  [(row) => ({ n: row("n").add(3).sub(1) }), { n: 12 }],
  [(row) => ({ in: { n: row("in")("n").add(row("m")) } }), { in: { n: 11 } }],
  [(row) => ({ fresh: row("fresh").default(0).add(1) }), { fresh: 11 }],
  [(row) => ({ tags: row("tags").setInsert("c").setDifference(["a"]) }), { tags: ["b", "c"] }],
  [(row) => ({ n: row("n"), m: row("m").mul(2) }), { m: 2 }],
  [() => ({ n: 2 }), { n: 2 }],
  [(row) => ({ own: row("own").mul(2) }), {}],
  [(row) => ({ n: row("n").mul(2) }), null],
  [(row) => ({ m: row("m").add(row("n")) }), null],
  [(row) => ({ n: row("n").add(row("n")) }), null],
  [(row) => ({ fresh: row("fresh").default(5).add(1) }), null],
  [(row) => ({ text: row("text").add("!") }), null],
];

test("a change that uses the old row is merged or rejected, by the replica as by the server", async () => {
  await server.run("r.tableCreate('posts')", "r.table('posts').config().update({merge: {own: 'max'}})");
  const r = clientOf(server);
  await r.table("posts").insert(CHANGES.map((_, id) => ({ id, ...BEFORE }))).run();
  const { local, catchUp } = await pausedReplica(r, "posts");
  for (const [id, [change]] of CHANGES.entries()) await local.table("posts").get(id).update(change as any).run();
  await r.table("posts").update(MEANWHILE).run();
  const expected = CHANGES.map(([, result], id) => ({ id, ...BEFORE, ...MEANWHILE, ...result }));

  const facts = { primary_key: "id", merge: { own: "max" as const } };
  const writes = local.sync.current!.outbox.map(({ writes }) => writes[0] as RowWrite);
  expect(writes.map((write, id) => merge({ id, ...BEFORE, ...MEANWHILE }, write, facts))).toEqual(expected);

  await catchUp();
  expect(await r.table("posts").orderBy("id").run()).toEqual(expected);
  const rejected = await local.sync.rejected();
  expect(rejected.map(({ kind, writes }) => [writes[0]!.key, kind])).toEqual(CHANGES.flatMap(([, result], id) => (result ? [] : [[id, "Conflict"]])));

  // Its value wins over the one that it has read, and its increment still adds up.
  await local.sync.resend(rejected[0]!.id);
  await local.sync.resend(rejected[1]!.id);
  await catchUp();
  expect(await r.table("posts").getAll(7, 8).orderBy("id").pluck("n", "m").run()).toEqual([{ n: 2, m: 1 }, { n: 10, m: 2 }]);
});

test("a new row shows estimates until the server has filled in its defaults", async () => {
  const r = clientOf(server);
  await r.sql`CREATE TABLE messages (id text PRIMARY KEY, body text, at timestamptz NOT NULL DEFAULT now(), day date DEFAULT current_date, author text DEFAULT current_user());
    CREATE INDEX at ON messages (at); INSERT INTO messages (id, at) VALUES ('old', '2020-01-01Z'), ('replaced', '2019-01-01Z')`.run();
  const { local, catchUp } = await pausedReplica(r, "messages");
  const messages = local.table("messages");
  const { changes } = await messages.insert([{ id: "new" }, { id: "given", at: new Date(0) }], { returnChanges: true }).run();
  const shown = changes![0]!.new_val;
  expect(shown).toEqual({ id: "new", at: expect.any(Date), day: new Date(shown.at.toISOString().slice(0, 10)), author: "admin" });
  expect(await messages.orderBy({ index: r.desc("at") }).limit(1).run()).toEqual([shown]);
  expect(local.sync.current!.outbox[0]!.writes.map((write) => write.new)).toEqual([{ id: "new" }, { id: "given", at: new Date(0) }]);

  await messages.get("new").update({ body: "edited" }).run();
  await messages.insert({ id: "replaced" }, { conflict: "replace" }).run();
  await expect.poll(() => Date.now()).toBeGreaterThan(shown.at.getTime() + 5);
  await catchUp();
  expect(await local.sync.rejected()).toEqual([]);
  const stored = await r.table("messages").get("new").run();
  expect(stored).toMatchObject({ body: "edited", author: "admin" });
  expect(stored.at.getTime()).toBeGreaterThan(shown.at.getTime());
  expect(await messages.get("new").run()).toEqual(stored);
  expect((await messages.get("replaced").run()).at.getTime()).toBeGreaterThanOrEqual(shown.at.getTime());
});

test("a call waits in the outbox, runs once and in order, and can be sent again", async () => {
  const direct = clientOf(server);
  await direct.sql`CREATE TABLE stock (id text PRIMARY KEY, count int NOT NULL CHECK (count >= 0), at timestamptz);
    CREATE FUNCTION take(item text, amount int, moment timestamptz DEFAULT NULL) RETURNS void LANGUAGE sql
      AS 'UPDATE stock SET count = count - amount, at = moment WHERE id = item'`.run();
  const relay = await relayTo(server);
  const { local, catchUp } = await pausedReplica(clientOf(relay), "stock");
  const count = async () => (await direct.table("stock").get("tea").run())?.count;

  const values = { item: "tea", amount: 2, moment: new Date(1000) };
  await local.table("stock").insert({ id: "tea", count: 3 }).run();
  await local.call("take", values);
  await local.call("test.take", ["tea", 5]);
  expect(local.sync.current!.outbox[1]).toEqual({ id: expect.any(String), writes: [], call: { db: "test", name: "take", arguments: values } });
  await catchUp();
  expect(await local.table("stock").run()).toEqual([{ id: "tea", count: 1, at: new Date(1000) }]);

  const [rejected] = await local.sync.rejected();
  expect(rejected).toMatchObject({ kind: "Invalid", writes: [], call: { name: "take", arguments: ["tea", 5] } });
  expect((await failureOf(local.sync.resend(rejected!.id, []))).kind).toBe("ReqlDriverError");
  await direct.table("stock").get("tea").update({ count: 20 }).run();
  relay.hold();
  await local.sync.resend(rejected!.id);
  await expect.poll(count).toBe(15);
  relay.cut();
  relay.isDown = false;
  await local.sync.wait(PATIENT);
  expect([await count(), await local.sync.rejected()]).toEqual([15, []]);

  for (const given of [1, null, { item: direct.uuid() }]) expect((await failureOf(local.call("take", given))).kind).toBe("ReqlDriverError");
  await local.call("absent");
  await local.sync.wait(PATIENT);
  expect(await local.sync.rejected()).toMatchObject([{ call: { name: "absent" }, message: expect.stringContaining("absent") }]);
});
