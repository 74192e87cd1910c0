import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type Answer, bearer, define, restrictedKey, routesOf } from "./routes.js";
import { Cluster, type Server } from "./servers.js";
import { useServer } from "./support.js";

const server = useServer();
const keyed = (key: string, on = server, headers = {}) => routesOf(on, { "Idempotency-Key": key, ...headers });
const count = (on = server) => on.run("r.table('log').count()");
const INSERT = "r.table('log').insert({n: 1})";

/** Each of these inserts one row with a new key. */
const INSERTS: Record<string, (routes: ReturnType<typeof routesOf>, n: number) => Promise<Answer>> = {
  reql: (routes, n) => routes.reql(`r.table('log').insert({n: ${n}})`),
  call: (routes, n) => routes.reql(`r.call('note', [${n}])`),
  sql: (routes, n) => routes.sql(`INSERT INTO log (n) VALUES (${n}) RETURNING id`),
  block: (routes, n) => routes.sql(`BEGIN; SELECT 1 one; INSERT INTO log (n) VALUES (${n}) RETURNING id; COMMIT`),
  select: (routes, n) => routes.sql(`SELECT note(${n})`),
  graphql: (routes, n) => routes.graphql("mutation($n: Int) {insertLog(rows: {n: $n}) {rows {id}}}", { n }),
  document: (routes, n) => routes.send("POST", "tables/log/documents", { n }),
  array: (routes, n) => routes.send("POST", "tables/log/documents", [{ n }]),
  lines: (routes, n) => routes.send("POST", "tables/log/documents", `{"n": ${n}}\n`, "application/x-ndjson"),
};

async function createLog(on: Server): Promise<void> {
  await define(on, `CREATE TABLE log (id text PRIMARY KEY DEFAULT gen_random_uuid(), n int CHECK (n > 0), note text);
    CREATE FUNCTION note(int) RETURNS text LANGUAGE sql AS 'INSERT INTO log (n) VALUES ($1) RETURNING id'`);
  await on.run("r.table('log').config().update({graphql: {}, rules: {read: true, insert: true}})");
}

/** Sends each insert to each server, and expects one row and one answer. Returns a function that repeats them. */
async function expectOnce(prefix: string, servers: Server[]) {
  const answers = new Map<string, Answer>();
  const total = (await count(servers[0])) + Object.keys(INSERTS).length;
  const repeat = async (on: Server) => {
    for (const [name, insert] of Object.entries(INSERTS)) {
      const answer = await insert(keyed(prefix + name, on), 1);
      if (!answers.has(name)) answers.set(name, answer);
      expect.soft(answer, name).toEqual(answers.get(name));
      expect.soft(answer.status, `${name}: ${JSON.stringify(answer.body)}`).toBeLessThan(300);
    }
    expect(await count(on)).toBe(total);
  };
  for (const on of servers) await repeat(on);
  return repeat;
}

beforeAll(() => createLog(server));

test("each route writes once, also after a crash, and refuses the key for another request", async () => {
  const repeat = await expectOnce("", [server, server]);
  for (const [name, insert] of Object.entries(INSERTS)) {
    const { status, body } = await insert(keyed(name), 2);
    expect.soft(JSON.stringify(body), name).toContain("used for another request");
    if (name !== "graphql") expect.soft([status, body.error.reason], name).toEqual([422, "key_reused"]);
  }
  await server.kill();
  await repeat(await server.start());
});

test("a repeated change of a document does not undo a later one", async () => {
  for (const [method, body] of [["PUT", { n: 1 }], ["PATCH", { n: 2 }], ["DELETE", undefined]] as const) {
    const send = () => keyed(method).send(method, "tables/log/documents/a", body);
    const first = await send();
    expect(first.status, method).toBeLessThan(300);
    await server.run("r.table('log').insert({id: 'a', n: 9}, {conflict: 'replace'})");
    expect([await send(), await server.run("r.table('log').get('a')('n')")], method).toEqual([first, 9]);
  }
});

test("simultaneous requests share a key, and users do not", async () => {
  const before = await count();
  for (const name of ["reql", "sql"]) {
    const answers = await Promise.all(Array.from({ length: 12 }, () => INSERTS[name]!(keyed(`race ${name}`), 1)));
    expect(answers).toEqual(answers.map(() => ({ ...answers[0], status: 200 })));
  }
  const ann = keyed("race reql", server, bearer(await restrictedKey(server, "ann")));
  expect(await ann.reql(INSERT)).toEqual(await ann.reql(INSERT));
  expect(await count()).toBe(before + 3);
});

test("a failed write leaves its key free, and a large answer is not kept", async () => {
  const before = await count();
  expect((await keyed("failed").reql("r.table('log').insert([{n: 1}, {n: 0}])")).status).toBe(400);
  expect((await keyed("failed").reql(INSERT)).status).toBe(200);

  const note = "x".repeat(20_000);
  for (const send of [() => keyed("large").reql(`r.table('log').insert({note: '${note}'}, {returnChanges: true})`),
    () => keyed("large sql").sql(`INSERT INTO log (note) VALUES ('${note}') RETURNING note`)]) {
    expect((await send()).status).toBe(200);
    expect.soft(await send()).toMatchObject({ status: 409, body: { error: { reason: "already_stored" } } });
  }
  expect(await count()).toBe(before + 3);
});

test("a key is refused where it would not hold, and ignored by reads", async () => {
  const before = await count();
  const { id } = await server.request("POST", "transactions");
  const refusals = [keyed("ddl").reql("r.tableCreate('other')"), keyed("open", server, { "Photon-Transaction": id }).reql(INSERT),
    keyed("two").sql("BEGIN; INSERT INTO log (n) VALUES (1); COMMIT; INSERT INTO log (n) VALUES (1)")];
  for (const answer of await Promise.all(refusals)) expect.soft(answer.body.error, JSON.stringify(answer)).toMatchObject({ reason: "not_transactional" });
  for (const answer of [await keyed("k".repeat(256)).reql(INSERT), await keyed("route").send("POST", "tables", { name: "other" })]) expect(answer.status).toBe(400);
  expect((await keyed("read").reql("r.table('log').count()")).body.result).toBe(before);

  const withOption = () => routesOf(server).reql(INSERT, { idempotency_key: "read" });
  expect(await withOption()).toEqual(await withOption());
  expect((await keyed("read").reql("r.table('log').count()")).body.result).toBe(before + 1);
});

test("keys hold at every server of a cluster, in partitions, and after a failover", async () => {
  const cluster = await new Cluster().start();
  onTestFinished(() => cluster.remove());
  const leader = await cluster.leader();
  const followers = cluster.servers.filter((member) => member !== leader);
  await createLog(leader);
  await expectOnce("whole ", [...followers, leader]);

  await leader.run("r.table('log').reconfigure({shards: 2, replicas: 3, partition: 'key'})", "r.table('log').wait()");
  const groups = () => leader.run("r.db('rethinkdb').table('groups').count()");
  await expect.poll(groups, { timeout: 60_000 }).toBeGreaterThan(1);
  const repeat = await expectOnce("partitioned ", [...followers, leader]);
  await leader.kill();
  await expect.poll(async () => (await keyed("partitioned reql", followers[0]).reql(INSERT)).status, { timeout: 60_000 }).toBe(200);
  await repeat(followers[0]!);
});
