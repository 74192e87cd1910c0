/** Timers take effect exactly once through kills, failovers and jumps of the clock, and wait after each kind of restore. */

import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { define } from "./routes.js";
import { BINARY, Cluster, execute, type Server } from "./servers.js";
import { newServer } from "./support.js";

const TIMERS = 5000;
const RESUME = "r.db('rethinkdb').table('table_config').hasFields('timers_paused').update({timers_paused: false})";
const FUNCTIONS = `CREATE TABLE calls (name text, key bigint);
  CREATE FUNCTION ring(k int) RETURNS void LANGUAGE sql AS $$ INSERT INTO calls VALUES ('ring', k) $$;
  CREATE FUNCTION tick(meant timestamptz) RETURNS void LANGUAGE sql AS $$ INSERT INTO calls VALUES ('tick', extract(epoch FROM meant)) $$`;
const photondb = (...words: string[]) => execute(BINARY, words);
const callsOf = (server: Server, name: string, database = "test"): Promise<number[]> => server.run(`r.db('${database}').table('calls').filter({name: '${name}'})('key').coerceTo('array')`);

async function prepare(server: Server, options = "{}"): Promise<void> {
  await define(server, FUNCTIONS);
  await server.run(`r.tableCreate('alarms', ${options})`, "r.table('alarms').wait()", "r.table('alarms').config().update({due: {field: 'at', call: 'ring'}})");
  await server.run("r.table('function-tick').config().update({schedule: {cron: '* * * * * *', zone: 'UTC'}})");
}

function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "photondb-sdk-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Causes a fault after each fifth of the timers, which are all due at once. */
async function expectExactlyOnce(server: Server, fault: () => Promise<unknown>): Promise<void> {
  const count = () => server.run("r.table('calls').filter({name: 'ring'}).count()").catch(() => 0);
  await server.run(`r.table('alarms').insert(r.range(${TIMERS}).map(id => ({id: id, at: r.now().add(id.div(2000))})))`);
  for (const fifths of [1, 2, 3, 4, 5]) {
    await expect.poll(count, { interval: 100, timeout: 300_000 }).toBeGreaterThanOrEqual((TIMERS * fifths) / 5);
    if (fifths < 5) await fault();
  }

  await pause(2000);
  expect((await callsOf(server, "ring")).sort((a, b) => a - b)).toEqual([...Array(TIMERS).keys()]);
  expect(await server.run("r.table('alarms').hasFields('at').count()")).toBe(0);
  const ticks = await callsOf(server, "tick");
  expect([ticks.length > 0, new Set(ticks).size]).toEqual([true, ticks.length]);
}

test("kills", async () => {
  const server = await (await newServer()).start();
  await prepare(server);
  await expectExactlyOnce(server, () => server.restart());
  await server.kill();
  await photondb("check", server.directory);
}, 600_000);

test("jumps of the clock", async () => {
  const [{ server, start }, offset] = [await newServer(), join(newFolder(), "offset")];
  const setClock = (seconds: number) => {
    writeFileSync(`${offset}.new`, `+${seconds}`);
    renameSync(`${offset}.new`, offset);
  };
  setClock(0);
  const { stdout } = await execute("faketime", ["-m", "-f", "+0", "printenv", "LD_PRELOAD"]);
  server.variables = { LD_PRELOAD: stdout.trim(), FAKETIME_TIMESTAMP_FILE: offset, FAKETIME_CACHE_DURATION: "1", DONT_FAKE_MONOTONIC: "1" };
  await prepare(await start());
  await server.run(`r.table('alarms').insert(r.range(${TIMERS}).map(id => ({id: id, at: r.now().add(id.mod(5).mul(3600))})))`);

  // Each hour has a fifth of the timers. No step is waited out, and going back repeats and advances nothing.
  for (const [hours, fifths] of [[0, 1], [2, 3], [0, 3], [3, 4], [1, 4], [24, 5]] as const) {
    setClock(hours * 3600);
    await pause(3000);
    await expect.poll(async () => (await callsOf(server, "ring")).length, { interval: 200, timeout: 120_000 }).toBe((TIMERS * fifths) / 5);
  }
  expect(new Set(await callsOf(server, "ring")).size).toBe(TIMERS);
  const ticks = await callsOf(server, "tick");
  expect([new Set(ticks).size, ticks.length < 1000]).toEqual([ticks.length, true]);
}, 600_000);

test("failovers, with a partitioned table", async () => {
  const cluster = new Cluster();
  onTestFinished(() => cluster.remove());
  const { servers } = await cluster.start();
  await prepare(servers[1]!, "{shards: 2, replicas: 3, partition: 'key'}");
  await expectExactlyOnce(servers[1]!, async () => (await cluster.leader()).restart());

  await servers[2]!.run("r.table('alarms').insert({id: -1, at: r.now()})");
  await expect.poll(() => callsOf(servers[0]!, "ring"), { timeout: 30_000, interval: 200 }).toContain(-1);
  for (const server of servers) expect(await server.run("r.db('rethinkdb').table('jobs').filter({type: 'timers'}).count()")).toBe(2);
}, 900_000);

test("each kind of restore pauses the timers, and says so", async () => {
  const { start, connect } = await newServer();
  const [server, folder] = [await start(), newFolder()];
  const [dump, backups] = [join(folder, "dump.tar.gz"), join(folder, "backups")];
  await prepare(server);
  await server.run("r.table('alarms').insert({id: 1, at: r.now().add(3600)})");
  await photondb("dump", "-f", dump, ...connect);
  await photondb("backup", "--into", backups, ...connect);
  await define(server, "BACKUP DATABASE test TO 'monday'");

  const expectPaused = async (copy: Server, database = "test") => {
    const ticks = (await callsOf(copy, "tick", database)).length;
    await copy.run(`r.db('${database}').table('alarms').update({at: r.now()})`);
    await pause(2500);
    expect([await callsOf(copy, "ring", database), (await callsOf(copy, "tick", database)).length]).toEqual([[], ticks]);
    expect(await copy.run("r.db('rethinkdb').table('current_issues').filter({type: 'paused_timers'}).count()")).toBe(2);

    await copy.run(RESUME);
    await expect.poll(() => callsOf(copy, "ring", database), { interval: 100 }).toEqual([1]);
    await expect.poll(async () => (await callsOf(copy, "tick", database)).length, { interval: 100 }).toBeGreaterThan(ticks);
  };

  const fromDump = await newServer();
  await fromDump.start();
  expect((await photondb("restore", dump, ...fromDump.connect)).stderr).toContain("the timers or deliveries of table test.alarms are paused");
  await expectPaused(fromDump.server);

  const fromBackup = await newServer();
  expect((await photondb("restore", backups, "--data-dir", fromBackup.server.directory)).stderr).toContain("the timers or deliveries of table test.alarms are paused");
  await expectPaused(await fromBackup.start());

  await define(server, "RESTORE DATABASE copy FROM 'monday'");
  await expectPaused(server, "copy");
  expect(await callsOf(server, "ring")).toEqual([]);

  expect((await photondb("restore", dump, "--force", "-i", "test.alarms", ...connect)).stderr).toContain("test.alarms are paused");
  expect(await server.run("r.table('alarms').config()('timers_paused')")).toBe(true);
});

test("schema files carry timers, and resume none", async () => {
  const [source, target, schema] = [await newServer(), await newServer(), join(newFolder(), "schema")];
  await prepare(await source.start());
  await photondb("schema", "pull", schema, ...source.connect);
  const [table, tick] = [join(schema, "test/alarms.toml"), join(schema, "test/tick.sql")];
  expect(readFileSync(tick, "utf8")).toMatch(/^-- schedule: \* \* \* \* \* \* UTC\nCREATE FUNCTION/);

  const server = await target.start();
  const apply = () => photondb("schema", "apply", schema, "--allow-data-loss", ...target.connect);
  await apply();
  await server.run("r.table('alarms').insert({id: 1, at: r.now()})");
  await expect.poll(async () => [await callsOf(server, "ring"), (await callsOf(server, "tick")).length > 0], { interval: 100 }).toEqual([[1], true]);

  await server.run("r.table('alarms').config().update({timers_paused: true})");
  writeFileSync(table, readFileSync(table, "utf8").replace('"at"', '"later"'));
  await apply();
  expect(await server.run("r.table('alarms').config()")).toMatchObject({ due: { field: "later" }, timers_paused: true });

  const text = readFileSync(tick, "utf8");
  for (const [from, to, message] of [[" UTC", "", "unknown time zone"], ["-- schedule:", "--Schedule", "one line like"]]) {
    writeFileSync(tick, text.replace(from!, to!));
    await expect(apply()).rejects.toThrow(new RegExp(`tick.sql:1.*${message}`, "s"));
  }
  for (const file of [table, tick, join(schema, "test/ring.sql")]) rmSync(file);
  await apply();
  expect(await server.run("r.tableList()")).toEqual(["calls"]);
});
