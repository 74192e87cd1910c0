import { run } from "../api/client";
import { reql, systemTable, tableQuery } from "../api/reql";
import { session } from "../lib/session.svelte";
import type { TableName } from "./edits";

/** An element of `shards` in the system table `table_status`. */
export interface ShardStatus {
  primary_replicas: string[];
  replicas: { server: string; state: string }[];
}

interface TableStatus {
  shards: ShardStatus[];
  raft_leader: string | null;
  status: { ready_for_outdated_reads: boolean };
}

/** The shards of a table. */
export interface Layout {
  shards: ShardStatus[];
  /** The estimated number of documents in each shard; null without a leader, or without permission to read the table. */
  estimates: number[] | null;
  /** Whether the reachable servers have all documents. */
  available: boolean;
}

/** System tables with a row for each server. `replication` is preferred, because it includes unreachable ones. */
const SERVER_TABLES = ["replication", "server_config", "server_status"];

export async function fetchLayout(place: TableName): Promise<Layout> {
  const table = tableQuery(place.database, place.table);
  const { shards, raft_leader, status } = await run<TableStatus>(reql`${table}.status()`);
  // A separate query, because `info` waits for a leader, while `status` works without one.
  const countable = raft_leader !== null && session.may("read", place);
  const estimates = countable ? await run<number[]>(reql`${table}.info()("doc_count_estimates")`) : null;
  return { shards, estimates, available: status.ready_for_outdated_reads };
}

/** Returns whether a table has several shards or, as far as the user may see, is stored on several servers. */
export function isDistributed(place: TableName): Promise<boolean> {
  const listing = SERVER_TABLES.find((name) => session.sees(name));
  const servers = listing ? reql`${systemTable(listing)}.count()` : 1;
  const shards = reql`${tableQuery(place.database, place.table)}.status()("shards")`;
  return run<boolean>(reql`r.expr(${servers}).gt(1).or(${shards}.concatMap(shard => shard("replicas")).count().gt(1))`);
}
