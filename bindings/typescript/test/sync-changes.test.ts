// Counts the rows that a replica reads for one change.
import { expect, test } from "vitest";
import { createClient } from "../src/index.js";
import { WriteLists } from "../src/sync/listing.js";
import { enqueue, newMutation, OUTBOX, PROGRESS, rowsOf, TABLES } from "../src/sync/records.js";
import { resultOf } from "../src/sync/results.js";
import { SortedList } from "../src/sync/sorted-list.js";
import { Store } from "../src/sync/store.js";
import { TableView } from "../src/sync/view.js";
import { Write } from "../src/sync/writes.js";
import { WIRE } from "../src/wire.js";
import { seeded } from "./support.js";

// It only builds terms, and never connects.
const r = createClient({ urls: "http://127.0.0.1:1" });
const tasks = r.table("tasks");
const wireOf = (query: any) => query[WIRE];

test("an edit under live queries reads only its own row", async () => {
  const touched = new Set<number>();
  const rowOf = (id: number) => new Proxy({ id, rank: id, parent: id >> 1 }, { get: (row, name) => (touched.add(id), Reflect.get(row, name)) });
  const store = new Store(undefined, () => {});
  await store.change((draft) => {
    draft.set(TABLES, "test.tasks", { primary_key: "id", merge: {} });
    for (let id = 0; id < 1000; id++) draft.set(rowsOf("test.tasks"), String(id), rowOf(id));
  });

  const view = new TableView(store, "test.tasks");
  const views = () => view.refresh();
  const queries = [tasks.orderBy(r.desc("rank")).limit(2), tasks.getAll(5000, { index: "rank" }).count(), tasks.getAll(r.args(tasks("id")), { index: "parent" }).count()];
  const results = queries.map((query) => resultOf(wireOf(query), views));
  for (const result of results) result();

  touched.clear();
  await store.change((draft) => enqueue(draft, newMutation(new Write(wireOf(tasks.getAll(7, { index: "rank" }).update({ rank: 5000 })), views).writes)));
  await store.change((draft) => draft.set(rowsOf("test.tasks"), "999", undefined));
  const shown = results.map((result) => result());
  expect(touched).toEqual(new Set([7, 999]));
  expect(shown).toMatchObject([[{ id: 7 }, { id: 998 }], 1, 999]);
});

test("each state keeps the outbox of its moment", async () => {
  const store = new Store(undefined, () => {});
  const lists = new WriteLists(store);
  const random = seeded(3);
  const states = [];
  for (let step = 0; step < 100; step++) {
    await store.change((draft) => {
      const { first, next } = PROGRESS.of(draft);
      if (first === next || random(2)) return enqueue(draft, newMutation([]));
      draft.set(OUTBOX, String(first), undefined);
      PROGRESS.update(draft, { first: first + 1 });
    });
    if (random(3)) states.push({ outbox: lists.outbox(), expected: [...store.all(OUTBOX).values()] });
  }
  for (const { outbox, expected } of states) expect(outbox()).toEqual(expected);
});

test("a sorted list agrees with an array while it grows and shrinks", () => {
  const random = seeded(5);
  const ascending = (left: number, right: number) => left - right;
  const list = new SortedList<number>([], ascending);
  const items: number[] = [];
  for (let step = 0; step < 4000; step++) {
    if (step < 2000) list.add((items[step] = random(300)));
    else list.delete(items.splice(random(items.length), 1)[0]!);

    const start = random(items.length + 1);
    if (step % 100 === 99) expect(list.slice(start, start + 600)).toEqual(items.toSorted(ascending).slice(start, start + 600));
  }
});
