/** What a replica sends and receives on one connection. It has the same rules as the replicas of Node.js and Python. */

import type { Json } from "../connection.js";
import { unsent } from "../error.js";
import { missingFile, refusalOf, releaseFiles, withUploadedFiles } from "./files.js";
import { isDeeperThan } from "./json.js";
import { bytesOf, clearRows, empty, entriesOf, ENVELOPE_BYTES, INSERTED, keyText, leave, LINK, omittedOf, OUTBOX, PROGRESS, REJECTED, rowOf, rowsOf, SETTINGS, stagedOf, TABLES } from "./records.js";
import type { Mutation, OwnShape, Rejection, Row, TableFacts } from "./records.js";
import { partitionPoint } from "./sorted-list.js";
import type { Draft, Records } from "./store.js";

const BUCKET_ROWS = 16;
const HASH_DIGITS = 16;
const PUSH_MUTATIONS_MAX = 100;
const PUSH_BYTES = 1 << 20;
/** A little more than restricted users may write. Browsers fail to store or compare much deeper rows. */
const ROW_DEPTH_MAX = 512;

interface RowsMessage {
  type: "rows";
  shape: number;
  ranges: [from: number, to: number][];
  rows: [keyHash: number, hash: string, row: Row][];
  removed: [keyHash: number, key: Json][];
}

export type ServerMessage =
  | RowsMessage
  | { type: "hello"; uid: string; limits: { bytes_max: number; rows_max: number }; servers?: string[] }
  | { type: "shapes"; tables: (TableFacts | null)[] }
  | { type: "refused"; shape: number; error: Rejection; keeps_rows?: boolean }
  | { type: "answers"; answers: (Rejection | null)[] }
  | { type: "error"; message: string }
  | { type: "checkpoint" | "reload" | "pong" | "authenticated" };

/** If a transaction of one of its methods fails, the connection must end. */
export class Exchange {
  /** While it is `unsubscribed` or `requested`, rows belong to an earlier `follow`. */
  #phase: "new" | "unsubscribed" | "requested" | "loading" | "live" = "new";
  /** The ids of the shapes in the last `follow`. */
  #shapes: number[] = [];
  /** The push whose checkpoint has not arrived. */
  #push: { isAnswered: boolean; answers: (Rejection | null)[]; barrier: number } | undefined;
  #refusal: string | null = null;

  /** Whether {@link nextMessage} has one. */
  hasMessage(records: Records): boolean {
    return this.#phase !== "new" && (this.#needsPush(records) || this.#phase === "unsubscribed" || (this.#phase !== "requested" && !this.#isCurrent(records)));
  }

  /** An earlier push is repeated before `follow`, because the rows may already contain it. */
  nextMessage(draft: Draft): object | undefined {
    if (!this.hasMessage(draft)) return undefined;
    if (this.#needsPush(draft)) return this.#nextPush(draft);
    this.#phase = "requested";
    this.#shapes = SETTINGS.of(draft).shapes.map(({ id }) => id);
    this.#refusal = null;
    LINK.update(draft, { state: "loading", error: null });
    return { type: "follow", shapes: digestsOf(draft) };
  }

  receive(draft: Draft, message: ServerMessage): void {
    const isSubscribed = this.#phase === "loading" || this.#phase === "live";
    const shape = isSubscribed && "shape" in message ? this.#shapeAt(draft, message.shape) : undefined;
    if (message.type === "hello") {
      const { uid, servers } = SETTINGS.of(draft);
      if (uid !== null && uid !== message.uid) throw unsent("Denied", `The replica belongs to \`${uid}\`, but the login to \`${message.uid}\`.`);
      // A dump may have brought the effects of a push here, without its receipts. No server runs a push of this age.
      if (!message.servers?.some((id) => servers?.includes(id))) PROGRESS.update(draft, { sentAt: 0 });
      SETTINGS.update(draft, { uid: message.uid, limits: message.limits, servers: message.servers });
      this.#phase = "unsubscribed";
    } else if (message.type === "answers" && this.#push) {
      this.#push.answers.push(...message.answers);
      this.#push.isAnswered = true;
    } else if (message.type === "shapes") {
      this.#phase = "loading";
      message.tables.forEach((facts, at) => this.#adopt(draft, this.#shapeAt(draft, at)?.table, facts));
    } else if (message.type === "refused" && shape) {
      if (!message.keeps_rows) empty(draft, shape);
      this.#refusal ??= `A shape of \`${shape.table}\` is refused: ${message.error.message}`;
    } else if (message.type === "rows" && shape) {
      stage(draft, shape, message);
    } else if (message.type === "checkpoint" && isSubscribed) {
      this.#applyCheckpoint(draft);
    } else if (message.type === "reload" && isSubscribed) {
      this.#phase = "unsubscribed";
    }
  }

  #needsPush(records: Records): boolean {
    const { first, next } = PROGRESS.of(records);
    const { requested, passed } = LINK.of(records);
    return !this.#push && (first < next || passed < requested) && !missingFile(records, first);
  }

  #isCurrent(records: Records): boolean {
    return this.#shapes.join() === SETTINGS.of(records).shapes.map(({ id }) => id).join();
  }

  #shapeAt(records: Records, position: number): OwnShape | undefined {
    return SETTINGS.of(records).shapes.find(({ id }) => id === this.#shapes[position]);
  }

  #nextPush(draft: Draft): object {
    const { first, next, sent, sentAt } = PROGRESS.of(draft);
    const { bytes_max } = SETTINGS.of(draft).limits;
    const mutations: Partial<Mutation>[] = [];
    let bytes = ENVELOPE_BYTES;
    this.#push = { isAnswered: false, answers: [], barrier: LINK.of(draft).requested };
    for (let number = first; number < Math.min(next, first + (sent || PUSH_MUTATIONS_MAX)); number++) {
      const stored = draft.get(OUTBOX, String(number))!;
      const refusal = refusalOf(draft, stored);
      if (refusal && mutations.length === 0) this.#push.answers.push(refusal);
      if (refusal || missingFile(draft, number)) break;
      const mutation = withUploadedFiles(draft, stored);
      bytes += bytesOf(mutation);
      if (mutations.length > 0 && bytes > Math.min(bytes_max, PUSH_BYTES)) break;
      if (bytes > bytes_max) {
        // The limit has been lowered since the write.
        this.#push.answers.push({ kind: sent ? "OutcomeUnknown" : "Invalid", message: `The write is too large: the server accepts ${bytes_max} bytes at once.` });
        break;
      }
      // A server that knows no calls would accept an empty list of writes.
      mutations.push(mutation.call ? { id: mutation.id, call: mutation.call } : mutation);
    }
    if (!sent && mutations.length > 0) PROGRESS.update(draft, { sent: mutations.length, sentAt: Date.now() });
    return { type: "push", mutations, age_ms: sent ? Math.max(0, Date.now() - sentAt) : 0 };
  }

  #adopt(draft: Draft, table: string | undefined, facts: TableFacts | null): void {
    if (!table || !facts) return;
    const known = draft.get(TABLES, table);
    if (JSON.stringify(known) !== JSON.stringify(facts)) draft.set(TABLES, table, facts);
    if (known?.primary_key === facts.primary_key || draft.all(entriesOf(table)).size === 0) return;
    clearRows(draft, table);
    this.#phase = "unsubscribed";
  }

  #applyCheckpoint(draft: Draft): void {
    for (const table of draft.all(TABLES).keys()) {
      for (const [key, row] of draft.all(stagedOf(table))) draft.set(rowsOf(table), key, row ?? undefined);
      draft.clear(stagedOf(table));
    }
    if (this.#push?.isAnswered) {
      const { answers, barrier } = this.#push;
      const { first, sent } = PROGRESS.of(draft);
      for (const [at, rejection] of answers.entries()) {
        const key = String(first + at);
        const mutation = draft.get(OUTBOX, key)!;
        if (rejection) draft.set(REJECTED, key, { ...mutation, ...rejection });
        for (const row of mutation.writes.map(rowOf)) if (draft.get(INSERTED, row) === mutation.id) draft.set(INSERTED, row, undefined);
        draft.set(OUTBOX, key, undefined);
      }
      PROGRESS.update(draft, { first: first + answers.length, sent: Math.max(0, sent - answers.length) });
      if (this.#isCurrent(draft)) LINK.update(draft, { passed: barrier });
      this.#push = undefined;
      releaseFiles(draft);
    }
    this.#phase = "live";
    LINK.update(draft, { state: this.#refusal ? "denied" : "live", error: this.#refusal ?? omissionOf(draft), syncedAt: Date.now() });
  }
}

function omissionOf(records: Records): string | null {
  for (const table of records.all(TABLES).keys()) {
    const [key] = records.all(omittedOf(table)).keys();
    if (key) return `The row ${key} of \`${table}\` is left out, because it is nested more than ${ROW_DEPTH_MAX} levels deep.`;
  }
  return null;
}

/** The shapes with their digests. Buckets grow as far as the size of a message requires. */
function digestsOf(records: Records): { query: string; digests: string }[] {
  const { shapes, limits } = SETTINGS.of(records);
  const members = shapes.map(({ table, id }) => [...records.all(entriesOf(table)).values()].filter((entry) => entry.shapes.includes(id)));
  const room = limits.bytes_max - shapes.reduce((bytes, { query }) => bytes + bytesOf(query) + ENVELOPE_BYTES, 0);
  const bucketRows = Math.max(BUCKET_ROWS, Math.ceil((members.flat().length * HASH_DIGITS) / Math.max(room, 1)));
  return members.map((entries, at) => {
    const buckets = new BigUint64Array(Math.ceil(entries.length / bucketRows) || 1);
    for (const { keyHash, hash } of entries) buckets[Math.floor((keyHash * buckets.length) / 2 ** 32)]! ^= BigInt(`0x${hash}`);
    return { query: shapes[at]!.query, digests: Array.from(buckets, (digest) => digest.toString(16).padStart(HASH_DIGITS, "0")).join("") };
  });
}

/** Keeps rows until the next checkpoint. */
function stage(draft: Draft, shape: OwnShape, { ranges, rows, removed }: RowsMessage): void {
  const { table, id } = shape;
  const gone = new Set(removed.map(([, key]) => keyText(key)));
  if (ranges.length > 0) for (const [key, { keyHash }] of draft.all(entriesOf(table))) if (isWithin(ranges, keyHash)) gone.add(key);
  for (const [keyHash, hash, row] of rows) {
    const key = keyText(row[draft.get(TABLES, table)!.primary_key]);
    const entry = draft.get(entriesOf(table), key);
    if (entry?.hash !== hash) {
      // An omitted row keeps its entry, so the server does not send it again.
      const isTooDeep = isDeeperThan(row, ROW_DEPTH_MAX);
      draft.set(stagedOf(table), key, isTooDeep ? null : row);
      draft.set(omittedOf(table), key, isTooDeep || undefined);
    }
    draft.set(entriesOf(table), key, { keyHash, hash, shapes: [...new Set(entry?.shapes).add(id)] });
    gone.delete(key);
  }
  for (const key of gone) if (leave(draft, shape, key)) draft.set(stagedOf(table), key, null);
}

/** The ranges ascend. */
function isWithin(ranges: RowsMessage["ranges"], value: number): boolean {
  const range = ranges[partitionPoint(ranges, ([, end]) => end <= value)];
  return range !== undefined && range[0] <= value;
}
