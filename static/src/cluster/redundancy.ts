import { reql, type Query } from "../api/reql";
import { plural } from "../lib/format";

/** A row of the system table `replication`. */
export interface Member {
  id: string;
  name: string;
  address: string;
  state: "leader" | "ready" | "copying" | "full" | "unreachable";
  /** Whether it counts towards the quorum. A leader of an earlier version does not report it. */
  votes?: boolean;
  behind: number | null;
  round_trip_sec: number | null;
  /** The number of complete shards on the server, of tables with several; null if it is unknown. */
  shards: number | null;
}

/** The worst case among the tables with several shards. */
export interface Sharding {
  /** The smallest number of ready replicas of any shard; null if no table has several shards. */
  ready_min: number | null;
  /** The smallest number of replicas that any shard can lose, and still have a majority. */
  spare_min: number | null;
  /** Whether only unreachable servers have some of the documents. */
  unavailable: boolean;
}

/** How many copies of the data a cluster has, and which failures it survives. */
export interface Redundancy {
  text: string;
  /** Whether the cluster needs more servers to survive a failure. */
  tooSmall: boolean;
}

/** The smallest cluster that still has a majority after a failure. */
const SERVERS_MIN = 3;
export const NO_LEADER = "The cluster has no leader, so it refuses writes and up-to-date reads. More than half of its servers must be running and connected.";

/** Returns a query that reduces rows of `table_status` to a `Sharding`, so that the response does not grow with the number of tables. */
export function shardingQuery(statuses: Query): Query {
  return reql`${statuses}
    .filter(table => table("shards").count().gt(1).and(table.hasFields("whole_copy").not()))
    .map(table => ({
      ready_min: table("shards").map(shard => shard("replicas")("state").count("ready")).min(),
      spare_min: table("shards").map(shard => shard("replicas")("state").count("ready").sub(shard("replicas").count().div(2).floor(), 1)).min(),
      unavailable: table("status")("ready_for_outdated_reads").not()
    }))
    .reduce((left, right) => ({
      ready_min: r.expr([left("ready_min"), right("ready_min")]).min(),
      spare_min: r.expr([left("spare_min"), right("spare_min")]).min(),
      unavailable: left("unavailable").or(right("unavailable"))
    }))
    .default({ready_min: null, spare_min: null, unavailable: false})`;
}

export const lacksLeader = (members: readonly Member[]): boolean => !members.some(({ state }) => state === "leader");

/** Whether a server has no vote, and is not just joining. */
export function isNonvoting({ state, votes }: Member): boolean {
  return votes === false && state !== "copying";
}

/** Describes the redundancy of a cluster. `sharding` is null if the user may not read `table_status`. */
export function describeRedundancy(members: readonly Member[], sharding: Sharding | null, hasGroups = false): Redundancy {
  if (lacksLeader(members)) return { text: NO_LEADER, tooSmall: false };
  const current = members.filter(({ state }) => state === "leader" || state === "ready");
  const voting = members.filter((member) => !isNonvoting(member));
  const voters = voting.filter(({ state }) => state !== "copying").length;
  // The number of servers that can fail while a majority remains.
  const spare = current.filter((member) => !isNonvoting(member)).length - (Math.floor(voters / 2) + 1);
  const tooSmall = voting.length < SERVERS_MIN;
  const sentences = [describeCopies(current.length, sharding, hasGroups ? "unpartitioned table" : "table")];
  if (spare > 0) {
    const survived = Math.min(spare, spareReplicas(sharding));
    if (survived > 0) sentences.push(`The cluster survives the failure of ${plural(survived, "server")}.`);
    else sentences.push(`Tables with one shard survive the failure of ${plural(spare, "server")}.`);
  } else if (!tooSmall) {
    sentences.push("If another server fails, the cluster stops.");
  }
  if (hasGroups) sentences.push("A partitioned table also needs a majority in each of its groups.");
  return { text: sentences.join(" "), tooSmall };
}

/** Returns the number of replicas that every shard is known to be able to lose. */
function spareReplicas(sharding: Sharding | null): number {
  if (sharding === null || sharding.unavailable) return 0;
  return sharding.spare_min ?? Infinity;
}

function describeCopies(copies: number, sharding: Sharding | null, table: string): string {
  const amount = copies === 1 ? "a single copy" : `${copies} current copies`;
  const unsharded = `Every ${table} with one shard has ${amount}.`;
  if (sharding === null) return `${unsharded} Checking sharded tables needs permission to read table_status.`;
  const { ready_min, unavailable } = sharding;
  if (unavailable) return `Some shards are unavailable, because no reachable server has their documents. ${unsharded}`;
  if (ready_min === null || ready_min >= copies) return `Every ${table} has ${amount}.`;
  if (ready_min === 0) return `Some shards have no ready replica. ${unsharded}`;
  if (ready_min === 1) return `Some shards have only one ready replica, so a single failure can make them unavailable. ${unsharded}`;
  return `Every ${table} has at least ${ready_min} current copies.`;
}
