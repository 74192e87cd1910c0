import { run } from "../api/client";
import { reql, systemTable, tableQuery } from "../api/reql";
import { fetchGroups, type Group } from "../cluster/groups";
import { session } from "../lib/session.svelte";
import type { TableName } from "./edits";

/** An element of `shards` in the system table `table_status`. */
export interface ShardStatus {
  primary_replicas: string[];
  replicas: { server: string; state: string }[];
}

interface TableStatus {
  id: string;
  shards: ShardStatus[];
  raft_leader: string | null;
  whole_copy?: string;
  status: { ready_for_outdated_reads: boolean; ready_for_reads: boolean };
}

/** The settings of a table, as the options of `reconfigure`. */
export interface Placement {
  partition: "key" | "prefix" | null;
  shards: number;
  replicas: number;
}

/** A job of the type `table_move`. */
export interface MoveJob {
  id: [string, string];
  info: { progress: number; error: string | null };
}

/** How a table is partitioned. Each part is null or empty without its permission. */
interface Partitions {
  placement: Placement | null;
  groups: Group[];
  move: MoveJob | null;
  /** The number of members; 0 outside of a cluster. */
  servers: number | null;
}

/** The shards of a table. */
export interface Layout extends Partitions {
  shards: ShardStatus[];
  /** The estimated number of documents in each shard; null without a leader, or without permission to read the table. */
  estimates: number[] | null;
  /** Whether the reachable servers have all documents. */
  available: boolean;
  /** Why every server stores all documents, although there are several shards. */
  wholeCopy: string | null;
}

/** System tables with a row for each server. `replication` is preferred, because it includes unreachable ones. */
const SERVER_TABLES = ["replication", "server_config", "server_status"];

export async function fetchLayout(place: TableName): Promise<Layout> {
  const table = tableQuery(place.database, place.table);
  const { id, shards, raft_leader, status, whole_copy } = await run<TableStatus>(reql`${table}.status()`);
  const partitions = await fetchPartitions(place, id, raft_leader !== null);
  // A separate query, because `info` waits for a leader, while `status` works without one.
  const countable = raft_leader !== null && status.ready_for_reads && partitions.groups.length === 0 && session.may("read", place);
  const estimates = countable ? await run<number[]>(reql`${table}.info()("doc_count_estimates")`) : null;
  return { ...partitions, shards, estimates, available: status.ready_for_outdated_reads, wholeCopy: whole_copy ?? null };
}

async function fetchPartitions(place: TableName, id: string, hasLeader: boolean): Promise<Partitions> {
  const placement = reql`${tableQuery(place.database, place.table)}.config().do(config => ({
    partition: config("partition").default(null), shards: config("shards").count(), replicas: config("shards")(0)("replicas").count()
  }))`;
  const found = await run<Omit<Partitions, "groups">>(reql`r.expr({
    placement: ${hasLeader && session.may("config", place) ? placement : null},
    move: ${hasLeader && session.sees("jobs") ? reql`${systemTable("jobs")}.get(["table_move", ${id}])` : null},
    servers: ${session.sees("replication") ? reql`${systemTable("replication")}.count()` : null}
  })`);
  const groups = hasLeader && found.servers !== 0 ? await fetchGroups() : [];
  return { ...found, groups: groups.filter(({ db, tables }) => db === place.database && tables.includes(place.table)) };
}

/** Returns whether a table has several shards or, as far as the user may see, is stored on several servers. */
export function isDistributed(place: TableName): Promise<boolean> {
  const listing = SERVER_TABLES.find((name) => session.sees(name));
  const servers = listing ? reql`${systemTable(listing)}.count()` : 1;
  const shards = reql`${tableQuery(place.database, place.table)}.status()("shards")`;
  return run<boolean>(reql`r.expr(${servers}).gt(1).or(${shards}.concatMap(shard => shard("replicas")).count().gt(1))`);
}
