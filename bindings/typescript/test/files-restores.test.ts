/** Each kind of restore brings back the files of its rows, and no others. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { define } from "./routes.js";
import { BINARY, execute, type Server } from "./servers.js";
import { expectOnly, expectWhole, literal, PART, upload } from "./stored-files.js";
import { newServer } from "./support.js";

const [POSTS, NOTES] = ["r.table('posts')", "r.table('notes')"];
const photondb = (...words: string[]) => execute(BINARY, words);

/** Starts a server whose two tables have files of their own, and share one. */
async function original() {
  const { start, connect } = await newServer();
  const server = await start();
  const folder = mkdtempSync(join(tmpdir(), "photondb-sdk-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await define(server, "CREATE TABLE posts (id int PRIMARY KEY, doc file('5 MB'), docs file[]); CREATE TABLE notes (id int PRIMARY KEY, doc file)");

  const [large, empty, shared, note] = [await upload(server, 5 * PART + 1), await upload(server, 0), await upload(server, PART), await upload(server, 9)];
  await server.run(`${POSTS}.insert(${literal([{ id: 1, doc: large, docs: [empty, shared] }, { id: 2, doc: large }])})`);
  await server.run(`${NOTES}.insert(${literal([{ id: 1, doc: shared }, { id: 2, doc: note }])})`);
  return { server, connect, folder, ofPosts: [large, empty, shared], ofNotes: [shared, note], all: [large, empty, shared, note] };
}

/** Deletes all rows, and waits until their files are gone. */
async function empty(server: Server, ...tables: string[]): Promise<void> {
  await server.run(...tables.map((table) => `${table}.delete()`));
  await expectOnly(server, []);
}

test("a dump of everything, and one of a table", async () => {
  const { server, connect, folder, all, ofNotes } = await original();
  await upload(server, 10);
  const [whole, part] = [join(folder, "whole.tar.gz"), join(folder, "part.tar.gz")];
  await photondb("dump", "-f", whole, ...connect);
  await photondb("dump", "-e", "test.notes", "-f", part, ...connect);

  const target = await newServer();
  await target.start();
  await photondb("restore", part, ...target.connect);
  expect(await expectWhole(target.server, NOTES)).toEqual(ofNotes);
  await photondb("restore", whole, "--force", ...target.connect);
  expect(await expectWhole(target.server, POSTS, NOTES)).toEqual(all);
  await expect(target.server.run(`${POSTS}.insert({id: 3, doc: ${literal(await upload(target.server, 6 << 20))}})`)).rejects.toThrow("5242880");

  const other = await newServer();
  await other.start();
  await photondb("restore", whole, "-i", "test.notes", ...other.connect);
  expect(await expectWhole(other.server, NOTES)).toEqual(ofNotes);
  await empty(other.server, NOTES);
});

test("a dump of a stopped server restores the files that its own server has removed", async () => {
  const { server, connect, folder, all } = await original();
  const dump = join(folder, "dump.tar.gz");
  await server.kill();
  await photondb("dump", "--data-dir", server.directory, "-f", dump);
  await empty(await server.restart(), POSTS, NOTES);

  await photondb("restore", dump, "--force", ...connect);
  expect(await expectWhole(server, POSTS, NOTES)).toEqual(all);
});

test("a dump has more bytes than a query may hold", async () => {
  const { start, connect } = await newServer();
  const server = await start("--query-memory-max", "16");
  const dump = `${server.directory}.tar.gz`;
  onTestFinished(() => rmSync(dump));
  await define(server, "CREATE TABLE notes (id int PRIMARY KEY, doc file)");
  const file = await upload(server, Buffer.alloc(24 << 20));
  await server.run(`${NOTES}.insert({id: 1, doc: ${literal(file)}})`);
  await photondb("dump", "-f", dump, ...connect);
  await empty(server, NOTES);

  await photondb("restore", dump, "--force", ...connect);
  expect(await expectWhole(server, NOTES)).toEqual([file]);
});

test("BACKUP DATABASE", async () => {
  const { server, all } = await original();
  await define(server, "BACKUP DATABASE test TO 'monday'");
  await empty(server, POSTS, NOTES);

  await define(server, "RESTORE DATABASE copy FROM 'monday'");
  const tables = ["r.db('copy').table('posts')", "r.db('copy').table('notes')"];
  expect(await expectWhole(server, ...tables)).toEqual(all);
  await empty(server, ...tables);
});

test("a backup, at its end and at an earlier moment", async () => {
  const { server, connect, folder, all, ofNotes } = await original();
  await photondb("backup", "--into", folder, ...connect);
  const added = await upload(server, 2 * PART);
  await server.run(`${POSTS}.insert({id: 3, doc: ${literal(added)}})`);
  await pause(5);
  const moment = new Date().toISOString();
  await pause(5);
  await server.run(`${POSTS}.delete()`);
  await expectOnly(server, ofNotes);
  await photondb("backup", "--into", folder, ...connect);

  for (const [flags, files] of [[[], ofNotes], [["--to", moment], [...all, added]]] as const) {
    const target = await newServer();
    await photondb("restore", folder, "--data-dir", target.server.directory, ...flags);
    await photondb("check", target.server.directory);
    expect(new Set(await expectWhole(await target.start(), POSTS, NOTES))).toEqual(new Set(files));
  }
});

test("one table of a backup", async () => {
  const { server, ofPosts } = await original();
  const finished = async () => {
    await expect.poll(async () => (await server.request("GET", "backups")).running, { interval: 100 }).toBeNull();
    return server.request("GET", "backups");
  };
  await server.request("POST", "backups", {});
  const { sets } = await finished();
  await empty(server, POSTS, NOTES);

  await server.request("POST", `backups/sets/${sets[0].name}/restore`, { table: "test.posts", into: "test.again" });
  await finished();
  expect(await expectWhole(server, "r.table('again')")).toEqual(ofPosts);
});
