import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { beforeAll, expect, test } from "vitest";
import { generate } from "../scripts/generate.js";
import { Connection, createClient } from "../src/index.js";
import { compare } from "../src/values.js";
import { clientOf, failureOf, relayTo, seeded, useServer } from "./support.js";

const server = useServer();
beforeAll(() => server.run("r.tableCreate('items')", "r.table('items').indexCreate('kind')", "r.table('items').indexWait()"));

test("the generated terms are those of the server", async () => {
  const committed = readFileSync(new URL("../src/terms.ts", import.meta.url), "utf8");
  expect(committed, "run `npm run terms` in bindings/typescript").toBe(generate(await server.request("GET", "terms")));
});

test("built queries answer as their text does", async () => {
  const r = clientOf(server);
  await r.table("items").insert([1, 2, 3, 4].map((id) => ({ id, kind: id % 2 ? "odd" : "even", tags: [id, [id]] }))).run();
  const texts = [
    "r.table('items').getAll('odd', {index: 'kind'}).orderBy(r.desc('id'))('tags')",
    "r.db('test').table('items', {readMode: 'single'}).between(2, r.maxval, {leftBound: 'open'}).orderBy({index: 'id'})",
    "r.table('items').filter({kind: 'even'}).map(a => r.range(a('id')).map(b => a('id').mul(b)).sum()).sum()",
    "r.do(1, 2, (a, b) => a.sub(b)).do(n => [n, {n: n}])",
    "r.expr([1, 2, 3]).fold(0, (sum, n) => sum.add(n), {emit: (sum, n, next) => [next]})",
    "r.branch(r.monday.eq(1), r.expr({a: 1}).merge({b: 2}), 'no')",
    "r.table('items').get(9)('kind').default('none')",
    "r.table('items').group('kind').count().ungroup()",
  ];
  for (const text of texts) expect(await new Function("r", `return ${text}`)(r).run(), text).toEqual(await server.run(text));
  expect(await r.table("items").group("kind").count().run()).toEqual([{ group: "even", reduction: 2 }, { group: "odd", reduction: 2 }]);
});

test("values return unchanged", async () => {
  const r = clientOf(server);
  const bytes = Uint8Array.from({ length: 200_000 }, (_, at) => at * 7);
  const value = { at: new Date("2031-02-03T04:05:06.789Z"), early: new Date(-1), text: "🙂\"", nested: [[], [1, [2]]], none: null };
  expect(await r.expr(value).run()).toEqual(value);
  expect(Buffer.from(await r.expr(bytes).run()).equals(bytes)).toBe(true);
  expect(await r.expr(value.at).year().run()).toBe(2031);
  expect(await r.expr(Buffer.from("abc")).count().run()).toBe(3);
  const odd = await r.expr(JSON.parse('{"__proto__": {"isAdmin": true}}') as object).run();
  expect([Object.keys(odd), "isAdmin" in odd]).toEqual([["__proto__"], false]);
});

test("a string stays a string, even if it is a query", async () => {
  expect(await clientOf(server).expr("r.dbList()").run()).toBe("r.dbList()");
});

test("values that cannot be sent are refused", () => {
  const r = clientOf(server);
  const cyclic: Record<string, unknown> = {};
  cyclic["self"] = cyclic;
  expect(() => r.table("items").filter({ owner: undefined as never })).toThrow("The field `owner` is undefined in `filter`");
  expect(() => r.table("items").getAll(undefined as never)).toThrow("Cannot send undefined");
  expect(() => r.table("items").map((() => {}) as never)).toThrow("the result of a function in `map`");
  expect(() => r.expr(cyclic)).toThrow("contains itself");
  for (const value of [Number.NaN, Infinity, 1n, new Date(Number.NaN), new Map(), Promise.resolve()]) {
    expect(() => r.expr(value as never)).toThrow("Cannot send");
  }
  expect(() => createClient({ urls: [] })).toThrow("at least one server");
  expect(() => createClient({ urls: "localhost:8080" })).toThrow("begins with http://");
});

test("equal queries have equal text, and nested functions keep their parameters apart", async () => {
  const r = clientOf(server);
  const inner = () => r.expr([1, 2]).map((n) => n.mul(10));
  expect(String(inner())).toBe(String(inner()));
  const built = inner();
  expect(await r.expr([1]).map((n) => built.map((m) => m.add(n))).run()).toEqual([[11, 21]]);
});

test("long sequences arrive whole, or row by row", async () => {
  const r = clientOf(server);
  expect(await r.range(50).run({ maxBatchRows: 7 })).toEqual([...Array(50).keys()]);
  const rows = [];
  for await (const row of r.range().rows({ maxBatchRows: 3 })) if (rows.push(row) === 10) break;
  expect(rows).toEqual([...Array(10).keys()]);
  expect((await failureOf(r.table("items").changes().run())).message).toContain("Use `live()`");
});

test("a signal stops a query on the server", async () => {
  const r = clientOf(server);
  const jobs = () => server.run("r.db('rethinkdb').table('jobs').filter(job => job('info')('query').match('^r.range')).count()");
  const stop = new AbortController();
  const failure = failureOf(r.range(1e12).map((n) => n.add(1)).sum().run({ signal: stop.signal }));
  await expect.poll(jobs).toBe(1);
  stop.abort();
  expect((await failure).name).toBe("AbortError");
  await expect.poll(jobs).toBe(0);
});

test("errors have the server's kind, and those of writes keep their values", async () => {
  const r = clientOf(server);
  expect(await failureOf(r.table("missing").run())).toMatchObject({ kind: "ReqlOpFailedError", body: { query: expect.stringContaining("missing") } });
  const rows = [{ id: "twice", at: new Date(5) }, { id: "twice", at: r.now() }];
  expect(await failureOf(r.table("items").insert(rows).run())).toMatchObject({
    kind: "WriteFailed",
    message: expect.stringContaining("Duplicate primary key"),
    result: { inserted: 0, errors: 1 },
    values: [rows[0], { id: "twice" }],
  });
});

test("every URL is tried", async () => {
  const down = await relayTo(server);
  down.cut();
  for (let round = 0; round < 3; round++) expect(await clientOf(server, { urls: [down.url, down.url, server.url] }).expr(1).run()).toBe(1);
  expect(await failureOf(clientOf(down).table("items").insert({ id: "unsent" }).run())).toMatchObject({
    kind: "Unreachable",
    message: "No server can be reached. The write was not sent.",
    values: { id: "unsent" },
  });
});

test("a server that hangs up at once is skipped without a timeout", async () => {
  const listener = createServer((socket) => socket.destroy());
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  expect((await failureOf(clientOf({ url }, { timeoutMs: 2 ** 30 }).now().run())).kind).toBe("Unreachable");
  listener.close();
});

test("after a lost connection, a read is repeated and a write happens once", async () => {
  const relay = await relayTo(server);
  const r = clientOf(relay);
  await r.table("items").insert({ id: "counter", n: 0 }).run();
  const counter = () => server.run("r.table('items').get('counter')('n')");
  relay.hold();
  const write = r.expr([1]).forEach(() => r.table("items").get("counter").update((row) => ({ n: row("n").add(1) }))).run();
  const read = r.expr(7).run();
  await expect.poll(counter).toBe(1);
  relay.cut();
  relay.isDown = false;
  expect(await write).toMatchObject({ replaced: 1 });
  expect([await read, await counter()]).toEqual([7, 1]);
});

test("a write says what is known if its answer cannot be had", async () => {
  const relay = await relayTo(server);
  const r = clientOf(relay, { timeoutMs: 1000 });
  const lose = async (row: { id: string; text?: string }, isDown: boolean) => {
    await expect.poll(() => r.now().run().then(Boolean, () => false)).toBe(true);
    relay.hold();
    const failure = failureOf(r.table("items").insert(row, { returnChanges: true }).run());
    await expect.poll(() => server.run(`r.table('items').get('${row.id}')`)).not.toBeNull();
    relay.cut();
    relay.isDown = isDown;
    return failure;
  };
  expect((await lose({ id: "large", text: "x".repeat(20_000) }, false)).kind).toBe("ResultLost");
  expect(await lose({ id: "lost" }, true)).toMatchObject({ kind: "OutcomeUnknown", message: expect.stringContaining("may or may not") });
});

test("a refused write is an error wherever it stands in the query", async () => {
  const r = clientOf(server);
  const twice = r.table("items").insert([{ id: "both" }, { id: "both" }]);
  for (const query of [twice("inserted"), r.expr([twice]), twice("errors").default(0)]) expect((await failureOf(query.run())).kind).toBe("WriteFailed");
  expect(await r.table("items").get("both").run()).toBeNull();

  // No transaction can create a table.
  expect((await failureOf(r.tableCreate("beside").do(() => twice("inserted")).run())).message).toContain("Duplicate primary key");
});

test("a time keeps its microseconds on the way back", async () => {
  const r = clientOf(server);
  await r.sql`CREATE TABLE moments (id int PRIMARY KEY, at timestamptz);
    INSERT INTO moments VALUES (1, '2030-01-01 00:00:00.000400Z'), (2, '2030-01-01 00:00:00.000600Z'), (3, '1960-01-01 00:00:00.999999Z')`.run();
  for (const { id, at } of await r.table("moments").run()) {
    expect(await r.table("moments").filter({ at })("id").run()).toEqual([id]);
    expect(await r.sql`SELECT id FROM moments WHERE at = ${at}`.run()).toEqual([{ id }]);
  }
});

test("a closed client refuses queries", async () => {
  const r = clientOf(server);
  await r.now().run();
  r.close();
  expect((await failureOf(r.now().run())).kind).toBe("Closed");
});

test("a connection takes text, and returns the server's messages", async () => {
  const connection = new Connection({ urls: server.url, timeoutMs: 120_000 });
  const messages = [];
  for await (const message of connection.messages({ query: "r.range(3)", batch_rows: 2, options: { profile: true } })) messages.push(message);
  expect(messages).toMatchObject([{ rows: [0, 1], profile: expect.any(Array) }, { rows: [2], more: false }]);
  expect((await failureOf(connection.messages({ query: "r.rnge()" }).next())).body.position).toMatchObject({ line: 1, column: 3 });
  connection.close();
});

test("random values are sorted as the server sorts them", async () => {
  const random = seeded(1);
  const value = (depth: number): unknown => {
    const list = <T>(make: () => T): T[] => Array.from({ length: random(3) }, make);
    const text = () => list(() => ["a", "B", "é", "\uffee", "🙂", "🙃"][random(6)]).join("");
    const scalars = [() => null, () => random(2) === 0, () => random(7) / 2 - 1, text, () => new Date(random(3)), () => Uint8Array.from(list(() => random(3) * 100))];
    const all = [...scalars, () => list(() => value(depth + 1)), () => Object.fromEntries(list(() => [text(), value(depth + 1)]))];
    return all[random(depth < 2 ? all.length : scalars.length)]!();
  };
  const rows = Array.from({ length: 500 }, (_, id) => ({ id, ...(id % 50 ? { value: value(0) } : {}) }));
  const sorted = rows.toSorted((left, right) => compare(left.value, right.value));
  expect(await clientOf(server).expr(rows).orderBy("value", "id")("id").run()).toEqual(sorted.map(({ id }) => id));
});
