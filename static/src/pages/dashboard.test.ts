import { expect, it, vi } from "vitest";
import type { Member } from "../cluster/redundancy";
import { describeServers, digest } from "./dashboard";

// The real one needs a browser.
vi.mock("../lib/session.svelte", () => ({ session: {} }));

it("counts the servers that cannot be reached, too", () => {
  const members = (...states: Member["state"][]): Member[] => states.map((state) => ({ state }) as Member);
  expect(describeServers({ servers: 2, members: members("ready", "ready", "unreachable", "unreachable") })).toBe("2 of 4 servers reachable");
  expect(describeServers({ servers: 2, members: members("leader", "ready") })).toBe("2 servers");
  expect(describeServers({ servers: 1, members: [] })).toBeNull();
});

it("shows the disk of its own server", () => {
  const row = (server: string, data_bytes: number) => ({ id: ["table_server", "t", server], storage_engine: { cache: { in_use_bytes: 0 }, disk: { space_usage: { data_bytes } } } });
  expect(digest([row("ann", 1), row("bob", 2)], "bob").storage?.data_bytes).toBe(2);
});
