/** Rows as requests, against a receiver that verifies them with the library of Standard Webhooks. */

import { createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync, rmSync } from "node:fs";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { setTimeout as pause } from "node:timers/promises";
import { Webhook } from "standardwebhooks";
import { expect, onTestFinished, test } from "vitest";
import { bearer, define, routesOf } from "./routes.js";
import { BINARY, Cluster, execute, type Server } from "./servers.js";
import { clientOf, newServer, seeded } from "./support.js";

const DESTINATIONS = "r.db('rethinkdb').table('destinations')";
const OUTBOX = `CREATE TABLE outbox (id bigserial PRIMARY KEY, team text, body jsonb, attempts int, last_error text, retry_at timestamptz);
  CREATE TABLE answers (request bigint, answer text);
  CREATE FUNCTION store(request bigint, answer text) RETURNS void LANGUAGE sql AS $$ INSERT INTO answers VALUES ($1, $2) $$`;
const DELIVER = "r.table('outbox').config().update({deliver: {to: 'service', order: 'team', then: 'store'}})";

type Received = { body: any; raw: string; headers: IncomingHttpHeaders; at: number };
const eventually = <T>(read: () => T | Promise<T>) => expect.poll(read, { interval: 100, timeout: 200_000 });
const rows = (server: Server, query: string) => server.run(`${query}.coerceTo('array')`);
const add = (server: Server, team: string, n: number) => define(server, `INSERT INTO outbox (team, body) VALUES ('${team}', '{"team": "${team}", "n": ${n}}')`);

/** Starts a receiver, and makes it the destination `service`. It only notes the requests with a right signature. */
async function receiverFor(server: Server, answer: (request: Received, response: ServerResponse) => void, settings = {}) {
  const received: Received[] = [];
  let secret = "";
  const listener = createServer(async (request, response) => {
    const raw = await text(request);
    const body = new Webhook(secret).verify(raw, request.headers as Record<string, string>);
    received.push({ body, raw, headers: request.headers, at: Date.now() });
    answer(received.at(-1)!, response);
  }).listen(0, "127.0.0.1");
  await once(listener, "listening");
  onTestFinished(() => void listener.close().closeAllConnections());

  const url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}/hook`;
  await server.run(`${DESTINATIONS}.insert(${JSON.stringify({ id: "service", url, ...settings })})`);
  secret = await server.run(`${DESTINATIONS}.get('service')('secret')`);
  return { received, url };
}

async function startOutbox(...flags: string[]) {
  const site = await newServer();
  await define(await site.start(...flags), OUTBOX);
  await site.server.run(DELIVER);
  return site;
}

test("the examples of the guide work", async () => {
  const server = await (await newServer()).start();
  const { received, url } = await receiverFor(server, ({ body }, response) => response.end(JSON.stringify({ summary: body.text.slice(0, 4) })));
  const secret = await server.run(`${DESTINATIONS}.get('service')('secret')`);
  const page = readFileSync(new URL("../../../docs/guide/deliveries.md", import.meta.url), "utf8").replace("https://models.example.com/summaries", url);
  for (const [, language, example] of page.matchAll(/```(sql|js)\n([^]*?)```/g)) {
    await (language === "sql" ? define(server, example!) : server.run(example!));
  }
  await server.run(`${DESTINATIONS}.get('model').update({secret: '${secret}'})`);

  await define(server, "INSERT INTO tickets VALUES (1, 'a', 'Fire, in the café')");
  await eventually(() => server.run("r.table('tickets').get(1)('summary').default(null)")).toBe("Fire");
  expect(received).toMatchObject([{ headers: { authorization: "Bearer KEY", "idempotency-key": received[0]!.headers["webhook-id"] } }]);
  expect(await server.run("r.table('requests').count()")).toBe(0);

  const keyOf = async (user: string) => (await server.request("POST", "auth/keys", { user, scope: "read_write_delete" })).key;
  const visitors = await keyOf("app");
  const body = '{ "title":  "café" }';
  const signed = { "X-Hub-Signature-256": `sha256=${createHmac("sha256", "hush").update(body).digest("hex")}`, $reql_type$: "TIME" };
  const post = async (headers: object, key = visitors, name = "receive", content = body) =>
    (await fetch(`${server.url}/api/databases/test/hooks/${name}?key=${key}`, { method: "POST", body: content, headers: { "X-GitHub-Delivery": "7", ...headers } })).status;
  expect(await post(signed), "without a secret").toBe(400);

  await define(server, "INSERT INTO secrets VALUES ('github', 'hush')");
  const refusals = [post({}), post(signed, visitors, "receive", `${body} `), post(signed, "wrong"), post(signed, await keyOf("admin")), post(signed, visitors, "store_summary")];
  expect([await Promise.all(refusals), await rows(server, "r.table('events')")]).toEqual([[400, 400, 401, 403, 403], []]);
  expect([await post(signed), await post(signed)]).toEqual([200, 200]);
  expect(await rows(server, "r.table('events')")).toEqual([{ id: "7", content: { title: "café" } }]);
});

test("a page follows the attempts of its team's requests", async () => {
  const server = await (await newServer()).start();
  let status = 503;
  await receiverFor(server, (_, response) => response.writeHead(status).end());
  await define(server, "CREATE TABLE requests (id bigserial PRIMARY KEY, team text, body jsonb, attempts int, last_error text, retry_at timestamptz)");
  await server.run("r.table('requests').config().update({deliver: {to: 'service'}, rules: {read: [{field: 'team', auth: 'team'}]}})");
  await server.request("POST", "auth/accounts", { email: "ann@example.com", password: "a long password", claims: { team: "a" } });
  const r = clientOf(server);
  await r.auth.logIn("ann@example.com", "a long password");

  const [, example] = /```ts\n([^]*?)```/.exec(readFileSync(new URL("../../../docs/guide/deliveries.md", import.meta.url), "utf8"))!;
  const waiting = new Function("r", `${example} return waiting`)(r);
  onTestFinished(waiting.subscribe(() => {}));
  await define(server, "INSERT INTO requests (team, body) VALUES ('a', '1'), ('b', '2')");
  await eventually(() => waiting.state.data).toEqual([{ id: 1, attempts: 2, last_error: expect.stringContaining("503"), retry_at: expect.any(Date) }]);
  status = 200;
  await eventually(() => waiting.state.data).toEqual([]);
});

test("webhooks that change one row all count, and their limits and types are told", async () => {
  const server = await (await newServer()).start();
  await define(server, `CREATE TABLE totals (id int PRIMARY KEY, n int); INSERT INTO totals VALUES (1, 0);
    CREATE FUNCTION tally(body bytea, headers jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER AS $$ UPDATE totals SET n = n + 1 WHERE id = 1 $$;
    CREATE FUNCTION parsed(body jsonb, headers jsonb) RETURNS jsonb LANGUAGE sql AS $$ SELECT body $$;
    GRANT EXECUTE ON FUNCTION tally TO PUBLIC; GRANT EXECUTE ON FUNCTION parsed TO PUBLIC`);
  const { key } = await server.request("POST", "auth/keys", { user: "app", scope: "read_write" });
  const post = (name: string, body = "{}") => routesOf(server).send("POST", `databases/test/hooks/${name}?key=${key}`, body);

  const send = async () => {
    for (let count = 0; count < 15; count++) expect((await post("tally")).status).toBe(200);
  };
  await Promise.all(Array.from({ length: 16 }, send));
  expect(await server.run("r.table('totals').get(1)('n')")).toBe(240);

  expect((await post("tally", "\u00ff".repeat(349_525))).status).toBe(200);
  expect(await post("tally", "x".repeat(699_051))).toMatchObject({ status: 413, body: { error: { message: expect.stringContaining("699050") } } });
  expect((await post("parsed")).body.error.message).toContain("must be bytea");
});

test("a function gets no credential of its caller, and hmac agrees with Node's", async () => {
  const server = await (await newServer()).start();
  await define(server, `CREATE FUNCTION echo(body bytea, headers jsonb) RETURNS jsonb LANGUAGE sql
    AS $$ SELECT headers || jsonb_build_object('mac', encode(hmac(body, 'key', headers->>'algorithm'), 'hex')) $$`);
  const body = Buffer.from([0, 255, 13, 10]);
  for (const algorithm of ["md5", "sha1", "sha224", "sha256", "sha384", "SHA512"]) {
    const headers = { algorithm, Authorization: `Basic ${btoa("admin:")}`, Cookie: "a=b" };
    const echoed = await (await fetch(`${server.url}/api/databases/test/hooks/echo`, { method: "POST", body, headers })).json();
    expect([echoed.mac, echoed.authorization, echoed.cookie]).toEqual([createHmac(algorithm, "key").update(body).digest("hex"), undefined, undefined]);
  }
});

test("a dead receiver delays no other tenant, and its rows stay in their order", async () => {
  const { server } = await startOutbox();
  let isDead = true;
  const { received } = await receiverFor(server, ({ body }, response) => {
    if (body.team === "moved") response.writeHead(307, { Location: "/elsewhere" }).end();
    else if (body.team === "busy") response.writeHead(429, { "Retry-After": "7200" }).end("a secret");
    else if (body.team === "large") response.end(Buffer.alloc(5 << 20));
    else if (body.team !== "dead" || !isDead) response.end(Buffer.from([0, 255]));
  }, { timeout_sec: 1.5 });
  const seen = (team: string) => received.filter(({ body }) => body.team === team).map(({ body }) => body.n);
  const head = (team: string) => server.run(`r.table('outbox').filter({team: '${team}'}).min('id')`);

  for (const n of [1, 2, 3]) for (const team of ["dead", "moved", "busy", "large", "fine"]) await add(server, team, n);
  await define(server, `BEGIN; INSERT INTO outbox (team, body) VALUES ('fine', '{"team": "fine", "n": 99}'); ROLLBACK`);
  await eventually(() => head("dead")).toMatchObject({ attempts: 2, last_error: expect.stringContaining("timed out") });
  expect([seen("fine"), new Set(seen("dead")), seen("busy")]).toEqual([[1, 2, 3], new Set([1]), [1]]);
  expect([(await head("moved")).last_error, (await head("busy")).last_error]).toEqual(["The answer has the status 307.", "The answer has the status 429."]);
  expect((await head("large")).last_error).toContain("larger than");
  expect(await server.run("r.table('outbox').filter({team: 'busy'}).min('id')('retry_at').sub(r.now())")).toBeGreaterThan(7000);
  expect(await rows(server, "r.db('rethinkdb').table('current_issues')('type')")).toContain("failing_deliveries");
  expect(await server.run("r.db('rethinkdb').table('jobs').filter({type: 'deliveries'})(0)('info')")).toMatchObject({ failing: 4, waiting: 12 });

  isDead = false;
  await define(server, "UPDATE outbox SET retry_at = NULL WHERE team = 'busy'; DELETE FROM outbox WHERE team IN ('moved', 'large')");
  await eventually(() => [seen("dead").slice(-3), seen("busy")]).toEqual([[1, 2, 3], [1, 1]]);
  expect(new Set(received.filter(({ body }) => body.team === "dead").map(({ headers }) => headers["webhook-id"])).size).toBe(3);
});

test("an error in the function keeps the row", async () => {
  const { server } = await startOutbox();
  await define(server, "ALTER TABLE answers ADD CONSTRAINT good CHECK (answer <> 'bad')");
  const { received } = await receiverFor(server, (_, response) => response.end("bad"));
  await add(server, "a", 1);
  await eventually(() => rows(server, "r.table('outbox')('last_error')")).toEqual([expect.stringContaining("could not be stored")]);
  await eventually(() => server.run("r.db('rethinkdb').table('jobs').filter({type: 'deliveries'})(0)('info')('failures')")).toMatchObject([{ error: expect.stringContaining("check") }]);

  await define(server, "ALTER TABLE answers DROP CONSTRAINT good");
  await eventually(() => rows(server, "r.table('answers')('answer')")).toEqual(["bad"]);
  expect(received[1]!.at - received[0]!.at).toBeGreaterThan(900);
});

test("a request keeps its digits, and outlasts a new function and a pause", async () => {
  const { server } = await startOutbox();
  let release: (() => void) | undefined;
  const { received } = await receiverFor(server, (_, response) => (release = () => response.end("done")));
  await define(server, `INSERT INTO outbox (body) VALUES ('{"big": 1234567890123456789, "price": 1.50}')`);
  await eventually(() => received.map(({ raw }) => raw)).toEqual(['{"big": 1234567890123456789, "price": 1.50}']);

  await define(server, "CREATE OR REPLACE FUNCTION store(request bigint, answer text) RETURNS void LANGUAGE sql AS $$ INSERT INTO answers VALUES ($1, upper($2)) $$");
  await server.run("r.table('outbox').config().update({timers_paused: true})", "r.table('outbox').insert({body: {at: r.epochTime(0)}})");
  await pause(1500);
  release!();
  await eventually(() => rows(server, "r.table('answers')('answer')")).toEqual(["DONE"]);
  expect(received).toHaveLength(1);

  await server.run("r.table('outbox').config().update({timers_paused: false})");
  await eventually(() => received[1]?.body.at).toMatch(/^1970-01-01T00:00:00/);
});

test("many rows without an order or a function, and mails", async () => {
  const server = await (await newServer()).start("--dev-mode");
  await server.run("r.tableCreate('events')", "r.table('events').insert(r.range(300).map(n => ({body: n})))", "r.table('events').config().update({deliver: {to: 'service'}})");
  await eventually(() => server.run("r.table('events').filter(row => row('last_error').match('not in')).count()")).toBe(300);
  const { received } = await receiverFor(server, (_, response) => response.end());
  await eventually(() => server.run("r.table('events').count()")).toBe(0);
  expect(received.map(({ body }) => body).sort((a, b) => a - b)).toEqual([...Array(300).keys()]);

  const mails = ["Hello", "Hello\r\nBcc: eve@example.com"].map((subject, id) => ({ id, body: { to: "ann@example.com", subject, text: "Hi" } }));
  await server.run("r.tableCreate('mails')", "r.table('mails').config().update({deliver: {to: 'mail'}})", `r.table('mails').insert(${JSON.stringify(mails)})`);
  await eventually(() => rows(server, "r.table('mails')")).toMatchObject([{ id: 1, last_error: expect.stringContaining("one line") }]);
  expect((await server.request("GET", "auth/mail")).items).toMatchObject([{ to: "ann@example.com", subject: "Hello", text: "Hi" }]);
});

test("only an administrator sees destinations, and connects tables to them", async () => {
  const { server } = await startOutbox();
  await receiverFor(server, (_, response) => response.end());
  await server.run("r.db('rethinkdb').table('users').insert({id: 'eve', password: 'a long password'})", "r.grant('eve', {read: true, write: true, config: true})");
  await server.run("r.db('rethinkdb').grant('eve', {read: true, write: true})", "r.tableCreate('hers')");
  const { key } = await server.request("POST", "auth/keys", { user: "admin", scope: "read_write_delete" });

  for (const user of [routesOf(server, { Authorization: `Basic ${btoa("eve:a long password")}` }), routesOf(server, bearer(key))]) {
    const queries = [DESTINATIONS, `${DESTINATIONS}.get('service').update({url: 'http://127.0.0.1:1'}, {returnChanges: true})`, `${DESTINATIONS}.insert({id: 'b', url: 'http://127.0.0.1:1'})`,
      "r.db('photondb_auth').table('destinations')", "r.table('hers').config().update({deliver: {to: 'service'}})"];
    for (const query of queries) expect(JSON.stringify(await user.reql(query)), query).not.toContain("whsec_");
  }
  expect(await rows(server, DESTINATIONS)).toMatchObject([{ id: "service", url: expect.stringContaining("/hook") }]);
  expect(await server.run("r.table('hers').config().hasFields('deliver')")).toBe(false);

  const mistakes = [{ url: "file:///etc/passwd" }, { id: "mail" }, { secret: "short" }, { headers: { A: "b\r\nC: d" } }, { headers: { "Webhook-Id": "1" } }, { timeout_sec: 0 }, { typo: 1 }];
  for (const mistake of mistakes) {
    await expect(server.run(`${DESTINATIONS}.insert(${JSON.stringify({ id: "b", url: "http://127.0.0.1:1", ...mistake })})`), JSON.stringify(mistake)).rejects.toThrow();
  }
  for (const sql of ["DROP FUNCTION store", "ALTER TABLE outbox DROP team", "ALTER TABLE outbox RENAME body TO payload"]) {
    await expect(define(server, sql), sql).rejects.toThrow("deliver");
  }
});

test("a restored copy sends nothing until it is resumed", async () => {
  const { server, connect } = await startOutbox();
  const { received } = await receiverFor(server, (_, response) => response.writeHead(received.length > 1 ? 200 : 503, { "Retry-After": "600" }).end());
  await add(server, "a", 1);
  await eventually(() => rows(server, "r.table('outbox')('attempts')")).toEqual([1]);
  const dump = `${server.directory}.tar.gz`;
  onTestFinished(() => rmSync(dump));
  await execute(BINARY, ["dump", "-f", dump, ...connect]);

  const copy = await newServer();
  await copy.start();
  expect((await execute(BINARY, ["restore", dump, ...copy.connect])).stderr).toContain("test.outbox are paused");
  await copy.server.run("r.table('outbox').update({retry_at: null})");
  await pause(2500);
  expect(received).toHaveLength(1);

  await copy.server.run("r.table('outbox').config().update({timers_paused: false})");
  await eventually(() => copy.server.run("r.table('answers').count()")).toBe(1);
  expect(received[1]!.headers["webhook-id"]).toBe(received[0]!.headers["webhook-id"]);
});

test("each row of a partitioned table arrives in order through failures and failovers, and each answer is stored once", async () => {
  const cluster = new Cluster();
  onTestFinished(() => cluster.remove());
  const { servers } = await cluster.start();
  const server = servers[1]!;
  await define(server, OUTBOX);
  await server.run("r.table('outbox').reconfigure({shards: 2, replicas: 3, partition: 'key'})", "r.table('outbox').wait()", DELIVER);

  const random = seeded(1);
  const { received } = await receiverFor(server, ({ body }, response) => {
    const fate = random(20);
    if (fate === 0) response.writeHead(500).end();
    else if (fate === 1) response.destroy();
    else if (fate > 2) response.end(String(body.n));
  }, { timeout_sec: 1 });
  const [teams, count] = [10, 200];
  await define(server, `INSERT INTO outbox (team, body) SELECT i % ${teams}, jsonb_build_object('team', i % ${teams}, 'n', i) FROM generate_series(1, ${count}) i`);

  for (const share of [0.25, 0.6]) {
    await eventually(() => received.length).toBeGreaterThan(count * share);
    await (await cluster.leader()).restart();
  }
  await eventually(() => server.run("r.table('outbox').count()").catch(() => -1)).toBe(0);

  const answers: string[] = await rows(server, "r.table('answers')('answer')");
  expect(answers.map(Number).sort((a, b) => a - b)).toEqual([...Array(count).keys()].map((n) => n + 1));
  for (let team = 0; team < teams; team++) {
    const numbers = received.filter(({ body }) => body.team === team).map(({ body }) => body.n);
    expect(numbers).toEqual([...numbers].sort((a, b) => a - b));
  }
}, 600_000);
