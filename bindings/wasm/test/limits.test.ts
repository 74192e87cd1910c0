import { readFileSync } from "node:fs";

import { expect, test } from "vitest";

import { Instance } from "../lib/instance.js";
import { installed, node, open, withTable } from "./project.js";

const FILL = "(count, text) => r.table('t').insert(r.range(count).map(n => ({text: text})))('inserted')";
const TEXT = "x".repeat(1000);

test("damaged bytes and wrong arguments are refused", async () => {
  const bytes = await (await withTable()).export();
  const flipped = bytes.map((byte, at) => (at === bytes.length >> 1 ? byte ^ 1 : byte));
  for (const damaged of [new Uint8Array(), bytes.subarray(0, -1), flipped, Buffer.from(Buffer.from(bytes).toString())]) {
    await expect(open(damaged)).rejects.toMatchObject({ code: "Invalid", message: expect.stringContaining("damaged at byte") });
  }
  await expect(open(JSON.parse(JSON.stringify(bytes)))).rejects.toThrow("Uint8Array or ArrayBuffer");
  await expect(open(null, { memoryLimitMb: 4096 })).rejects.toThrow("from 128 to 3072");
  await expect(open(null, { wasmUrl: "missing.wasm" })).rejects.toThrow("Cannot load PhotonDB's module from missing.wasm");
});

test("a full database is read, exported, loaded and emptied", async () => {
  const db = await withTable({ memoryLimitMb: 128 });
  let count = 0;
  await expect(async () => {
    for (;;) count += await db.run<number>(FILL, 2000, TEXT);
  }).rejects.toThrow("The database is full");
  expect(count).toBeGreaterThan(30_000);
  for (const each of [db, await open(await db.export(), { memoryLimitMb: 128 })]) {
    expect(await each.run("r.table('t').limit(20000).delete()('deleted')")).toBe(20_000);
    expect(await each.run(FILL, 1, TEXT)).toBe(1);
    expect(await each.run("r.table('t').delete()('deleted')")).toBe(count - 19_999);
  }
});

test("a query that exhausts the memory is undone", async () => {
  const db = await withTable({ memoryLimitMb: 128 });
  await db.run(FILL, 5000, TEXT);
  await expect(db.run("r.range(3e6).map(n => ({n: n})).orderBy('n').count()")).rejects.toThrow(/32 MiB.*memoryLimitMb/);
  const idle = await db.cursor("r.table('t').changes()");
  const waiting = (await db.cursor("r.table('t').changes()")).next().catch(String);
  await db.run("r.now()");
  const index = "r.table('t').indexCreate('i', row => r.range(500).map(n => [n, row('text').slice(0, 200)]).coerceTo('array'), {multi: true})";
  await expect(db.run(FILL, 1e6, TEXT)).rejects.toThrow(/Out of memory.*undone/);
  await expect(db.run(index)).rejects.toThrow(/Out of memory.*undone/);
  expect(await waiting).toContain("Out of memory");
  await expect(idle.next()).rejects.toThrow("restarted");
  expect(await db.run("[r.table('t').count(), r.table('t').indexList()]")).toEqual([5000, []]);
});

test("the data survives on a device with less memory than the limit", () => {
  const source = `import {open} from '@photondb/wasm';
    const db = await open();
    await db.run("r.tableCreate('t')");
    for (const count of [5000, 1e6]) await db.run("${FILL}", count, "${TEXT}").catch(error => console.log(error.message));
    console.log(await db.run("r.table('t').count()"));`;
  expect(node(source, "--wasm-max-mem-pages=1500")).toMatch(/no more on this device.*\n5000\n/);
});

test("endless queries and results end", async () => {
  const db = await withTable({ timeoutMs: 2000 });
  await expect(db.run("r.range(1e15).sum()")).rejects.toThrow("stopped after 2000 ms");
  await expect(db.run("r.range().filter(n => n.lt(0))")).rejects.toThrow("stopped after 2000 ms");
  await db.run(FILL, 1, TEXT);
  await expect(db.run("r.table('t').indexCreate('i', row => r.range(1e15).sum())")).rejects.toThrow("Out of time");
  expect(await db.run("[r.table('t').count(), r.table('t').indexList()]")).toEqual([1, []]);
  await expect((await open()).run("text => r.range().map(n => text)", TEXT)).rejects.toThrow("Read it with `cursor`");
});

test("the data survives wherever the call stack overflows", async () => {
  const db = await withTable();
  await db.run(FILL, 100, TEXT);
  const module = await WebAssembly.compile(readFileSync(installed.resolve("@photondb/wasm/photondb.wasm")));
  const query = `{}\0\0[r.table('t').delete(), r.range(499).fold(0, (inner, n) => ({a: inner})).do(x => x.merge(x)).toJSON()]`;
  const settings = { module, memoryLimitMb: 128, timeoutMs: 60_000 };
  let pieces = [await db.export()];
  // Compiling a function at its first call needs more stack than running it.
  new Instance(settings, pieces).query("run", 1, query);
  for (let spareFrames = 100; spareFrames < 300; spareFrames++) {
    const instance = new Instance(settings, pieces);
    let unwound = 0;
    const descend = (): unknown => {
      try {
        return descend();
      } catch (error) {
        if (unwound++ === spareFrames) return instance.query("run", 1, query);
        throw error;
      }
    };
    expect(descend).toThrow("call stack");
    pieces = instance.rescue();
  }
  expect(await (await open(Buffer.concat(pieces))).run("r.table('t').count()")).toBe(100);
});
