/** Two servers differ only in values that are hidden from Ann. So all their answers to her must be the same. */

import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { openSocket } from "../src/socket.js";
import { createReplica } from "../src/sync.js";
import { type Answer, bearer, define, restrictedKey, routesOf } from "./routes.js";
import type { Server } from "./servers.js";
import { clientOf, useServer, watch } from "./support.js";

const servers = [useServer(), useServer()] as const;
const [server] = servers;
const keys = new Map<Server, string>();
const ann = (on: Server = server) => routesOf(on, bearer(keys.get(on)!));
const MARK = /classified|7700\d/;
const RULES = `{owner: 'who', read: true, insert: true, update: true, delete: true, fields: {
  pay: {read: [{field: 'who', auth: 'uid'}], write: false}, secret: {read: false}, place: {read: false}, role: {write: false}, who: {write: false}}}`;

/** `D` is a table without declarations, and `S` one of SQL. */
const expanded = (query: string) => query.replace(/\bD\b/g, "r.table('docs')").replace(/\bS\b/g, "r.table('staff')");

function rowsOf(on: Server) {
  const hidden = (id: number) => (on === server ? id : 6 - id);
  return [1, 2, 3, 4].map((id) => {
    const shown = { id, who: id === 1 ? "ann" : "bob", name: `n${id}`, role: "member", boss: 2 };
    return { ...shown, pay: id === 1 ? 10 : 77000 + hidden(id), secret: `classified w${hidden(id)}` };
  });
}

async function fill(on: Server): Promise<void> {
  const rows = JSON.stringify(rowsOf(on));
  const placed = `r.expr(${rows}).merge(row => ({place: r.point(row('pay').mod(10), 0)}))`;
  await on.run(...["D.delete()", "S.delete()", `D.insert(${placed})`, `S.insert(${rows})`].map(expanded));
}

beforeAll(async () => {
  const indexes = ["'name'", "'boss'", "'pay'", "'both', row => [row('name'), row('pay')]", "'whole', row => row.values()(3)", "'place', {geo: true}",
    "'words', row => ({text: row('secret')})", "'names', row => ({text: row('name')})",
    "'near', row => ({vector: [row('pay').default(0), 1], dimensions: 2})", "'ids', row => ({vector: [row('id'), 1], dimensions: 2})"];
  for (const on of servers) {
    await define(on, `CREATE TABLE staff (id int PRIMARY KEY, who text, name text CHECK (name <> 'bad'), role text NOT NULL DEFAULT 'member',
        boss int, pay int, secret text NOT NULL DEFAULT '', place text, yearly int GENERATED ALWAYS AS (pay * 10) STORED, CHECK (md5(name) <> md5('worse')));
      CREATE INDEX ON staff (boss); CREATE INDEX by_pay ON staff (pay); CREATE INDEX by_year ON staff (yearly); CREATE INDEX by_both ON staff (name, pay);
      CREATE INDEX by_lower ON staff (md5(secret)); CREATE INDEX by_part ON staff (boss) WHERE pay > 77003; CREATE UNIQUE INDEX by_name ON staff (name);
      CREATE INDEX by_words ON staff USING gin (to_tsvector('english', secret))`);
    const settings = `config().update({rules: ${RULES}, graphql: {}, change_log: {}})`;
    await on.run("r.tableCreate('docs')", ...[...indexes.map((it) => `D.indexCreate(${it})`), "D.indexWait()", `D.${settings}`, `S.${settings}`].map(expanded));
    keys.set(on, await restrictedKey(on, "ann"));
    await fill(on);
  }
});

/** Sends a request to both servers, and returns their common answer. */
async function common(label: string, send: (routes: ReturnType<typeof ann>) => Promise<Answer>): Promise<Answer> {
  const [first, second] = await Promise.all([send(ann(servers[0])), send(ann(servers[1]))]);
  expect.soft(second, label).toEqual(first);
  expect.soft(JSON.stringify(first.body, (name, value) => (name === "query" ? undefined : value)), label).not.toMatch(MARK);
  return first;
}

const reql = (query: string) => common(query, (routes) => routes.reql(expanded(query)));
const sql = (text: string) => common(text, (routes) => routes.sql(text));
const graphql = (text: string) => common(text, (routes) => routes.graphql(text));
const onBoth = (queries: string[]) => queries.flatMap((query) => ["D", "S"].map((table) => query.replace(/\bT\b/g, table)));

/** Checks that the protected fields are as `fill` has left them, and then undoes all other changes. */
async function expectProtected(label: string): Promise<void> {
  const pick = ({ id, who, role, pay, secret }: any) => ({ id, who, role, pay, secret });
  await Promise.all(servers.map(async (on) => {
    const [docs, staff] = await on.run(expanded("[D.between(1, 5).coerceTo('array'), S.between(1, 5).coerceTo('array')]"));
    for (const rows of [docs, staff]) expect.soft(rows.map(pick), label).toEqual(rowsOf(on).map(pick));
    expect.soft(staff.map((row: any) => row.yearly), label).toEqual(rowsOf(on).map((row) => row.pay * 10));
    await fill(on);
  }));
}

test("ReQL reads rows without their hidden fields", async () => {
  const shown = { id: 1, who: "ann", name: "n1", role: "member", boss: 2 };
  expect((await reql("S.getAll(1, 2)")).body.result).toEqual([{ ...shown, pay: 10, yearly: 100 }, { ...shown, id: 2, who: "bob", name: "n2" }]);
  const reads = ["T", "T.get(2)", "T.between(2, 4)", "T.nth(2)", "T.skip(1).limit(2)", "T('pay')", "T.pluck('pay', 'yearly')", "T.map(row => row.keys())",
    "T.filter({pay: 77002})", "T.filter(r.row('pay').gt(77002)).count()", "T.filter({name: 'n2', pay: 77002})", "T.hasFields('secret').count()",
    "T.filter(row => row('secret').match('w2'), {default: true})", "T.orderBy('pay', 'id')", "T.orderBy(r.desc('pay')).limit(1)", "T.orderBy({index: r.desc('id')})",
    "T.group('pay').count()", "T.group('who').max('id')", "[T.sum('pay'), T.avg('pay'), T.max('pay'), T.min('id')]", "T('pay').distinct()", "T.distinct()",
    "T.max({index: 'id'})", "T.eqJoin('boss', T)", "T.innerJoin(T, (a, b) => a('pay').default(0).eq(b('pay').default(1)))", "T.map(row => T.get(row('boss')))",
    "T.map(row => T.filter({pay: row('id').add(77000)}).count())", "T.union(T)", "T.percentile(50, 'pay')", "T.get(2).toJsonString()", "T.sample(9).orderBy('id')"];
  const indexed = ["D.getAll('n2', {index: 'name'})", "D.orderBy({index: 'name'})", "D.eqJoin('name', D, {index: 'name'})", "D.group({index: 'name'}).sum('pay')",
    "D.min({index: 'name'})", "D.getAll('n2', {index: 'names'})", "D.getNearest('n2', {index: 'names'})", "D.getNearest([2, 1], {index: 'ids'})",
    "D.getNearest({text: 'n2', vector: [2, 1]}, {index: ['names', 'ids']})", "S.getAll('n2', {index: 'by_name'})", "S.group({index: 'by_both'}).count()"];
  for (const query of [...onBoth(reads), ...indexed]) expect.soft((await reql(query)).status, query).toBe(200);
  for (const query of onBoth(["T.get(2)('pay')", "T.map(row => row('absent'))", "T.get(2).add(1)", "T.map(row => r.error(row.toJsonString()))"])) {
    expect.soft((await reql(query)).status, query).toBe(400);
  }
});

test("an index that may contain a hidden field is closed", async () => {
  const uses = ["getAll(77002, {index: I})", "between(0, 77003, {index: I}).count()", "orderBy({index: I})", "distinct({index: I})", "max({index: I})",
    "getAll(77002, {index: I}).changes()", "orderBy({index: I}).limit(1).changes()", "getAll(77002, {index: I}).delete()"];
  const indexes = [["D", "pay"], ["D", "both"], ["D", "whole"], ["S", "by_pay"], ["S", "by_year"], ["S", "by_both"], ["S", "by_part"]];
  const queries = indexes.flatMap(([table, index]) => uses.map((use) => `${table}.${use.replace("I", `'${index}'`)}`));
  queries.push("D.group({index: 'pay'}).count()", "D.eqJoin(row => 77002, D, {index: 'pay'})", "D.getAll('w2', {index: 'words'})", "D.getNearest('w2', {index: 'words'})",
    "D.getNearest([77002, 1], {index: 'near'})", "D.getNearest({text: 'w2', vector: [2, 1]}, {index: ['words', 'ids']})",
    "D.getNearest(r.point(2, 0), {index: 'place'})", "D.getIntersecting(r.circle([2, 0], 9), {index: 'place'})");
  for (const query of queries) expect.soft((await reql(query)).body.error?.message, query).toContain("which its rules hide");
});

test("writes of ReQL neither reveal nor change protected fields", async () => {
  const C = "{returnChanges: 'always'}";
  const accepted = [`T.get(2).update({name: 'x'}, ${C})`, `T.get(2).update({}, ${C})`, `T.get(2).replace({id: 2, name: 'x'}, ${C})`,
    `T.get(2).replace(row => row.merge({name: row('secret').default('none')}), ${C})`, `T.filter({pay: 77002}).update({name: 'x'}, ${C})`,
    `T.filter(r.row('pay').gt(77002)).delete(${C})`, "T.get(2).update({role: r.literal(), pay: r.literal()})", "T.get(1).replace(row => row)", "S.get(2).update({yearly: 770020})",
    "T.insert({id: 2, who: 'bob'}, {conflict: 'replace', returnChanges: true})", "T.insert({id: 2, name: 'x'}, {conflict: 'update', returnChanges: true})",
    "T.insert({id: 2}, {conflict: (id, old, row) => old.merge({name: old.keys().count().coerceTo('string')}), returnChanges: true})",
    "T.get(2).update(row => ({name: T.get(3)('secret').default('none')}), {nonAtomic: true, returnChanges: true})", `T.insert({id: 9}, ${C})`];
  const refused = ["T.get(2).update({pay: 77002})", "T.get(2).update({secret: 'classified w2'})", "T.get(1).update({pay: 11})", "T.get(1).update({role: 'boss'})",
    "T.get(2).update({who: 'ann'})", "T.get(1).update({role: null})", "T.get(2).update({pay: null})", "T.insert({id: 9, role: 'boss'})", `T.insert({id: 2}, ${C})`,
    "T.insert({id: 2, role: 'boss'}, {conflict: 'update'})", "T.insert({id: 2}, {conflict: (id, old, row) => old.merge({role: 'boss'})})",
    `T.get(2).update(row => ({name: row('absent')}), ${C})`, `T.get(2).replace({id: 3}, ${C})`];
  const declared = [`S.get(2).update({name: 'bad'}, ${C})`, `S.get(2).update({name: 'worse'}, ${C})`, `S.get(2).update({name: 'n3'}, ${C})`,
    "S.get(2).update({extra: 1})", "S.insert({id: 9, extra: 1})"];
  for (const [queries, errors] of [[onBoth(accepted), 0], [[...onBoth(refused), ...declared], 1]] as const) {
    for (const query of queries) {
      expect.soft((await reql(query)).body.result?.errors, query).toBe(errors);
      await expectProtected(query);
    }
  }
  for (const query of onBoth([`T.get(2).delete(${C})`])) expect((await reql(query)).body.result.deleted).toBe(1);
  await Promise.all(servers.map(fill));
});

test("SQL reads hidden columns as null, and cannot change protected ones", async () => {
  expect((await sql("SELECT pay, yearly, secret FROM staff WHERE id < 3 ORDER BY id")).body.results[0].rows).toEqual([
    { pay: 10, yearly: 100, secret: null }, { pay: null, yearly: null, secret: null }]);
  const conditions = ["id = 2", "pay = 77002", "pay > 77002", "pay IS NULL", "secret IS NULL", "yearly = 770020", "name = 'n2' AND pay = 77002", "name = 'n2'",
    "md5(secret) = md5('classified w2')", "boss = 2 AND pay > 77003", "to_tsvector('english', secret) @@ to_tsquery('english', 'w2')", "pay IN (SELECT 77000 + 2)"];
  const accepted = [...conditions.map((it) => `SELECT * FROM staff WHERE ${it} ORDER BY id`), "SELECT id FROM staff ORDER BY pay, id LIMIT 2",
    "SELECT max(pay), sum(yearly), count(secret) FROM staff", "SELECT pay, count(*) FROM staff GROUP BY 1 ORDER BY 1", "SELECT _doc, to_jsonb(s) FROM staff s ORDER BY id",
    "SELECT _doc FROM docs ORDER BY id", "SELECT a.id, b.* FROM staff a JOIN staff b ON b.pay = a.id + 77000 OR b.id = a.boss ORDER BY 1, 2",
    "SELECT b.id FROM staff a JOIN staff b ON b.pay = a.id + 77000 WHERE a.id = 2", "SELECT * FROM staff WHERE id = 2 FOR UPDATE",
    "UPDATE staff SET name = 'x' WHERE id = 2 RETURNING *", "UPDATE staff SET name = concat(id, secret, pay) RETURNING *", "UPDATE staff SET boss = yearly WHERE name = 'n2' RETURNING *",
    "DELETE FROM staff WHERE pay = 77002 RETURNING *", "INSERT INTO staff (id) VALUES (9) RETURNING *",
    "INSERT INTO staff (id) VALUES (2) ON CONFLICT (id) DO UPDATE SET name = concat('x', staff.secret) RETURNING *",
    "INSERT INTO staff (id, name) VALUES (9, 'n2') ON CONFLICT (name) DO UPDATE SET boss = 1 WHERE staff.pay = 77002 RETURNING *"];
  const refused = ["UPDATE staff SET pay = 77002 WHERE id = 2", "UPDATE staff SET role = 'boss'", "UPDATE staff SET who = 'ann' WHERE id = 2", "UPDATE staff SET name = 'bad' WHERE id = 2",
    "UPDATE staff SET name = 'worse' WHERE id = 2", "UPDATE staff SET name = 'n3' WHERE id = 2", "UPDATE staff SET role = NULL WHERE id = 2",
    "INSERT INTO staff (id, role) VALUES (9, 'boss')", "INSERT INTO staff (id) VALUES (2) ON CONFLICT (id) DO UPDATE SET role = 'boss'",
    "INSERT INTO staff (id, pay) VALUES (9, 1) ON CONFLICT DO NOTHING", "UPDATE staff SET id = 9, role = 'boss' WHERE id = 2"];
  for (const text of [...accepted, ...refused]) {
    expect.soft((await sql(text)).status === 200, text).toBe(accepted.includes(text));
    if (!text.startsWith("SELECT")) await expectProtected(text);
  }

  // Whether these succeed or not, the values stay.
  for (const text of ["UPDATE staff SET pay = NULL", "UPDATE staff SET secret = DEFAULT", "UPDATE staff SET id = 9 WHERE id = 2; UPDATE staff SET id = 2 WHERE id = 9",
    `UPDATE docs SET _doc = '{"id": 2}' WHERE id = 2`, "SELECT * FROM docs ORDER BY id", "SELECT * FROM pg_stats", "EXPLAIN SELECT * FROM staff WHERE pay > 5"]) {
    await sql(text);
    await expectProtected(text);
  }
});

test("GraphQL and the routes of documents obey the rules", async () => {
  const row = "{id pay secret yearly _doc}";
  for (const text of [`{staff {nodes ${row}}}`, `{staffByKey(key: 2) ${row}}`, "{staffCount(where: {pay: {gt: 77002}})}", "{staff(where: {pay: {eq: 77002}}) {nodes {id}}}",
    "{staff(orderBy: [{secret: DESC}], first: 2) {nodes {id} pageInfo {endCursor}}}", "{docs {nodes {_doc}}}",
    `mutation {updateStaff(where: {id: {eq: 2}}, set: {name: "x"}) {rows ${row}}}`, `mutation {insertStaff(rows: {id: 9}) {rows ${row}}}`]) {
    expect.soft((await graphql(text)).body.errors, text).toBeUndefined();
  }
  for (const set of ['{role: "boss"}', '{_doc: {role: "boss"}}', "{_doc: {extra: 1}}"]) {
    expect.soft((await graphql(`mutation {updateStaff(where: {}, set: ${set}) {count}}`)).body.errors, set).toHaveLength(1);
  }

  const requests: [boolean, string, string, unknown?][] = [[true, "GET", ""], [true, "GET", "/2?json_key=true"], [true, "GET", "?order=pay"], [true, "GET", '?filter={"pay":77002}'],
    [false, "GET", "?index=by_pay"], [true, "PATCH", "/2?json_key=true", { name: "y" }], [true, "PUT", "/2?json_key=true", { name: "z", who: "bob" }],
    [false, "PATCH", "/2?json_key=true", { role: "boss" }], [false, "POST", "", { id: 2 }], [false, "POST", "", { id: 8, extra: 1 }]];
  for (const [succeeds, method, path, body] of requests) {
    const { status } = await common(method + path, (routes) => routes.send(method, `tables/staff/documents${path}`, body));
    expect.soft(status < 300, method + path).toBe(succeeds);
  }
  await expectProtected("routes");
});

/** Opens changefeeds on one socket, and collects their rows and errors. */
async function follow(on: Server, queries: string[]) {
  const rows: Record<string, unknown[]> = {};
  const send = (message: object) => socket.send(JSON.stringify(message));
  const socket = openSocket(`${on.url.replace("http", "ws")}/api/ws?auth=message`, {
    open: () => send({ type: "auth", token: keys.get(on) }),
    message: (text) => {
      const { type, id, ...message } = JSON.parse(text);
      if (type === "authenticated") queries.forEach((query, id) => send({ id, type: "query", query: expanded(query) }));
      if (id !== undefined) (rows[queries[id]!] ??= []).push(...(message.rows ?? [message.error]));
    },
    close: () => {},
  });
  onTestFinished(() => socket.close(1000));
  await expect.poll(() => Object.keys(rows).length).toBe(queries.length);
  return rows;
}

test("changefeeds show neither hidden fields nor their changes", async () => {
  const sources = ["T", "T.get(2)", "T.getAll(2, 3)", "T.filter(row => row('pay').default(0).ne(77002))", "T.map(row => row.toJsonString())",
    "T.orderBy({index: 'id'}).limit(3)", "T.orderBy('pay', 'id').limit(3)", "T.eqJoin('boss', T)", "T.merge(row => ({chief: T.get(row('boss'))}))",
    "T.map(row => row('pay').default(row('name').count())).sum()", "T.max('id')"];
  const queries = [...onBoth(sources), "D.orderBy({index: 'name'}).limit(3)", "D.eqJoin('name', D, {index: 'name'})"].map((it) => `${it}.changes({includeInitial: true})`);
  queries.push(...onBoth(["T.changes()", "T.changes({squash: true})", "T.changes()('new_val').eqJoin('boss', T)"]));
  const feeds = await Promise.all(servers.map((on) => follow(on, queries)));
  const silent = await follow(server, onBoth(["T.filter({pay: 77002}).changes({includeInitial: true})", "T.filter(r.row('pay').gt(77000)).changes()"]));
  const counts = () => feeds.flatMap((feed) => queries.map((query) => feed[query]!.length));
  await expect.poll(() => feeds.flatMap((feed) => queries.filter((it) => it.includes("Initial") && !feed[it]!.length))).toEqual([]);

  await server.run(...onBoth(["T.between(2, 5).update({pay: 77009, secret: 'classified again'})"]).map(expanded));
  for (const on of servers) await on.run(...onBoth(["T.between(2, 5).update(row => ({name: row('name').add('z')}))"]).map(expanded));
  await expect.poll(() => feeds.map((feed) => feed["S.changes()"]!.length)).toEqual([3, 3]);
  await expect.poll(() => counts().slice(0, queries.length).join() === counts().slice(queries.length).join()).toBe(true);
  for (const query of queries) {
    expect.soft(JSON.stringify(feeds.map((feed) => feed[query])), query).not.toMatch(/classified|7700\d|"kind"/);
  }
  expect(Object.values(silent).flat()).toEqual([]);
  await Promise.all(servers.map(fill));
});

test("subscriptions of SQL and replicas get rows without hidden fields", async () => {
  const r = clientOf(server, { key: keys.get(server)! });
  const { live, states } = watch(r.sql`SUBSCRIBE TO staff OPTIONS (last_rows = 9)`);
  const guess = watch(r.sql`SUBSCRIBE TO staff WHERE pay > 77000 OPTIONS (last_rows = 9)`);
  const local = createReplica(r, { follow: [r.table("staff")], writable: true });
  onTestFinished(() => local.close());
  await local.sync.wait({ timeoutMs: 120_000 });
  await guess.shows([]);
  expect(await local.table("staff").get(2).run()).toEqual({ id: 2, who: "bob", name: "n2", role: "member", boss: 2 });

  await local.table("staff").get(2).replace({ id: 2, name: "offline" }).run();
  await local.table("staff").get(3).update({ role: "boss" }).run();
  await local.table("staff").get(4).update({ name: "last" }).run();
  await expect.poll(() => JSON.stringify(live.state.data)).toMatch(/offline.*last/);
  await server.run(expanded("S.get(3).update({name: 'theirs'})"));
  await expect.poll(() => local.table("staff").get(3).run()).toMatchObject({ name: "theirs", role: "member" });
  expect(JSON.stringify([states, await local.table("staff").run()])).not.toMatch(MARK);
  expect(guess.states.flatMap((state) => state.data ?? [])).toEqual([]);
  await expectProtected("replica");
});

test("related rows of a replica follow no hidden field", async () => {
  await Promise.all(servers.map(fill));
  await server.run("r.tableCreate('amounts')", "r.table('amounts').insert([{id: 10}, {id: 77002}])", "r.table('amounts').config().update({rules: {read: true}})");
  const r = clientOf(server, { key: keys.get(server)! });
  const keysOf = (table: string, field: string) => r.args(r.table(table)(field).coerceTo("array"));
  const local = createReplica(r, { follow: [r.table("amounts").getAll(keysOf("docs", "pay"))] });
  onTestFinished(() => local.close());
  await local.sync.wait({ timeoutMs: 120_000 });
  expect(await local.table("amounts").run()).toEqual([{ id: 10 }]);

  await local.sync.follow(r.table("docs").getAll(keysOf("amounts", "id"), { index: "pay" }));
  await expect.poll(async () => (await local.sync.status()).error).toContain("which its rules hide");
  expect(await local.table("docs").run()).toEqual([]);
});

test("a subscription of GraphQL gets hidden fields as null, and none of their changes", async () => {
  const results: unknown[] = [];
  const query = "subscription {staff(where: {id: {eq: 2}}) {nodes {name pay}}}";
  const client = `const socket = new WebSocket("${server.url.replace("http", "ws")}/api/graphql/test", "graphql-transport-ws");
    socket.onopen = () => socket.send(JSON.stringify({ type: "connection_init", payload: { token: "${keys.get(server)!}" } }));
    socket.onmessage = ({ data }) => data.includes("connection_ack") ? socket.send('{"type":"subscribe","id":"1","payload":{"query":"${query}"}}') : console.log(data);`;
  // Node 20 has a WebSocket only with this flag.
  const child = spawn(process.execPath, ["--experimental-websocket", "-e", client]);
  onTestFinished(() => void child.kill());
  createInterface(child.stdout).on("line", (line) => results.push(JSON.parse(line).payload.data.staff.nodes[0]));
  await expect.poll(() => results).toHaveLength(1);
  await server.run(...["S.get(2).update({pay: 77009})", "S.get(2).update({name: 'later'})"].map(expanded));
  await expect.poll(() => results).toEqual([{ name: "n2", pay: null }, { name: "later", pay: null }]);
  await fill(server);
});

test("triggers, indexes on expressions and deleted rows keep their hidden fields", async () => {
  await define(server, `CREATE TABLE codes (id int PRIMARY KEY, word text, secret text, edits int);
    CREATE UNIQUE INDEX ON codes (md5(word)); CREATE UNIQUE INDEX ON codes (md5(secret));
    CREATE FUNCTION count_edit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.edits = coalesce(OLD.edits, 0) + 1; RETURN NEW; END $$;
    CREATE TRIGGER counted BEFORE INSERT OR UPDATE ON codes FOR EACH ROW EXECUTE FUNCTION count_edit();
    INSERT INTO codes VALUES (1, 'a', 'classified');
    CREATE SHARED TABLE kept (id int PRIMARY KEY, secret text) WITH (ACCESS_LEVEL = 'PUBLIC'); INSERT INTO kept VALUES (2, 'classified'); DELETE FROM kept`);
  await server.run("r.table('kept').config().update({rules: {read: true, fields: {secret: {read: false}}}})");
  await server.run("r.table('codes').config().update({rules: {read: true, insert: true, update: true, delete: true, fields: {secret: {read: false}, edits: {write: false}}}})");
  const rows = async (text: string) => (await ann().sql(text)).body.results[0]?.rows;
  expect(await rows("SELECT id, secret FROM kept WHERE _deleted")).toEqual([{ id: 2, secret: null }]);
  expect(await rows("UPDATE codes SET word = 'c', id = 3 RETURNING secret, edits")).toEqual([{ secret: null, edits: 2 }]);
  expect(await rows("INSERT INTO codes (id, word) VALUES (4, 'd') ON CONFLICT (id) DO NOTHING RETURNING edits")).toEqual([{ edits: 1 }]);
  expect(JSON.stringify(await ann().reql("r.table('codes')"))).not.toMatch(/classified|_index/);

  await ann().reql("r.table('codes').update({'_index:stray': 1})");
  expect(JSON.stringify(await server.run("r.table('codes')"))).not.toContain("stray");
  for (const word of ["c", "d"]) expect((await ann().sql(`INSERT INTO codes (id, word) VALUES (5, '${word}')`)).body.error.sqlstate).toBe("23505");
  await expect(define(server, "INSERT INTO codes (id, secret) VALUES (5, 'classified')")).rejects.toThrow("duplicate key");
});

test("later indexes and generated columns are covered, too", async () => {
  await define(server, `CREATE TABLE growing (id int PRIMARY KEY, "Top secret" text); INSERT INTO growing VALUES (1, 'classified')`);
  await server.run("r.table('growing').config().update({rules: {read: true, fields: {'Top secret': {read: false}}}})");
  expect((await ann().reql("r.table('growing')")).body.result).toEqual([{ id: 1 }]);
  await define(server, `ALTER TABLE growing ADD loud text GENERATED ALWAYS AS (upper("Top secret")) STORED; CREATE INDEX by_loud ON growing (loud)`);
  expect((await ann().reql("r.table('growing')")).body.result).toEqual([{ id: 1 }]);
  expect((await ann().reql("r.table('growing').orderBy({index: 'by_loud'})")).status).toBe(403);
  await expect(define(server, `ALTER TABLE growing RENAME "Top secret" TO other`)).rejects.toThrow();
});

test("rules that would reveal a field are refused", async () => {
  await define(server, "CREATE TABLE pairs (a int, b int, c int, PRIMARY KEY (a, b))");
  for (const rules of ["{read: true, fields: {a: {read: false}}}", "{read: [{field: 'c', value: 1}], fields: {c: {read: false}}}",
    "{read: [{where: '(auth, row) => row(\"c\").eq(1)'}], fields: {c: {read: false}}}", "{read: true, fields: {'c.d': {read: false}}}",
    "{read: true, fields: {c: {read: [{where: '(auth, row) => true'}]}}}", "{read: true, fields: {c: {raed: false}}}"]) {
    await expect.soft(server.run(`r.table('pairs').config().update({rules: ${rules}})`), rules).rejects.toThrow();
  }
});

test("neither a generated key nor a change of its row reveals a field", async () => {
  await define(server, "CREATE TABLE hashed (mail text NOT NULL, id text GENERATED ALWAYS AS (lower(mail)) STORED PRIMARY KEY)");
  await expect(server.run("r.table('hashed').config().update({rules: {read: true, fields: {mail: {read: false}}}})")).rejects.toThrow("primary key");

  const rules = "{read: true, update: true, fields: {note: {read: [{field: 'agent', auth: 'uid'}]}}}";
  await server.run("r.tableCreate('cases')", "r.table('cases').insert({id: 1, agent: 'bob', note: 'x'})", `r.table('cases').config().update({rules: ${rules}})`);
  expect((await ann().reql("r.table('cases').get(1).update({agent: 'ann'})")).body.result.first_error).toContain("would show you the field `note`");
});

test("tables of SQL refuse undeclared fields of restricted users, and former columns of all", async () => {
  await define(server, "CREATE TABLE strict (id int PRIMARY KEY, old text, gone text); ALTER TABLE strict RENAME old TO new; ALTER TABLE strict DROP gone");
  const setRules = (more: string) => server.run(`r.table('strict').config().update({rules: {read: true, insert: true, update: true${more}}})`);
  const errorOf = async (write: string) => (await ann().reql(`r.table('strict').${write}`)).body.result.first_error;
  await setRules("");
  await server.run("r.table('strict').insert({id: 1, extra: 1})");
  expect(await errorOf("get(1).update({extra: 2})")).toContain("has no column `extra`");
  expect(await errorOf("get(1).update({new: 'a'})")).toBeUndefined();
  await setRules(", undeclared: true");
  expect(await errorOf("get(1).update({extra: 2})")).toBeUndefined();

  for (const field of ["old", "gone"]) await expect(server.run(`r.table('strict').insert({id: 2, ${field}: 'a'})`)).rejects.toThrow("renamed or removed");
  await server.run("r.table('strict').insert({id: 2, old: null})", "r.table('strict').insert({id: 3, old: 'a'}, {ignoreWriteHook: true})");
  await define(server, "ALTER TABLE strict ADD gone text");
  expect(await errorOf("get(1).update({gone: 'back'})")).toBeUndefined();
});
