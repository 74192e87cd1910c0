/** Timers and schedules as their guide describes them. */

import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { bearer, define, restrictedKey, routesOf } from "./routes.js";
import { Server } from "./servers.js";
import { clientOf } from "./support.js";

const server = new Server();
const configure = (table: string, settings: string) => server.run(`r.table('${table}').config().update(${settings})`);
const rows = (query: string) => server.run(`${query}.coerceTo('array')`);
const callsOf = (name: string): Promise<string[]> => rows(`r.table('calls').filter({name: '${name}'}).orderBy('key')('key')`);
const jobOf = (table: string) => server.run(`r.db('rethinkdb').table('jobs').filter({type: 'timers', info: {table: '${table}'}})(0)('info')`);
const issuesOf = (table: string) => rows(`r.db('rethinkdb').table('current_issues').filter({info: {table: '${table}'}})('type')`);
const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { interval: 100 });

/** Creates a table and a function of the same name, which notes its calls before it runs `body`. */
async function withTimers(name: string, body = "RETURN NULL;"): Promise<void> {
  await define(server, `CREATE TABLE ${name} (id int PRIMARY KEY, at timestamptz, n int DEFAULT 1);
    CREATE FUNCTION ${name}(k int) RETURNS timestamptz LANGUAGE plpgsql AS $$ BEGIN INSERT INTO calls VALUES ('${name}', k); ${body} END $$`);
  await configure(name, `{due: {field: 'at', call: '${name}'}}`);
}

beforeAll(async () => {
  await server.start();
  await define(server, "CREATE TABLE calls (name text, key text)");
});

afterAll(() => server.remove());

test("the examples of the guide work", async () => {
  const page = readFileSync(new URL("../../../docs/guide/timers.md", import.meta.url), "utf8");
  for (const [, language, text] of page.matchAll(/```(sql|js)\n([^]*?)```/g)) {
    await (language === "sql" ? define(server, text!) : server.run(text!));
  }
  await eventually(() => rows("r.table('reminders')('ticket')")).toEqual([1]);
  expect(await server.run("r.table('tickets').get(1)('remind_at').sub(r.now())")).toBeGreaterThan(80_000);
  await eventually(async () => (await jobOf("function-clean_up")).next_at).not.toBeNull();

  const { body } = await routesOf(server).sql("SELECT next_time('30 2 * * *', 'Europe/Berlin', '2027-03-28 00:00Z') = '2027-03-28 01:00Z' AS same, digest('none')");
  expect(JSON.stringify(body)).toContain("true");
  await expect(define(server, "SELECT next_time('0 3 * * *', 'Mars/Olympus')")).rejects.toThrow("unknown time zone");
});

describe("rows", () => {
  test("a write sets, moves and cancels a timer", async () => {
    await withTimers("basic");
    await define(server, `INSERT INTO basic (id, at) VALUES (1, now() - interval '1 year'), (2, now() + interval '1 hour'), (3, now() + interval '1 hour'), (4, NULL)`);
    await define(server, "BEGIN; INSERT INTO basic (id, at) VALUES (5, now()); ROLLBACK");
    await eventually(() => callsOf("basic")).toEqual(["1"]);

    await server.run("r.table('basic').get(2).update({at: r.now().add(0.3)})");
    await eventually(() => callsOf("basic")).toEqual(["1", "2"]);
    expect(await rows("r.table('basic').hasFields('at')('id')")).toEqual([3]);
  });

  test("a result is the next run, and a function may delete its row", async () => {
    await withTimers("again", `IF (SELECT n FROM again WHERE id = k) = 3 THEN DELETE FROM again WHERE id = k; END IF;
      UPDATE again SET n = n + 1 WHERE id = k; RETURN (SELECT at + interval '1 ms' FROM again WHERE id = k);`);
    await define(server, "INSERT INTO again (id, at) VALUES (1, now())");
    await eventually(() => server.run("r.table('again').count()")).toBe(0);
    expect(await callsOf("again")).toEqual(["1", "1", "1"]);
  });

  test("a failing row holds up no other, is reported, and recovers", async () => {
    await withTimers("failing", "PERFORM 1 / n FROM failing WHERE id = k; IF k = 4 THEN RETURN '2000-01-01'; END IF; RETURN NULL;");
    await define(server, "INSERT INTO failing SELECT i, now(), (i <> 2)::int FROM generate_series(1, 5) i");
    await eventually(() => issuesOf("failing")).toEqual(["failing_timers"]);
    expect(await callsOf("failing")).toEqual(["1", "3", "5"]);
    expect((await jobOf("failing")).failures).toMatchObject([{ key: 2, error: expect.stringContaining("division by zero") }, { key: 4, error: expect.stringContaining("later time") }]);
    expect(await (await fetch(`${server.url}/_metrics`)).text()).toMatch(/photondb_timer_calls_total\{outcome="failed"\} [1-9]/);

    await define(server, "UPDATE failing SET n = 1 WHERE id = 2; DELETE FROM failing WHERE id = 4");
    await eventually(() => issuesOf("failing")).toEqual([]);
    await eventually(() => callsOf("failing")).toEqual(["1", "2", "3", "5"]);
  });

  test("a row that hangs holds up no other, and a slow one ends", async () => {
    await withTimers("slow", "PERFORM pg_sleep(CASE k WHEN 1 THEN 500 WHEN 2 THEN 1.2 ELSE 0 END); RETURN NULL;");
    await define(server, "INSERT INTO slow SELECT i, now() FROM generate_series(1, 3) i");
    await eventually(() => callsOf("slow")).toEqual(["2", "3"]);
    await configure("slow", "{due: null}");
  });

  test("the update fires triggers, and obeys deferred constraints", async () => {
    await define(server, "CREATE TABLE parents (id int PRIMARY KEY); INSERT INTO parents VALUES (1), (3); CREATE TABLE children (parent int REFERENCES parents DEFERRABLE INITIALLY DEFERRED)");
    await withTimers("fired", "INSERT INTO children VALUES (k); RETURN NULL;");
    await define(server, `CREATE FUNCTION count_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := OLD.n + 1; RETURN NEW; END $$;
      CREATE TRIGGER count_up BEFORE UPDATE ON fired FOR EACH ROW EXECUTE FUNCTION count_up(); INSERT INTO fired SELECT i, now() FROM generate_series(1, 3) i`);
    await eventually(() => rows("r.table('fired').orderBy('id')('n')")).toEqual([2, 1, 2]);
    await eventually(async () => (await jobOf("fired")).failures).toMatchObject([{ key: 2 }]);
  });

  test("composite keys, and tables without columns", async () => {
    await define(server, `CREATE TABLE pairs (a text, b bigint, at timestamptz, PRIMARY KEY (a, b)); INSERT INTO pairs VALUES ('x', 9007199254740993, now());
      CREATE FUNCTION pair(a text, b bigint) RETURNS void LANGUAGE sql AS $$ INSERT INTO calls VALUES ('keys', a || b) $$;
      CREATE FUNCTION plain(id text) RETURNS void LANGUAGE sql AS $$ INSERT INTO calls VALUES ('keys', id) $$`);
    await server.run("r.tableCreate('documents')", "r.table('documents').insert({id: 'd', at: 'soon'})");
    await expect(configure("documents", "{due: {field: 'at', call: 'plain'}}")).rejects.toThrow("needs a time or null");
    await server.run("r.table('documents').update({at: r.now()})");
    await configure("documents", "{due: {field: 'at', call: 'plain'}}");
    await configure("pairs", "{due: {field: 'at', call: 'pair'}}");
    await eventually(() => callsOf("keys")).toEqual(["d", "x9007199254740993"]);
    await expect(server.run("r.table('documents').insert({at: 5})")).rejects.toThrow("needs a time or null");
  });

  test("a timer waits for a transaction that has its row", async () => {
    await withTimers("locked");
    await define(server, "INSERT INTO locked SELECT i, now() + interval '2 seconds' FROM generate_series(1, 3) i");
    await define(server, "BEGIN; UPDATE locked SET at = NULL WHERE id = 1; SELECT FROM locked WHERE id = 2 FOR UPDATE; SELECT pg_sleep(3); COMMIT");
    await eventually(() => callsOf("locked")).toEqual(expect.arrayContaining(["2", "3"]));
    expect(await server.run("r.table('locked').hasFields('at').count()")).toBe(0);
  });

  test("in a user table, the function sees the rows of its row's user", async () => {
    await define(server, `CREATE USER TABLE notes (id int PRIMARY KEY, title text, at timestamptz);
      CREATE FUNCTION note(k int) RETURNS void LANGUAGE sql AS $$ UPDATE notes SET title = current_user() WHERE id = k $$; INSERT INTO notes VALUES (1, 'kept')`);
    await configure("notes", "{due: {field: 'at', call: 'note'}}");
    for (const user of ["ann", "bob"]) await routesOf(server, bearer(await restrictedKey(server, user))).sql("INSERT INTO notes VALUES (1, 'new', now())");
    await eventually(() => rows("r.table('notes').orderBy('_user')('title')")).toEqual(["kept", "ann", "bob"]);
  });

  test("timers outlast a pause, a truncation and a rewrite of their table", async () => {
    await withTimers("kept");
    await configure("kept", "{timers_paused: true}");
    await define(server, "INSERT INTO kept VALUES (1, now())");
    await define(server, "ALTER TABLE kept ALTER n TYPE text");
    await pause(1500);
    expect([await callsOf("kept"), await issuesOf("kept")]).toEqual([[], ["paused_timers"]]);

    await configure("kept", "{timers_paused: false}");
    await eventually(() => callsOf("kept")).toEqual(["1"]);
    await define(server, "TRUNCATE kept");
    await define(server, "INSERT INTO kept VALUES (2, now())");
    await eventually(() => callsOf("kept")).toEqual(["1", "2"]);
  });

  test("a schedule passes each of its times once", async () => {
    await define(server, "CREATE FUNCTION tick(meant timestamptz) RETURNS void LANGUAGE sql AS $$ INSERT INTO calls VALUES ('tick', extract(epoch FROM meant)) $$");
    await configure("function-tick", "{schedule: {cron: '* * * * * *', zone: 'UTC'}}");
    await eventually(async () => (await callsOf("tick")).length).toBeGreaterThan(2);
    await expect(define(server, "ALTER FUNCTION tick RENAME TO tock")).rejects.toThrow("has a schedule");
    await define(server, "DROP FUNCTION tick");

    const times = (await callsOf("tick")).map(Number);
    expect([times.every(Number.isInteger), new Set(times).size]).toEqual([true, times.length]);
  });
});

test("a setting that cannot work is refused, and so is what would break one", async () => {
  await withTimers("guarded");
  await define(server, "CREATE FUNCTION two(a int, b int) RETURNS void LANGUAGE sql AS 'SELECT'");
  const settings = [
    ["{due: r.literal({field: 'at'})}", "exactly the fields"],
    ["{due: {field: 'typo'}}", "no column `typo`"],
    ["{due: {call: 'typo'}}", "`test.typo` does not exist"],
    ["{due: null, schedule: {cron: '@daily', zone: 'UTC'}}", "function-NAME"],
    ["{timers_paused: 1}", "true or false"],
    ["{due: {field: 'n'}}", "timestamptz"],
    ["{due: {call: 'two'}}", "takes the key (id)"],
  ];
  for (const [setting, message] of settings) await expect(configure("guarded", setting!), setting).rejects.toThrow(message!);
  await expect(configure("function-guarded", "{schedule: {cron: '0 0 30 2 *', zone: 'UTC'}}")).rejects.toThrow("no next time");

  for (const sql of ["DROP FUNCTION guarded", "ALTER FUNCTION guarded RENAME TO other", "ALTER TABLE guarded DROP at", "ALTER TABLE guarded RENAME at TO later",
    "ALTER TABLE guarded ALTER at TYPE text", "CREATE FUNCTION guarded(k text) RETURNS void LANGUAGE sql AS 'SELECT'"]) {
    await expect(define(server, sql), sql).rejects.toThrow("due");
  }
  await expect(configure("guarded", "{renamed_columns: {at: 'later'}}")).rejects.toThrow("due");
  await define(server, "DROP TABLE guarded; DROP FUNCTION guarded");
});

test("no user gets the rights of a function's owner", async () => {
  await withTimers("owned");
  await server.run("r.db('rethinkdb').table('users').insert({id: 'eve', password: 'a long password'})", "r.db('test').grant('eve', {read: true, write: true, config: true})");
  const eve = routesOf(server, { Authorization: `Basic ${btoa("eve:a long password")}` });
  const keyOfAdmin = routesOf(server, bearer((await server.request("POST", "auth/keys", { user: "admin", scope: "read_write_delete" })).key));
  const said = async (answer: Promise<unknown>) => JSON.stringify(await answer);
  const refusal = "with the rights of its owner";

  await eve.sql("CREATE TABLE hers (id int PRIMARY KEY, at timestamptz)");
  expect(await said(eve.reql("r.table('hers').config().update({due: {field: 'at', call: 'owned'}})"))).toContain(refusal);
  expect(await said(eve.reql("r.table('function-owned').config().update({schedule: {cron: '@daily', zone: 'UTC'}})"))).toContain(refusal);
  const edit = "r.table('function-owned').config().update(row => ({sql: {functions: row('sql')('functions').map(f => f.merge({body: 'BEGIN RETURN NULL; END'}))}}))";
  await eve.reql(edit);
  for (const user of [eve, keyOfAdmin]) await user.sql("CREATE OR REPLACE FUNCTION owned(k int) RETURNS timestamptz LANGUAGE sql AS 'SELECT NULL::timestamptz'");
  expect(await server.run("r.table('function-owned').config()('sql')('functions')(0)")).toMatchObject({ owner: "admin", body: expect.stringContaining("INSERT INTO calls") });

  // Her trigger does not run with them.
  await eve.sql(`CREATE FUNCTION grab() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RETURN NEW; END $$;
    CREATE TRIGGER grab BEFORE UPDATE ON owned FOR EACH ROW EXECUTE FUNCTION grab(); INSERT INTO owned VALUES (1, now())`);
  await eventually(async () => (await jobOf("owned")).failures).toMatchObject([{ error: expect.stringContaining("cannot run within") }]);
  await server.run("r.db('rethinkdb').grant('eve', {read: true})");
  expect(await said(eve.reql("r.db('rethinkdb').table('jobs').filter({type: 'timers'})"))).not.toContain("cannot run within");

  expect(await said(eve.reql("r.table('owned').config().update({timers_paused: true})"))).not.toContain(refusal);
  expect(await said(eve.reql("r.table('owned').config().update({timers_paused: false})"))).toContain(refusal);

  // Her own timers have her rights.
  await define(server, "CREATE SCHEMA closed; CREATE TABLE closed.secrets (id int PRIMARY KEY)");
  await eve.sql("CREATE FUNCTION hers(k int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN IF k = 2 THEN DELETE FROM closed.secrets; END IF; END $$; INSERT INTO hers VALUES (1, now()), (2, now())");
  expect(await said(eve.reql("r.table('hers').config().update({due: {field: 'at', call: 'hers'}})"))).not.toContain("error\":\"");
  await eventually(() => rows("r.table('hers').hasFields('at')('id')")).toEqual([2]);
  await server.run("r.db('rethinkdb').table('users').get('eve').delete()");
});

test("a client sees the end of a timer", async () => {
  await withTimers("live");
  const r = clientOf(server);
  await r.table("live").insert({ id: 1, at: new Date(Date.now() + 200) }).run();
  await eventually(() => r.table("live").get(1).run()).toMatchObject({ at: null });
});
