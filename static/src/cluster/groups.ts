import { messageOf, run } from "../api/client";
import { reql, systemTable } from "../api/reql";
import { session } from "../lib/session.svelte";

/** A row of the system table `groups`. */
export interface Group {
  id: number;
  db: string;
  tables: string[];
  state: "ready" | "degraded" | "unavailable" | "moving" | "filling";
  leader: string | null;
  replicas: string[];
  ready_replicas: string[];
  /** The rows of all its tables; null without a leader. */
  rows: number | null;
}

/** Returns the groups of a cluster with a leader; none without permission. */
export async function fetchGroups(): Promise<Group[]> {
  if (!session.sees("groups")) return [];
  try {
    return await run<Group[]>(reql`${systemTable("groups")}.orderBy("id").coerceTo("array")`);
  } catch (error) {
    // During an upgrade, the leader may have a version without this table.
    if (messageOf(error).includes("does not exist")) return [];
    throw error;
  }
}
