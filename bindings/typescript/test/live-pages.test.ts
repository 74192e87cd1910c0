import { expect, onTestFinished, test, vi } from "vitest";
import type { Client, Pages, PagesState } from "../src/index.js";
import { IS_LONG } from "./servers.js";
import { clientOf, relayTo, seeded, useServer, watch } from "./support.js";

const server = useServer();

function open<Row>(pages: Pages<Row>) {
  const states: PagesState<Row>[] = [];
  onTestFinished(pages.subscribe((state) => states.push(state)));
  const settled = () => expect.poll(() => pages.state).toMatchObject({ status: "live", isLoadingMore: false });
  return { pages, states, settled };
}

async function createPosts(r: Client, name: string, count: number): Promise<void> {
  await r.sql(`CREATE TABLE IF NOT EXISTS people (id int PRIMARY KEY, name text);
    CREATE TABLE ${name} (id int PRIMARY KEY, team int NOT NULL, n int NOT NULL, at timestamptz NOT NULL, author int);
    CREATE INDEX ${name}_n ON ${name} (n); CREATE INDEX ${name}_at ON ${name} (team, at)`).run();
  await r.sql(`INSERT INTO people VALUES (0, 'Ann'), (1, 'Bob') ON CONFLICT DO NOTHING;
    INSERT INTO ${name} SELECT i, i % 2, i / 3, timestamptz '2030-01-01Z' + i * interval '100 microseconds', i % 2 FROM generate_series(1, ${count}) i`).run();
}

test.each(IS_LONG ? [1, 2, 3, 4, 5, 6] : [1])("the loaded pages equal their query after random writes, with seed %i", async (seed) => {
  const r = clientOf(server);
  const name = `posts${seed}`;
  await createPosts(r, name, 60);
  const posts = r.table(name);
  const author = (post: any) => r.table("people").get(post("author"))("name");
  const ofTeam = posts.between([1, r.minval], [1, r.maxval], { index: `${name}_at` });
  const queries = [
    posts.orderBy({ index: `${name}_n` }),
    posts.orderBy({ index: r.desc("id") }).filter({ team: 0 }).pluck("id", "n"),
    ofTeam.orderBy({ index: r.desc(`${name}_at`) }).merge((post) => ({ name: author(post) })),
    posts.orderBy({ index: r.desc(`${name}_n`) }).map((post) => ({ id: post("id"), name: author(post) })),
  ];
  const lists = queries.map((query) => open<any>(query.pages({ size: 4 })));
  for (const list of lists) await list.settled();

  const below = seeded(seed);
  for (let round = 0; round < 12; round++) {
    for (const { pages } of lists) if (below(2) === 0) pages.loadMore();
    for (let write = 0; write < 6; write++) {
      const id = below(80);
      const row = { id, team: below(2), n: below(25), at: new Date(Date.UTC(2030, 0, 1) + below(8)), author: below(2) };
      await [posts.get(id).delete(), posts.get(id).replace(row), r.table("people").get(id % 2).update({ name: `P${id}` })][below(3)]!.run();
    }
    for (const [at, { pages, settled }] of lists.entries()) {
      await settled();
      const all: unknown[] = await queries[at]!.run();
      await vi.waitFor(() => expect(pages.state.data).toEqual(pages.state.hasMore ? all.slice(0, pages.state.data!.length) : all), 20_000);
    }
  }

  for (const [at, { pages, states, settled }] of lists.entries()) {
    while (pages.state.hasMore) await (pages.loadMore(), settled());
    expect(pages.state.data).toEqual(await queries[at]!.run());
    const shown = states.slice(states.findIndex(({ data }) => data));
    expect(shown.filter(({ data }) => !data || new Set(data.map(({ id }) => id)).size < data.length)).toEqual([]);
  }
});

test("a page keeps its end, and loads more after an outage", async () => {
  const relay = await relayTo(server);
  const r = clientOf(relay);
  await createPosts(r, "kept", 5);
  const { pages, settled } = open<any>(r.table("kept").orderBy({ index: r.desc("id") }).pages({ size: 2 }));
  const ids = () => pages.state.data?.map(({ id }) => id);
  await settled();
  await r.table("kept").insert({ id: 6, team: 0, n: 0, at: new Date(0) }).run();
  await expect.poll(ids).toEqual([6, 5, 4]);

  relay.cut();
  pages.loadMore();
  await expect.poll(() => pages.state).toMatchObject({ status: "stale", isLoadingMore: true });
  relay.isDown = false;
  await settled();
  expect([ids(), pages.state.hasMore]).toEqual([[6, 5, 4, 3, 2], true]);
  await (pages.loadMore(), settled());
  expect([ids(), pages.state.hasMore]).toEqual([[6, 5, 4, 3, 2, 1], false]);
});

test("a live query with a limit has lookups", async () => {
  const r = clientOf(server);
  await createPosts(r, "last", 9);
  const newest = r.table("last").orderBy({ index: r.desc("last_at") }).limit(3);
  const query = newest.merge((post) => ({ name: r.table("people").get(post("author"))("name") })).pluck("id", "name");
  const { shows } = watch(query);
  await shows(await query.run());
  await r.sql`UPDATE people SET name = 'Bo' WHERE id = 1; DELETE FROM last WHERE id = 7`.run();
  await shows([9, 5, 3].map((id) => ({ id, name: "Bo" })));
});

test("a query without an index cannot be paged", async () => {
  const r = clientOf(server);
  await createPosts(r, "plain", 1);
  expect(() => r.table("plain").orderBy("n").pages({ size: 5 })).toThrow("orderBy({index})");
  const { pages } = open(r.table("plain").orderBy({ index: "missing" }).pages({ size: 5 }));
  await expect.poll(() => pages.state.error?.message).toContain("no index `missing`");
});

test("an optimistic insert has the defaults of its table", async () => {
  const relay = await relayTo(server);
  const r = clientOf(relay, { optimistic: true });
  await r.sql`CREATE TABLE chat (id int PRIMARY KEY, kind text DEFAULT 'plain', at timestamptz NOT NULL DEFAULT now()); CREATE INDEX at ON chat (at)`.run();
  const { live, shows } = watch(r.table("chat").orderBy({ index: "at" }));
  await shows([]);
  await expect.poll(() => relay.answers).toContain("estimates");
  await r.now().run();
  const deliver = relay.hold();
  const write = r.table("chat").insert({ id: 1 }).run();
  expect(live.state.data).toEqual([{ id: 1, kind: "plain", at: expect.any(Date) }]);
  deliver();
  await write;
});
