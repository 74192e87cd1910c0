// Replays what one replica has done in runs of the seeded simulation. The test `replicas` of `tests/sdk` writes the file.
import { existsSync, readFileSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { Exchange } from "../src/sync/exchange.js";
import { enqueue, follow, REJECTED, unfollow } from "../src/sync/records.js";
import { Store } from "../src/sync/store.js";
import { TableView } from "../src/sync/view.js";

const FILE = new URL("replays.json", import.meta.url);
const table = "test.rows";

test.skipIf(!existsSync(FILE))("the SDK sends the same messages and shows the same rows as the replica in Rust", async () => {
  vi.spyOn(Date, "now").mockReturnValue(1);
  const runs: [string, any][][] = JSON.parse(readFileSync(FILE, "utf8"));
  expect(runs.flat().length).toBeGreaterThan(1000);
  for (const events of runs) {
    const store = new Store(undefined, () => {});
    const view = new TableView(store, table);
    let exchange = new Exchange();
    for (const [kind, value] of events) {
      await store.change((draft) => {
        if (kind === "disconnect") exchange = new Exchange();
        else if (kind === "follow") follow(draft, { table, query: value, primaryKey: "id" }, true);
        else if (kind === "unfollow") unfollow(draft, ({ query }) => query === value);
        else if (kind === "write") enqueue(draft, value);
        else if (kind === "receive") exchange.receive(draft, value);
        else if (kind === "send") expect(exchange.nextMessage(draft) ?? null).toEqual(value);
        else if (kind === "rejected") expect([...store.all(REJECTED).values()]).toEqual(value);
        else expect(Array.from(view.refresh().keys(), (key) => view.get(key)).sort((left: any, right: any) => left.id - right.id)).toEqual(value);
      });
    }
  }
});
