/** What must hold for the files of any server. */

import { createHash, randomBytes } from "node:crypto";
import { expect } from "vitest";
import type { StoredFile } from "../src/index.js";
import type { Server } from "./servers.js";

export const PART = 256 * 1024;
export const literal = (value: unknown) => JSON.stringify(value);
const RECORDS = "r.db('photondb_files').table('files')";
const PARTS = "r.db('photondb_files').table('parts')";

/** Uploads some random bytes, or the given ones. */
export async function upload({ url }: Server, content: number | Buffer<ArrayBuffer>, headers: Record<string, string> = {}): Promise<StoredFile> {
  const body = typeof content === "number" ? randomBytes(content) : content;
  const response = await fetch(`${url}/api/files?name=a.bin`, { method: "POST", body, headers });
  if (!response.ok) throw new Error(await response.text());
  return response.json();
}

export const statusOf = async ({ url }: Server, { id }: StoredFile) => (await fetch(`${url}/api/files/${id}`, { method: "HEAD" })).status;

/** The different files in the columns `doc` and `docs` of some tables. */
export async function filesIn(server: Server, ...tables: string[]): Promise<StoredFile[]> {
  const rows = await Promise.all(tables.map((table) => server.run(`${table}.coerceTo('array')`)));
  const files: StoredFile[] = rows.flat().flatMap(({ doc, docs }) => [doc, ...(docs ?? [])].filter(Boolean));
  return [...new Map(files.map((file) => [file.id, file])).values()];
}

export async function expectHashes({ url }: Server, files: StoredFile[]): Promise<void> {
  for (const { id, sha256 } of files) {
    const response = await fetch(`${url}/api/files/${id}`);
    const hash = createHash("sha256").update(new Uint8Array(await response.arrayBuffer())).digest("hex");
    expect([id, response.status, hash]).toEqual([id, 200, sha256]);
  }
}

/** Waits until the server stores these files and no others. */
export async function expectOnly(server: Server, files: StoredFile[]): Promise<void> {
  const ids = files.map(({ id }) => id).toSorted();
  const stored = () => server.run(`[${RECORDS}('id').distinct(), ${PARTS}('id').map(key => key(0)).distinct()]`);
  const withBytes = files.filter(({ size }) => size > 0).map(({ id }) => id).toSorted();
  await expect.poll(stored, { interval: 300 }).toEqual([ids, withBytes]);
}

/** Lets the day pass for which uploads wait. */
export async function expireUploads(server: Server): Promise<void> {
  await server.run(`${RECORDS}.update(file => r.branch(file.hasFields('uploader'), {expires_at: r.now()}, {}))`);
}

/** Each file of some tables has its hash, and no bytes are without a row. */
export async function expectWhole(server: Server, ...tables: string[]): Promise<StoredFile[]> {
  const files = await filesIn(server, ...tables);
  await expectOnly(server, files);
  await expectHashes(server, files);
  return files;
}
