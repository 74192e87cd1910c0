import { expect, test } from "vitest";
import { describeRedundancy, type Member, type Sharding } from "./redundancy";

const cluster = (...states: Member["state"][]): Member[] =>
  states.map((state, index) => ({ id: `${index}`, name: `server${index}`, address: "", state, behind: null, round_trip_sec: null, shards: null }));
const replicas = (ready_min: number | null): Sharding => {
  const spare_min = ready_min === null ? null : Math.floor((ready_min - 1) / 2);
  return { ready_min, spare_min, unavailable: false };
};
const text = (members: Member[], sharding: Sharding | null): string => describeRedundancy(members, sharding).text;

const UNSHARDED = replicas(null);
const THREE = cluster("leader", "ready", "ready");
const FIVE = cluster("leader", "ready", "ready", "ready", "ready");
const DEGRADED = cluster("leader", "ready", "unreachable");

test("without sharded tables, only the servers count", () => {
  expect(text(THREE, UNSHARDED)).toBe("Every table has 3 current copies. The cluster survives the failure of 1 server.");
  expect(text(FIVE, UNSHARDED)).toBe("Every table has 5 current copies. The cluster survives the failure of 2 servers.");
  for (const state of ["unreachable", "copying", "full"] as const) {
    expect(text(cluster("leader", "ready", state), UNSHARDED)).toBe("Every table has 2 current copies. If another server fails, the cluster stops.");
  }
});

test("fewer than three servers survive no failure", () => {
  expect(describeRedundancy(cluster("leader"), UNSHARDED)).toEqual({ text: "Every table has a single copy.", tooSmall: true });
  expect(describeRedundancy(cluster("leader", "ready"), replicas(2))).toEqual({ text: "Every table has 2 current copies.", tooSmall: true });
  expect(describeRedundancy(DEGRADED, UNSHARDED).tooSmall).toBe(false);
});

test("both the replicas and the majority limit the number of failures", () => {
  expect(text(FIVE, replicas(2))).toBe("Every table has at least 2 current copies. Tables with one shard survive the failure of 2 servers.");
  expect(text(FIVE, replicas(3))).toBe("Every table has at least 3 current copies. The cluster survives the failure of 1 server.");
  expect(text(FIVE, replicas(5))).toBe(text(FIVE, UNSHARDED));
  expect(text(THREE, replicas(3))).toBe(text(THREE, UNSHARDED));
});

test("a shard with fewer than two ready replicas survives no failure", () => {
  const rest = "Every table with one shard has 3 current copies. Tables with one shard survive the failure of 1 server.";
  expect(text(THREE, replicas(1))).toBe(`Some shards have only one ready replica, so a single failure can make them unavailable. ${rest}`);
  expect(text(THREE, replicas(0))).toBe(`Some shards have no ready replica. ${rest}`);
  expect(text(DEGRADED, replicas(1))).toMatch(/^Some shards have only one ready replica.* the cluster stops\.$/);
});

test("unavailable shards are reported first", () => {
  expect(text(DEGRADED, { ...replicas(0), unavailable: true })).toMatch(/^Some shards are unavailable/);
  expect(text(FIVE, { ...replicas(3), unavailable: true })).not.toContain("The cluster survives");
});

test("without permission, nothing is claimed about sharded tables", () => {
  expect(text(THREE, null)).toBe(
    "Every table with one shard has 3 current copies. Checking sharded tables needs permission to read table_status. Tables with one shard survive the failure of 1 server.",
  );
});

test("a cluster without a leader survives nothing", () => {
  for (const members of [cluster("ready", "unreachable", "unreachable"), cluster("ready", "unreachable"), cluster("ready", "ready", "ready")]) {
    for (const sharding of [UNSHARDED, replicas(0), null]) {
      expect(describeRedundancy(members, sharding)).toEqual({ text: expect.stringMatching(/^The cluster has no leader/), tooSmall: false });
      expect(text(members, sharding)).not.toMatch(/surviv|cop(?:y|ies)/);
    }
  }
});

test("non-voting servers add copies, but no quorum", () => {
  const withVoters = (count: number): Member[] => FIVE.map((member, index) => ({ ...member, votes: index < count }));
  expect(text(withVoters(3), UNSHARDED)).toBe("Every table has 5 current copies. The cluster survives the failure of 1 server.");
  expect(describeRedundancy(withVoters(2), UNSHARDED)).toEqual({ text: "Every table has 5 current copies.", tooSmall: true });
});
