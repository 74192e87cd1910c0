import { fetchMetrics, run } from "../api/client";
import { reql, systemTable, type Query } from "../api/reql";
import type { Document, Json } from "../api/types";
import { fetchGroups, type Group } from "../cluster/groups";
import { shardingQuery, type Member, type Sharding } from "../cluster/redundancy";
import { histogram, parseMetrics, total, type Buckets, type Metrics } from "../lib/metrics";
import { session } from "../lib/session.svelte";
import { storageOf, type Storage } from "../table/sizes";

export interface Issue {
  id: string;
  type: string;
  critical: boolean;
  description: string;
  info: Document;
}

export interface LogMessage {
  id: Json;
  level: string;
  message: string;
  timestamp: Document;
  server: string;
  uptime: number;
}

export interface ServerStatus {
  id: string;
  name: string;
  network: { hostname: string; reql_port: number; http_admin_port: number; canonical_addresses: { host: string; port: number }[] };
  process: { version: string; pid: number; cache_size_mb: number; time_started: Document; argv: string[] };
}

/** The data of the dashboard at one time. */
export interface Snapshot {
  reads: number;
  writes: number;
  queries: number;
  connections: number;
  active: number;
  query_memory_bytes: number;
  storage: Storage | null;
  issues: Issue[];
  logs: LogMessage[];
  /** The server that answers this page: in a cluster, the leader. */
  status: ServerStatus | null;
  /** The number of connected servers. */
  servers: number;
  /** The servers of the cluster; none on a single server. */
  members: Member[];
  /** The groups of partitioned tables. */
  groups: Group[];
  /** The state of sharded tables; null on a single server, and without permission. */
  sharding: Sharding | null;
  /** Figures that only the metrics contain; null without permission. */
  metered: Metered | null;
}

export interface Metered {
  feeds: number;
  connections: number;
  /** Number of reads from the cache, and of all reads. */
  cache_hits: number;
  cache_reads: number;
  /** Histogram of query times in seconds. */
  durations: Buckets;
  /** Number of syncs of the log, and their total duration in seconds. */
  syncs: number;
  sync_s: number;
  storage: Storage | null;
}

/** Number of log messages on the dashboard. */
const LOGS_SHOWN = 8;

/** The system tables that the dashboard shows. */
const TABLES = ["stats", "current_issues", "logs", "server_status", "replication"];

export async function fetchSnapshot(): Promise<Snapshot> {
  const metrics = fetchMetrics();
  // Show the tables that the user may read. If there are none, the server refuses the query.
  const seen = TABLES.filter((name) => session.sees(name));
  const rows = (name: string): Query => (seen.length === 0 || seen.includes(name) ? systemTable(name) : reql`${[]}`);
  // A single server skips `table_status`, which has a row for each table.
  const sharding = session.sees("replication", "table_status")
    ? reql`r.branch(${systemTable("replication")}.isEmpty(), null, ${shardingQuery(systemTable("table_status"))})`
    : null;
  const answer = await run<{ stats: Document[]; status: ServerStatus[] } & Pick<Snapshot, "issues" | "logs" | "members" | "sharding">>(
    reql`r.expr({
      stats: r.expr(${rows("stats")}).coerceTo("array"),
      issues: r.expr(${rows("current_issues")}).coerceTo("array"),
      logs: r.expr(${rows("logs")}).orderBy(r.desc("timestamp"), r.desc("uptime")).limit(${LOGS_SHOWN}).coerceTo("array"),
      members: r.expr(${rows("replication")}).orderBy("name").coerceTo("array"),
      sharding: ${sharding},
      status: r.expr(${rows("server_status")}).coerceTo("array")
    })`,
  );
  const groups = answer.members.some(({ state }) => state === "leader") ? await fetchGroups() : [];
  const text = await metrics;
  const metered = text === null ? null : meter(parseMetrics(text));
  const status = answer.status.find(({ id }) => id === session.server.id) ?? answer.status[0] ?? null;
  const figures = digest(answer.stats, status?.id);
  // `stats` only describes the disk of a server that has a table.
  const storage = figures.storage ?? metered?.storage ?? null;
  return { ...figures, storage, issues: answer.issues, logs: answer.logs, status, servers: answer.status.length, members: answer.members, groups, sharding: answer.sharding, metered };
}

export function meter(metrics: Metrics): Metered {
  const hits = total(metrics, "photondb_cache_hits_total");
  return {
    feeds: total(metrics, "photondb_feeds_open"),
    connections: total(metrics, "photondb_connections"),
    cache_hits: hits,
    cache_reads: hits + total(metrics, "photondb_cache_misses_total"),
    durations: histogram(metrics, "photondb_query_duration_seconds"),
    syncs: total(metrics, "photondb_log_syncs_total"),
    sync_s: total(metrics, "photondb_log_sync_seconds_total"),
    storage: metrics.has("photondb_data_bytes") ? storageIn(metrics) : null,
  };
}

function storageIn(metrics: Metrics): Storage {
  const bytes = (name: string): number => total(metrics, `photondb_${name}_bytes`);
  return { data_bytes: bytes("data"), metadata_bytes: bytes("log"), cache_bytes: bytes("cache"), garbage_bytes: 0, preallocated_bytes: 0 };
}

/** How many servers a cluster has, and how many of them this one reaches. Null for a single server. */
export function describeServers({ servers, members }: Pick<Snapshot, "servers" | "members">): string | null {
  const reachable = members.length > 0 ? members.filter(({ state }) => state !== "unreachable").length : servers;
  const all = Math.max(members.length, reachable);
  if (all <= 1) return null;
  return reachable < all ? `${reachable} of ${all} servers reachable` : `${all} servers`;
}

/** The page on which an issue of a type can be solved. */
export const REMEDIES: Record<string, { page: string; label: string }> = {
  admin_without_password: { page: "#/users", label: "Set a password" },
};

type Digest = Omit<Snapshot, "issues" | "logs" | "status" | "servers" | "members" | "groups" | "sharding" | "metered">;

/** The figures of a server in the rows of `stats`; those of the first one without an id. */
export function digest(stats: Document[], server?: string): Digest {
  const row = stats.find((other) => {
    const [kind, id] = other["id"] as string[];
    return kind === "server" && (server === undefined || id === server);
  });
  const engine = (row?.["query_engine"] ?? {}) as Record<string, number>;
  return {
    reads: engine["read_docs_per_sec"] ?? 0,
    writes: engine["written_docs_per_sec"] ?? 0,
    queries: engine["queries_per_sec"] ?? 0,
    connections: engine["client_connections"] ?? 0,
    active: engine["clients_active"] ?? 0,
    query_memory_bytes: engine["query_memory_bytes"] ?? 0,
    storage: storageOf(stats, server),
  };
}
