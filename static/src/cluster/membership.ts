import { run } from "../api/client";
import { reql, systemTable } from "../api/reql";
import { session } from "../lib/session.svelte";

/** Whether the server is known to belong to no cluster. Lists then need not name it. */
export async function fetchIsAlone(): Promise<boolean> {
  return session.sees("replication") && run<boolean>(reql`${systemTable("replication")}.isEmpty()`).catch(() => false);
}
