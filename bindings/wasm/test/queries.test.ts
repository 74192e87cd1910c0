import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { brotliCompressSync, constants } from "node:zlib";

import type { Cursor } from "@photondb/wasm";
import { expect, test } from "vitest";

import { installed, node, open, project, withTable } from "./project.js";

test("the guide's program prints its comments", () => {
  const blocks = readFileSync("../../docs/guide/wasm.md", "utf8").matchAll(/```js\n(.*?)```/gs);
  const source = Array.from(blocks, (block) => block[1]).join("");
  const comments = Array.from(source.matchAll(/; \/\/ (.*)/g), (comment) => comment[1]);
  expect(node(source).trim().split("\n")).toEqual(comments);
});

test("the installed types compile", () => {
  const flags = "--ignoreConfig --noEmit --strict --target es2022 --module nodenext".split(" ");
  execFileSync("tsc", [...flags, join(project, "main.ts")], { stdio: "inherit" });
});

test("the module is small", () => {
  const module = readFileSync(installed.resolve("@photondb/wasm/photondb.wasm"));
  // A static file is compressed once, so its host can afford the highest level.
  const params = { [constants.BROTLI_PARAM_QUALITY]: constants.BROTLI_MAX_QUALITY };
  expect(brotliCompressSync(module, { params }).length).toBeLessThan(2_500_000);
});

test("values keep their types, also those of other realms", async () => {
  const db = await open();
  const source = "({time: new Date(1234), bytes: new Uint8Array([0, 1, 255]).subarray(1), text: '\\ufeff\\0\\n😀', list: [15, ['t']]})";
  const value = { time: new Date(1234), bytes: new Uint8Array([1, 255]), text: "\ufeff\0\n😀", list: [15, ["t"]] };
  expect(await db.run("value => value", runInNewContext(source))).toEqual(value);
  expect(await db.run("value => value", new Float32Array([0.5]))).toEqual([0.5]);
  expect(await db.run(`r.expr('${"x".repeat(3e6)}').count()`)).toBe(3e6);
  for (const lost of [{ a: undefined }, "😀".slice(1), NaN, 1n, new Map(), new Date(NaN), () => 1]) {
    await expect(db.run("value => value", lost)).rejects.toThrow("cannot be stored");
  }
});

test("counts beyond 32 bits mean what they do on a server", async () => {
  const db = await withTable();
  await db.run("r.table('t').insert([{id: 1}, {id: 2}])");
  const large = db.withOptions({ arrayLimit: 2 ** 40 });
  expect(await large.run("n => r.table('t').orderBy('id').slice(0, n)('id')", 2 ** 32)).toEqual([1, 2]);
  expect(await large.run("n => [r.table('t').skip(n).count(), r.table('t').sample(n).count()]", 2 ** 32)).toEqual([0, 2]);
});

test("all kinds of indexes are built, and survive an export", async () => {
  const db = await withTable();
  await db.run("r.table('t').insert(r.range(25000).map(n => ({id: n, n: n.mod(10), text: r.add('running w', n.coerceTo('string')), v: [n, 1]})))");
  await db.run("r.table('t').indexCreate('n')");
  await db.run("r.table('t').indexCreate('at', row => r.point(row('n'), 0), {geo: true})");
  await db.run("r.table('t').indexCreate('words', row => ({text: row('text'), language: 'english'}))");
  await db.run("r.table('t').indexCreate('near', row => ({vector: row('v'), dimensions: 2, metric: 'l2'}))");
  const query = `[r.table('t').getAll(3, {index: 'n'}).count(), r.table('t').getIntersecting(r.circle([1, 0], 10), {index: 'at'}).count(),
    r.table('t').getAll('runs w77', {index: 'words'})(0)('id'), r.table('t').getNearest([42, 1], {index: 'near'})(0)('doc')('id')]`;
  for (const each of [db, await open(await db.export())]) expect(await each.run(query)).toEqual([2500, 2500, 77, 42]);
});

test("timers expire documents and release squashed changes", async () => {
  const db = await withTable();
  await db.run("r.table('t').config().update({ttl: {field: 'at', seconds: 0}})");
  const feed = await db.run<Cursor<object>>("r.table('t').changes({squash: 0.05})");
  await db.run("r.table('t').insert({id: 1})");
  expect((await feed.next()).value).toMatchObject({ old_val: null });
  await db.run("r.table('t').update({at: r.now()})");
  for await (const change of feed) if ("new_val" in change && change.new_val === null) break;
  expect(await db.run("r.table('t').count()")).toBe(0);
});

test("an export disturbs no feed or transaction, and has only committed data", async () => {
  const db = await withTable();
  const feed = await db.run<Cursor<number>>("r.table('t').changes()('new_val')('id')");
  const bytes = await db.transaction(async (session) => {
    await session.run("r.table('t').insert({id: 1})");
    return db.export();
  });
  expect((await feed.next()).value).toBe(1);
  const copies = [await open(bytes), await open(bytes.buffer), await open(Buffer.concat([bytes, bytes]).subarray(bytes.length))];
  for (const copy of copies) expect(await copy.run("r.table('t').count()")).toBe(0);
  expect(new Set(await Promise.all(copies.map((copy) => copy.run("r.uuid()")))).size).toBe(3);
});

test("a transaction with a conflict or an exception writes nothing", async () => {
  const db = await withTable();
  const attempt = (meanwhile: string) =>
    db.transaction(async (session) => {
      await session.run("r.table('t').count()");
      await session.run("r.table('t').insert({id: 'inside'})");
      await db.run(meanwhile);
    });
  await expect(attempt("r.table('t').insert({id: 'outside'})")).rejects.toMatchObject({ reason: "conflict" });
  await expect(attempt("r.error('no')")).rejects.toMatchObject({ code: "ReqlUserError" });
  expect(await db.run("r.table('t')('id')")).toEqual(["outside"]);
  expect(await db.run("r.db('rethinkdb').table('transactions')")).toEqual([]);
});

test("closing ends what is pending, and an idle database lets the process end", async () => {
  const db = await withTable();
  const feed = await db.cursor("r.table('t').changes()");
  const waiting = feed.next();
  await db.run("r.now()");
  feed.close();
  expect((await waiting).done).toBe(true);
  const endless = db.run("r.range(1e15).sum()");
  db.close();
  await expect(endless).rejects.toMatchObject({ code: "Closed" });
  await expect(db.export()).rejects.toMatchObject({ code: "Closed" });
  expect(node("import {open} from '@photondb/wasm'; console.log(await (await open()).run('r.add(1, 2)'))")).toBe("3\n");
});

test("bytes move to a server's directory and back", async () => {
  const db = await withTable();
  await db.run("r.table('t').insert({id: 1, text: 'some words'})");
  await db.run("r.table('t').indexCreate('words', row => ({text: row('text')}))");
  mkdirSync(join(project, "out"));
  writeFileSync(join(project, "out/000001-base.backup"), await db.export());
  const photondb = (words: string) => execFileSync(process.env["PHOTONDB_BIN"] as string, words.split(" "), { cwd: project, stdio: "pipe" });
  photondb("restore out --data-dir data");
  photondb("check data");
  photondb("backup --data-dir data --into back");
  const file = readdirSync(join(project, "back")).find((name) => name.endsWith(".backup"));
  const copy = await open(readFileSync(join(project, `back/${file}`)));
  expect(await copy.run("r.table('t').getAll('words', {index: 'words'})('id')")).toEqual([1]);
});
