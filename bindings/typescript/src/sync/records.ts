/** What a replica stores. Rows keep the JSON of the server, so that a write changes nothing by accident. */

import type { Json } from "../connection.js";
import { misuse, unsent } from "../error.js";
import type { Collection, Draft, Records } from "./store.js";
import type { FieldUse, RejectedWrite, SyncStatus } from "./types.js";

const SHAPES_MAX = 256;
const SHAPES_BYTES_MAX = 256 << 10;
/** Room for the fields of a push besides its mutations. */
export const ENVELOPE_BYTES = 256;

export type Row = Record<string, Json>;
export type MergeRules = Record<string, "counter" | "set" | "max" | "min" | "strict">;
export type Rejection = Pick<RejectedWrite, "kind" | "message">;

export interface RowWrite {
  db: string;
  table: string;
  key: Json;
  old: Row | null;
  new: Row | null;
  uses?: FieldUse[];
  /** What is shown for the fields of a new row that the server will fill in. */
  estimates?: Row;
}

export interface Mutation {
  id: string;
  writes: RowWrite[];
  /** The unanswered mutations that have inserted its rows. The server rejects it if it has rejected one of them. */
  needs?: string[];
  /** Takes the place of the writes. */
  call?: { db: string; name: string; arguments: Json };
}

export interface TableFacts {
  primary_key: string;
  merge: MergeRules;
  /** An insert has to bring its key, because the table takes no UUID. */
  needs_key?: boolean;
  /** The rest is missing before the first connection, and with a server of an earlier version. */
  columns?: { name: string; type: string; default?: Json }[];
  key_columns?: string[];
  /** What the server will probably store in the fields that a new row lacks. */
  estimates?: Record<string, "now" | "today" | { uid: string }>;
  /** Each function is a term as JSON. */
  indexes?: { name: string; kind: string; multi: boolean; function: string }[];
}

export interface Shape {
  /** `db.table` */
  table: string;
  /** The term as JSON. */
  query: string;
  /** The primary key that is assumed until the server has reported it. */
  primaryKey: string;
}

/** A followed shape. Its id is never used again. A pinned one stays when the options no longer list it. */
export type OwnShape = Shape & { id: number; isPinned: boolean };

/** What is known about the server's newest version of a row, be it staged or applied. */
interface Entry {
  keyHash: number;
  hash: string;
  shapes: number[];
}

export const rowsOf = (table: string): Collection<Row> => `rows ${table}`;
/** The rows that wait for their checkpoint. Null deletes one. */
export const stagedOf = (table: string): Collection<Row | null> => `staged ${table}`;
export const entriesOf = (table: string): Collection<Entry> => `entries ${table}`;
/** The rows that are left out, because they are nested too deeply. */
export const omittedOf = (table: string): Collection<true> => `omitted ${table}`;
export const TABLES: Collection<TableFacts> = "own tables";
/** By their numbers, from `first` to `next`. */
export const OUTBOX: Collection<Mutation> = "own outbox";
export const REJECTED: Collection<Mutation & Rejection> = "own rejected";
/** For each row that the outbox inserts, the id of the last mutation that does so. */
export const INSERTED: Collection<string> = "own inserted";
export const rowOf = ({ db, table, key }: RowWrite): string => `${db}.${table} ${keyText(key)}`;

/** A collection of one record. */
class Single<T extends object> {
  readonly collection: Collection<T>;
  readonly #initial: T;

  constructor(collection: string, initial: T) {
    this.collection = collection;
    this.#initial = initial;
  }

  of(records: Records): T {
    return records.get(this.collection, "") ?? this.#initial;
  }

  update(draft: Draft, changes: Partial<T>): void {
    const changed = { ...this.of(draft), ...changes };
    if (JSON.stringify(changed) !== JSON.stringify(this.of(draft))) draft.set(this.collection, "", changed);
  }
}

export const SETTINGS = new Single("own settings", {
  uid: null as string | null,
  /** Those of restricted users, until a server has reported its own. */
  limits: { bytes_max: 1 << 20, rows_max: 1000 },
  /** The ids in the last greeting. */
  servers: undefined as string[] | undefined,
  shapes: [] as OwnShape[],
  lastShapeId: 0,
});

/** The numbers of the outbox. Its first `sent` mutations may have reached a server, since `sentAt`. That is 0 if they went to other servers. */
export const PROGRESS = new Single("own progress", { first: 0, next: 0, sent: 0, sentAt: 0 });

/** How the tab with the connection and the others inform each other. */
export const LINK = new Single("link", {
  state: "offline" as SyncStatus["state"],
  error: null as string | null,
  syncedAt: null as number | null,
  isPaused: false,
  /** Identifies the connection that may change the records. Null ends it. */
  connection: null as string | null,
  /** The last barrier that `wait` has requested, and the last one that was passed. */
  requested: 0,
  passed: 0,
});

export const bytesOf = (value: unknown): number => new TextEncoder().encode(JSON.stringify(value)).length;

/** The text that identifies a primary key. */
export function keyText(key: Json | undefined): string {
  if (Array.isArray(key)) return `[${key.map(keyText).join()}]`;
  if (key !== undefined && typeof key !== "object") return JSON.stringify(key);
  if (key?.["$reql_type$"] === "TIME") return `t${key["epoch_time"] as number}`;
  if (key?.["$reql_type$"] === "BINARY") return `b${(key["data"] as string).replace(/\s/g, "")}`;
  throw misuse("A primary key is a string, a number, a boolean, a date, bytes, or an array of those.");
}

export const newMutation = (writes: RowWrite[]): Mutation => ({ id: crypto.randomUUID().replaceAll("-", ""), writes });

/** Adds a mutation to the outbox, unless the server would refuse its size. */
export function enqueue(draft: Draft, given: Mutation): void {
  const { id, writes } = given;
  const needs = [...new Set(writes.flatMap((write) => (write.old && draft.get(INSERTED, rowOf(write))) ?? []))].sort();
  const mutation = needs.length > 0 ? { ...given, needs } : given;
  const { bytes_max, rows_max } = SETTINGS.of(draft).limits;
  if (mutation.writes.length > rows_max || bytesOf(mutation) + ENVELOPE_BYTES > bytes_max) {
    throw unsent("ReqlResourceLimitError", `The write is too large: the server accepts ${rows_max} rows at once, and ${bytes_max} bytes of old and new rows, or of arguments.`);
  }
  const { next } = PROGRESS.of(draft);
  draft.set(OUTBOX, String(next), mutation);
  for (const write of writes) if (!write.old) draft.set(INSERTED, rowOf(write), id);
  PROGRESS.update(draft, { next: next + 1 });
}

export function follow(draft: Draft, shape: Shape, isPinned: boolean): void {
  const { shapes, lastShapeId } = SETTINGS.of(draft);
  if (shapes.some(({ query }) => query === shape.query)) {
    return SETTINGS.update(draft, { shapes: shapes.map((own) => (isPinned && own.query === shape.query ? { ...own, isPinned } : own)) });
  }
  const all = [...shapes, { ...shape, id: lastShapeId + 1, isPinned }];
  if (all.length > SHAPES_MAX || bytesOf(all.map(({ query }) => query)) > SHAPES_BYTES_MAX) {
    throw misuse(`A replica may follow ${SHAPES_MAX} shapes, whose queries have ${SHAPES_BYTES_MAX} bytes together.`);
  }
  SETTINGS.update(draft, { shapes: all, lastShapeId: lastShapeId + 1 });
  if (!draft.get(TABLES, shape.table)) draft.set(TABLES, shape.table, { primary_key: shape.primaryKey, merge: {} });
}

export function unfollow(draft: Draft, isDropped: (shape: OwnShape) => boolean): void {
  const { shapes } = SETTINGS.of(draft);
  for (const shape of shapes.filter(isDropped)) empty(draft, shape);
  SETTINGS.update(draft, { shapes: shapes.filter((shape) => !isDropped(shape)) });
}

/** Takes a row out of a shape. Returns whether that was its last one. */
export function leave(draft: Draft, { table, id }: OwnShape, key: string): boolean {
  const entry = draft.get(entriesOf(table), key);
  if (!entry?.shapes.includes(id)) return false;
  const shapes = entry.shapes.filter((other) => other !== id);
  draft.set(entriesOf(table), key, shapes.length > 0 ? { ...entry, shapes } : undefined);
  if (shapes.length === 0) draft.set(omittedOf(table), key, undefined);
  return shapes.length === 0;
}

/** Takes all rows out of a shape at once, without a checkpoint. */
export function empty(draft: Draft, shape: OwnShape): void {
  for (const key of draft.all(entriesOf(shape.table)).keys()) {
    if (!leave(draft, shape, key)) continue;
    draft.set(rowsOf(shape.table), key, undefined);
    draft.set(stagedOf(shape.table), key, undefined);
  }
}

export function clearRows(draft: Draft, table: string): void {
  for (const collection of [rowsOf, stagedOf, entriesOf, omittedOf]) draft.clear(collection(table));
}
