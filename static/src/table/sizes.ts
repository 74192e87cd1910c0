import { run } from "../api/client";
import { reql, systemTable } from "../api/reql";
import type { Document } from "../api/types";
import { catalog } from "../lib/catalog.svelte";
import { session } from "../lib/session.svelte";
import { isDocument } from "../lib/values";
import { isPlainView } from "./declarations";

export interface Storage {
  data_bytes: number;
  garbage_bytes: number;
  metadata_bytes: number;
  preallocated_bytes: number;
  cache_bytes: number;
}

/** Returns the size of the files, including the log and free space. */
export function diskBytes(storage: Storage): number {
  return storage.data_bytes + storage.garbage_bytes + storage.metadata_bytes + storage.preallocated_bytes;
}

export interface Sizes {
  /** Documents by `database.table`. */
  counts: Map<string, number>;
  /** Estimated size of the documents in bytes by table id. */
  bytes: Map<string, number>;
  /** Documents read and written per second by table id. */
  rates: Map<string, { reads: number; writes: number }>;
  /** Size of all tables together. */
  storage: Storage | null;
}

/** Maximum number of tables in one query. */
const COUNTED_MAX = 500;

/** Returns the sizes of all tables that the user may read. Counting does not read rows, so it is cheap. */
export async function fetchSizes(): Promise<Sizes> {
  const readable = catalog.tables.filter((table) => !isPlainView(table) && session.may("read", { database: table.db, table: table.name }));
  const names = readable.slice(0, COUNTED_MAX).map(({ db, name }) => ({ db, name }));
  const stats = session.sees("stats") ? reql`${systemTable("stats")}.coerceTo("array")` : reql`${[]}`;
  const query = reql`r.expr({
    counts: r.expr(${names}).map(t => [t("db").add(".").add(t("name")), r.db(t("db")).table(t("name")).count().default(null)]).coerceTo("array"),
    stats: ${stats}
  })`;
  const answer = await run<{ counts: [string, number | null][]; stats: Document[] }>(query);
  return {
    counts: new Map(answer.counts.filter((pair): pair is [string, number] => pair[1] !== null)),
    bytes: bytesOf(answer.stats),
    rates: ratesOf(answer.stats),
    storage: storageOf(answer.stats),
  };
}

export function ratesOf(stats: Document[]): Map<string, { reads: number; writes: number }> {
  const rates = new Map<string, { reads: number; writes: number }>();
  for (const row of stats) {
    const [kind, id] = row["id"] as string[];
    const engine = row["query_engine"];
    if (kind !== "table" || !id || !isDocument(engine)) continue;
    rates.set(id, { reads: Number(engine["read_docs_per_sec"]), writes: Number(engine["written_docs_per_sec"]) });
  }
  return rates;
}

export function bytesOf(stats: Document[]): Map<string, number> {
  const bytes = new Map<string, number>();
  for (const row of stats) {
    const [kind, id] = row["id"] as string[];
    const engine = row["storage_engine"] as { table?: { document_bytes_estimated: number } } | undefined;
    if (kind === "table_server" && id && engine?.table) bytes.set(id, engine.table.document_bytes_estimated);
  }
  return bytes;
}

/** Returns the statistics of the storage engine, which are the same in every row of a server. Without an id, those of any server. */
export function storageOf(stats: Document[], server?: string): Storage | null {
  const row = stats.find((other) => {
    const [kind, , id] = other["id"] as string[];
    return kind === "table_server" && (server === undefined || id === server);
  });
  const engine = row?.["storage_engine"] as
    | { cache: { in_use_bytes: number }; disk: { space_usage: Omit<Storage, "cache_bytes"> } }
    | undefined;
  return engine ? { ...engine.disk.space_usage, cache_bytes: engine.cache.in_use_bytes } : null;
}
