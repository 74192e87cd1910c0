import { expect, test } from "vitest";
import type { Json } from "../api/types";
import { BARS_MAX } from "./chart";
import { aggregateFeedOf, columnsOf, GROUPS_MAX, HISTORY_S, LiveAggregate } from "./live";

function follow(aggregate: string, options = "{includeInitial: true}"): LiveAggregate {
  const feed = aggregateFeedOf(`r.table("orders").${aggregate}.changes(${options})`);
  if (!feed) throw new Error(`${aggregate} is not recognised`);
  return new LiveAggregate(feed);
}

const set = (group: Json, reduction: Json): Json => ({ new_val: { group, reduction } });
const bars = (live: LiveAggregate): string[] => live.picture(0).bars.map(({ label, value }) => `${label}=${value}`);
const notes = (live: LiveAggregate): string => live.picture(0).notes.filter(Boolean).join(" ");

test("feeds on aggregates are recognised", () => {
  expect(follow('group("city").sum("total")').feed).toEqual({ title: "sum of total by city", grouped: true, field: "total", includesInitial: true });
  expect(follow("filter({paid: true}).count()", "{includeInitial: false}").feed).toMatchObject({ title: "count", grouped: false, includesInitial: false });
  expect(aggregateFeedOf('r.table("a").count().changes().limit(3);')).not.toBeNull();
  for (const rest of ["count()", "changes()", 'map(row => row("items").count()).changes()', 'count().changes()("new_val")']) {
    expect(aggregateFeedOf(`r.table("a").${rest}`), rest).toBeNull();
  }
});

test("a number is followed over time", () => {
  const live = follow('avg("total")');
  live.take([{ state: "initializing" }], 9);
  expect(live.picture(9).value).toBeUndefined();
  live.take([{ new_val: 5 }, { state: "ready" }], 10);
  live.take([{ old_val: 5, new_val: null }], 12);
  live.take([{ old_val: null, new_val: 1 }], 14);
  live.take([{ old_val: 1, new_val: -3 }], 14.5);
  expect(columnsOf(live.picture(20))).toEqual([[10, 12, 14, 20], [5, null, -3, -3]]);
  expect(notes(live)).toBe("");
});

test("the number of a maximum is taken from its document", () => {
  const live = follow('max("total")');
  live.take([{ new_val: { id: 1, total: 7 } }], 1);
  expect(live.picture(1).value).toBe(7);
  live.take([{ new_val: { id: 1, total: "many" } }], 2);
  expect(live.picture(2).value).toBeNull();
  expect(notes(live)).toContain("not a number");
});

test("the history is bounded", () => {
  const live = follow("count()");
  const steps = 5 * HISTORY_S * 4;
  for (let step = 0; step < steps; step += 1) live.take([{ new_val: step }], step / 4);
  const { points, value } = live.picture(steps / 4);
  expect(points.length).toBe(HISTORY_S + 1);
  expect([points.at(-1)?.[1], value]).toEqual([steps - 1, steps - 1]);
});

test("the line has a gap while the feed is interrupted", () => {
  const live = follow("count()");
  live.take([{ new_val: 5 }], 10);
  live.stop(15);
  expect(columnsOf(live.picture(18))).toEqual([[10, 15], [5, 5]]);
  live.take([], 20);
  expect(columnsOf(live.picture(21))).toEqual([[10, 15, 20, 21], [5, null, 5, 5]]);
});

test("groups change in place, appear and disappear", () => {
  const live = follow('group("city").sum("total")');
  live.take([set("Rome", 1), set("Oslo", 2), set("1", 3), set(1, 4), set(-2, 5), set("__proto__", 6)], 0);
  expect(bars(live)).toEqual(["-2=5", "1=4", "__proto__=6", "1=3", "Oslo=2", "Rome=1"]);
  live.restart();
  live.take([set("Rome", 1), set("Oslo", 2), set("Lima", null)], 0);
  live.take([{ old_val: { group: "Rome", reduction: 1 }, new_val: { group: "Rome", reduction: -9 } }], 1);
  expect(bars(live)).toEqual(["Oslo=2", "Rome=-9"]);
  live.take([{ old_val: { group: "Oslo", reduction: 2 }, new_val: null }], 2);
  expect(bars(live)).toEqual(["Rome=-9"]);
  expect(notes(live)).toBe("Left out: 1 group without a number.");
});

test("the groups farthest from zero are shown, and only so many are kept", () => {
  const live = follow('group("n").count()');
  live.take([set(-1, -1e9), ...Array.from({ length: GROUPS_MAX }, (_, n) => set(n, n))], 0);
  expect(bars(live)).toHaveLength(BARS_MAX);
  expect([bars(live)[0], bars(live).at(-1)]).toEqual(["-1=-1000000000", "99998=99998"]);
  expect(notes(live)).toBe("Groups after the first 100,000 were left out. Only the 40 largest of 100,000 groups are shown.");
});

test("an incomplete result says so", () => {
  const live = follow('group("city").count()', "");
  expect(notes(live)).toContain("Only groups that have changed");
  live.take([{ error: "Changefeed cache over array size limit, skipped 3 elements." }], 0);
  expect(notes(live)).toContain("skipped changes");
});

test("a paused picture stays, and loses nothing", () => {
  const live = follow('group("city").count()');
  live.take([set("Oslo", 1)], 0);
  live.pause(1);
  live.take([set("Oslo", 2)], 2);
  expect(bars(live)).toEqual(["Oslo=1"]);
  live.resume();
  expect(bars(live)).toEqual(["Oslo=2"]);
});
