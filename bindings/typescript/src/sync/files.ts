/** Files that a replica keeps until it has uploaded them. Its rows name them by a local value, which a push replaces. */

import type { Json } from "../connection.js";
import { misuse } from "../error.js";
import type { StoredFile } from "../files.js";
import { type Mutation, OUTBOX, PROGRESS, REJECTED, type Rejection } from "./records.js";
import type { Collection, Draft, Records } from "./store.js";

/** Begins the id of a local value. */
const PREFIX = "local-";
const LOCAL_ID = /"id":"(local-[\da-f-]{36})"/g;
/** The server keeps an upload for a day. An older one is repeated. */
const UPLOAD_AGE_MS_MAX = 12 * 3600_000;
/** Time for which a file that no write names is kept. */
const UNUSED_AGE_MS_MAX = 24 * 3600_000;

export interface LocalFile {
  name: string;
  /** Absent once the server has answered the writes that name the file. */
  content?: Blob | undefined;
  /** The server's value, or why there is none. */
  uploaded?: StoredFile | undefined;
  refusal?: Rejection | undefined;
  /** When it was added or uploaded. */
  at: number;
}

export const FILES: Collection<LocalFile> = "own files";

/** Keeps a file, and returns its local value. */
export function addFile(draft: Draft, content: Blob, name: string | undefined): StoredFile {
  if (!(content instanceof Blob) || !name) throw misuse("`add` takes a File, or a Blob and its `name`.");
  const id = PREFIX + crypto.randomUUID();
  draft.set(FILES, id, { name, content, at: Date.now() });
  return { id, name, type: content.type, size: content.size, sha256: "" };
}

function idsIn(records: Records, mutation: Mutation | undefined): string[] {
  if (!mutation || records.all(FILES).size === 0) return [];
  return Array.from(JSON.stringify(mutation).matchAll(LOCAL_ID), ([, id]) => id!).filter((id) => records.get(FILES, id));
}

/** The file that has to be uploaded before the mutation with a number can be pushed. */
export function missingFile(records: Records, number: number): string | undefined {
  const { sent } = PROGRESS.of(records);
  const mutation = records.get(OUTBOX, String(number));
  const isMissing = (id: string): boolean => {
    const { content, uploaded, refusal, at } = records.get(FILES, id)!;
    // A mutation that may have arrived must be repeated as it was.
    return Boolean(content) && !refusal && (!uploaded || (!sent && Date.now() - at > UPLOAD_AGE_MS_MAX));
  };
  return idsIn(records, mutation).find(isMissing);
}

/** Why the server has refused a file of a mutation. */
export function refusalOf(records: Records, mutation: Mutation): Rejection | undefined {
  return idsIn(records, mutation).map((id) => records.get(FILES, id)!.refusal).find(Boolean);
}

/** A mutation with the server's values in place of the local ones. */
export function withUploadedFiles(records: Records, mutation: Mutation): Mutation {
  if (idsIn(records, mutation).length === 0) return mutation;
  const replace = (_: string, value: Json): Json => {
    const id = (value as Partial<StoredFile> | null)?.id;
    return (typeof id === "string" && records.get(FILES, id)?.uploaded) || value;
  };
  return JSON.parse(JSON.stringify(mutation), replace) as Mutation;
}

/** Drops the bytes that no waiting write needs. The server's value stays for a while, because a page may still hold the local one. */
export function releaseFiles(draft: Draft): void {
  if (draft.all(FILES).size === 0) return;
  // `all` does not show the changes of this transaction.
  const numbers = [...draft.all(OUTBOX).keys(), ...draft.all(REJECTED).keys()];
  const namedIn = (collection: Collection<Mutation>) => new Set(numbers.flatMap((number) => idsIn(draft, draft.get(collection, number))));
  const [waiting, rejected] = [namedIn(OUTBOX), namedIn(REJECTED)];
  for (const [id, file] of draft.all(FILES)) {
    if (waiting.has(id)) continue;
    // A write that is sent again tries its file again.
    if (file.refusal) draft.set(FILES, id, { ...file, refusal: undefined });
    if (rejected.has(id)) continue;
    if (Date.now() - file.at > UNUSED_AGE_MS_MAX) draft.set(FILES, id, undefined);
    else if (file.uploaded && file.content) draft.set(FILES, id, { ...file, content: undefined });
  }
}
