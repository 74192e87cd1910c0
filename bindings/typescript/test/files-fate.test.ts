/** The bytes of a file share the fate of the rows that name it. */

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import type { StoredFile } from "../src/index.js";
import { png } from "./images.js";
import { bearer, define, routesOf } from "./routes.js";
import { BINARY, Cluster, execute, IS_LONG, type Server } from "./servers.js";
import { expectHashes, expectOnly, expectWhole, expireUploads, literal, PART, statusOf, upload } from "./stored-files.js";
import { newServer, seeded } from "./support.js";

const COLUMNS = "columns: [{name: 'doc', type: 'file'}, {name: 'docs', type: 'file[]'}]";
const SIZES = [0, 1, 5000, PART - 1, PART, PART + 1, 3 * PART + 7];
const KEYS = 8;
const STEPS_PER_FAULT = 25;
const TABLES = ["r.table('a')", "r.table('b')"];

/** Takes one random step with the tables `a` and `b`. */
async function step(server: Server, random: (below: number) => number): Promise<unknown> {
  const [name, id] = ["ab"[random(2)], random(KEYS)];
  const [table, row] = [`r.table('${name}')`, `r.table('${name}').get(${id})`];
  const other = `${TABLES[random(2)]}.get(${random(KEYS)})`;
  const fresh = async () => literal(await upload(server, SIZES[random(SIZES.length)]!));
  const upsert = (fields: string) => server.run(`${table}.insert({id: ${id}, ${fields}}, {conflict: 'update'})`);
  const steps = [
    async () => upsert(`doc: ${await fresh()}`),
    async () => upsert(`docs: [${await fresh()}, ${await fresh()}]`),
    () => upsert(`doc: ${other}('doc').default(null)`),
    () => upsert(`docs: ${other}('docs').default([]).limit(1)`),
    () => server.run(`${row}.delete()`),
    () => fresh(),
    async () => define(server, `BEGIN; UPDATE ${name} SET doc = '${await fresh()}'; DELETE FROM ${name}; ROLLBACK`),
    () => define(server, `BEGIN; UPDATE ${name} SET doc = docs->0, docs = NULL WHERE docs IS NOT NULL; COMMIT`),
  ];
  return steps[random(steps.length)]!();
}

/** Lets two clients work at any of some servers, while faults happen. */
async function churn(servers: Server[], seed: number, faults: number, fault: () => Promise<unknown>): Promise<void> {
  let [succeeded, isOver, lastError] = [0, false, undefined as unknown];
  const client = async (random: (below: number) => number) => {
    while (!isOver) {
      // A step may have happened although it fails, and the outcome must be whole either way.
      await step(servers[random(servers.length)]!, random).then(() => succeeded++, (error) => ((lastError = error), pause(30)));
    }
  };
  const progress = async () => {
    const goal = succeeded + STEPS_PER_FAULT;
    await expect.poll(() => succeeded >= goal || lastError).toBe(true);
  };

  const clients = [client(seeded(seed)), client(seeded(seed + 1000))];
  try {
    for (let count = 0; count < faults; count++) {
      await progress();
      // The remover is at work for some of the faults.
      await pause(seeded(seed + count + 1)(2500));
      await fault();
    }
    await progress();
  } finally {
    isOver = true;
    await Promise.all(clients);
  }
}

async function startWith(sql: string, ...flags: string[]): Promise<Server> {
  const server = await (await newServer()).start(...flags);
  await define(server, sql);
  return server;
}

async function publish(server: Server, table: string, id: number, content: number | Buffer<ArrayBuffer> = PART + 1): Promise<StoredFile> {
  const file = await upload(server, content);
  await define(server, `INSERT INTO ${table} (id, doc) VALUES (${id}, '${literal(file)}')`);
  return file;
}

function contentsOf(directory: string): Buffer[] {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  return files.map((entry) => readFileSync(join(entry.parentPath, entry.name)));
}

test("the examples of the guide work", async () => {
  const page = readFileSync(new URL("../../../docs/guide/files.md", import.meta.url), "utf8");
  const examplesIn = (language: string) => [...page.matchAll(new RegExp(`\`\`\`${language}\\n([^]*?)\`\`\``, "g"))].map(([, text]) => text!);
  const server = await startWith(examplesIn("sql")[0]!);
  await server.run(examplesIn("js")[0]!);

  const [cwd, photo] = [`${server.directory}-photos`, png(8, 8)];
  mkdirSync(cwd);
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  writeFileSync(join(cwd, "photo.jpg"), photo);
  await execute("sh", ["-ec", examplesIn("sh")[0]!.replaceAll("localhost:8080", server.url)], { cwd });
  expect(readFileSync(join(cwd, "copy.jpg"))).toEqual(photo);
  expect(await server.run("r.table('posts').get('hello')('cover')")).toMatchObject({ name: "photo.jpg", type: "image/png" });
});

test("files stay whole under kills", async () => {
  const server = await (await newServer()).start();
  await server.run(`r.tableCreate('a', {${COLUMNS}})`, `r.tableCreate('b', {${COLUMNS}})`);
  await churn([server], 1, IS_LONG ? 12 : 3, () => server.restart());

  await expireUploads(server);
  expect((await expectWhole(server, ...TABLES)).length).toBeGreaterThan(0);
  await server.kill();
  await execute(BINARY, ["check", server.directory]);
});

test("files stay whole at each server under failovers, also in partitions", async () => {
  const cluster = new Cluster();
  onTestFinished(() => cluster.remove());
  const { servers } = await cluster.start();
  await servers[0]!.run(`r.tableCreate('a', {${COLUMNS}})`, `r.tableCreate('b', {${COLUMNS}, shards: 2, replicas: 3, partition: 'key'})`, "r.table('b').wait()");
  await churn(servers, 2, IS_LONG ? 5 : 2, async () => (await cluster.leader()).restart());

  await expireUploads(await cluster.leader());
  for (const server of servers) {
    expect((await expectWhole(server, ...TABLES)).length).toBeGreaterThan(0);
  }
  await servers[1]!.run("r.table('b').delete()");
  await expectWhole(servers[2]!, TABLES[0]!);
}, 600_000);

test("space comes back with a row's time, its column and its table", async () => {
  const server = await startWith(`CREATE TABLE kept (id int PRIMARY KEY, doc file); CREATE TABLE altered (LIKE kept INCLUDING ALL);
    CREATE TABLE dropped (LIKE kept INCLUDING ALL); CREATE TABLE emptied (LIKE kept INCLUDING ALL);
    CREATE TABLE timed (id int PRIMARY KEY, doc file, at timestamptz DEFAULT now())`);
  const [kept, waiting] = [await publish(server, "kept", 1), await upload(server, 10)];
  for (const table of ["altered", "dropped", "emptied", "timed"]) await publish(server, table, 1);
  await define(server, "INSERT INTO dropped SELECT 2, doc FROM kept");

  await server.run("r.table('timed').config().update({ttl: {field: 'at', seconds: 1}})");
  await define(server, "ALTER TABLE altered DROP doc; DROP TABLE dropped; TRUNCATE emptied; ALTER TABLE kept RENAME doc TO renamed");
  await expectOnly(server, [kept, waiting]);
  await expectHashes(server, [kept, waiting]);
});

test("no change of a column deletes its files unasked", async () => {
  const { server, start, connect } = await newServer();
  const schema = `${server.directory}-schema`;
  onTestFinished(() => rmSync(schema, { recursive: true, force: true }));
  await (await start()).run(`r.tableCreate('a', {${COLUMNS}})`);
  const file = await publish(server, "a", 1);
  const declare = (columns: object[]) => server.run(`r.table('a').config().update({columns: ${literal(columns)}})`);

  await expect(define(server, "ALTER TABLE a ALTER doc TYPE jsonb")).rejects.toThrow("its files would be deleted");
  await expect(declare([{ name: "doc", type: "jsonb" }])).rejects.toThrow("`doc` has files");
  await expect(declare([])).rejects.toThrow("`doc` has files");
  await declare([{ name: "doc", type: "file" }]);

  await execute(BINARY, ["schema", "pull", schema, ...connect]);
  writeFileSync(join(schema, "test", "a.toml"), "columns = []\n");
  await expect(execute(BINARY, ["schema", "apply", schema, ...connect])).rejects.toThrow("--allow-data-loss");
  await expectHashes(server, [file]);
  await execute(BINARY, ["schema", "apply", schema, "--allow-data-loss", ...connect]);
  await expectOnly(server, []);
});

test("a kept row keeps its file, and an erased account none", async () => {
  const server = await startWith("CREATE USER TABLE notes (id int PRIMARY KEY, doc file); CREATE TABLE plain (id int PRIMARY KEY, doc file)");
  await server.request("PATCH", "auth/settings", { signup: true, guests: true });
  const { access_token, user } = await server.request("POST", "auth/signup", { guest: true });
  const ann = routesOf(server, bearer(access_token));
  const [file, waiting] = [await upload(server, PART + 1, bearer(access_token)), await upload(server, 10, bearer(access_token))];
  const download = async () => (await fetch(`${server.url}/api/files/${file.id}`, { method: "HEAD", headers: bearer(access_token) })).status;
  expect((await ann.sql(`INSERT INTO notes VALUES (1, '${literal(file)}')`)).status).toBe(200);

  // Once a file that is deleted later is gone, the first one has been judged.
  await publish(server, "plain", 1);
  await ann.sql("DELETE FROM notes");
  await define(server, "DELETE FROM plain");
  await expectOnly(server, [file, waiting]);
  expect(await download()).toBe(404);
  await ann.sql("UPDATE notes SET _deleted = false WHERE _deleted");
  expect(await download()).toBe(200);

  await ann.sql("DELETE FROM notes");
  await define(server, `DROP USER '${user.uid}' PURGE`);
  await expectOnly(server, []);
});

test("an encrypted directory shows no bytes of a file", async () => {
  const { server, start } = await newServer();
  const keys = `${server.directory}-keys`;
  onTestFinished(() => rmSync(keys));
  await execute(BINARY, ["encryption", "new-key", keys]);
  await define(await start("--encryption-key-file", keys), "CREATE TABLE posts (id int PRIMARY KEY, doc file)");
  const file = await publish(server, "posts", 1, Buffer.from("the secret of a file. ".repeat(20_000)));

  await expectHashes(await server.restart(), [file]);
  expect(contentsOf(server.directory).filter((content) => content.includes("the secret"))).toEqual([]);
});

test("the bytes move to a cold store, and leave it", async () => {
  const { server, start } = await newServer();
  const root = `${server.directory}-cold`;
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  await define(await start("--storage-root", root), "CREATE STORAGE archive TYPE filesystem PATH 'archive'; CREATE TABLE posts (id int PRIMARY KEY, doc file)");
  const [kept, deleted] = [await publish(server, "posts", 1, 3 * PART), await publish(server, "posts", 2, 5 * PART)];
  await server.run("r.db('photondb_files').table('parts').config().update({cold: {storage: 'archive', rows: 1}})");
  const coldParts = async () => Math.floor(contentsOf(root).reduce((sum, { length }) => sum + length, 0) / PART);
  await expect.poll(() => server.run("r.db('rethinkdb').table('cold_status')(0)('cold_rows')"), { interval: 300 }).toBe(8);
  expect(await coldParts()).toBeGreaterThanOrEqual(8);
  await expectHashes(await server.restart(), [kept, deleted]);

  await define(server, "DELETE FROM posts WHERE id = 2");
  expect(await expectWhole(server, "r.table('posts')")).toEqual([kept]);
  await expect.poll(coldParts, { interval: 500 }).toBeLessThan(5);
});

test("`photondb check` finds a changed part and a missing file", async () => {
  const server = await startWith("CREATE TABLE posts (id int PRIMARY KEY, doc file)");
  const [changed, missing, whole] = [await publish(server, "posts", 1), await publish(server, "posts", 2), await publish(server, "posts", 3)];
  await server.run(
    `r.db('photondb_files').table('parts').get(['${changed.id}', 1]).update({data: r.binary(r.expr('other').coerceTo('binary'))})`,
    `r.db('photondb_files').table('files').get('${missing.id}').delete()`,
  );
  expect(await statusOf(server, whole)).toBe(200);

  await server.kill();
  const { code, stdout, stderr } = await execute(BINARY, ["check", server.directory]).catch((failure) => failure);
  expect(code).toBe(1);
  expect([changed, missing, whole].map(({ id }) => `${stdout}${stderr}`.includes(id))).toEqual([true, true, false]);
});
