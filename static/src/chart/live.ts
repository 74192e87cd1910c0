import type { Json } from "../api/types";
import { AGGREGATES, chainOf, stringOf } from "../explorer/chain";
import { formatCount, plural } from "../lib/format";
import { fieldOf, isDocument, printShort } from "../lib/values";
import { BARS_MAX, type Bar } from "./chart";

/** How long the values of an aggregate are kept. There is at most one for each second. */
export const HISTORY_S = 3600;
/** Maximum number of groups that are kept. */
export const GROUPS_MAX = 100_000;

/** A changefeed on an aggregate. */
export interface AggregateFeed {
  /** The name for the chart, such as `sum of total`. */
  title: string;
  grouped: boolean;
  /** The field with the number, if the values are documents, as those of `min` and `max` are. */
  field: string | undefined;
  /** Whether the feed begins with the current values. */
  includesInitial: boolean;
}

/** Recognises a changefeed on an aggregate. Its rows alone do not show that: those of `map` can be numbers, too. */
export function aggregateFeedOf(text: string): AggregateFeed | null {
  const chain = chainOf(text);
  const feed = chain.findIndex(({ name }) => name === "changes");
  if (feed < 0 || chain.slice(feed + 1).some(({ name }) => name !== "limit")) return null;
  const source = chain.slice(0, feed);
  const aggregate = source.find(({ name }) => AGGREGATES.has(name));
  if (!aggregate) return null;
  const group = source.find(({ name }) => name === "group");
  const [field, by] = [aggregate.name === "count" ? undefined : stringOf(aggregate), stringOf(group)];
  const options = chain[feed]?.inside.map((token) => token.text).join("") ?? "";
  return {
    title: [aggregate.name, field && `of ${field}`, group && `by ${by ?? "group"}`].filter(Boolean).join(" "),
    grouped: group !== undefined,
    field,
    includesInitial: /include(?:Initial|_initial):(?!false)/.test(options),
  };
}

/** What a chart shows at one moment. */
export interface Picture {
  /** Without groups: the times in seconds at which the value changed, and the values. Null is a gap in the line. */
  points: readonly [number, number | null][];
  /** The time at which the line ends. */
  until_s: number;
  /** The current value; undefined until one has arrived. */
  value: number | null | undefined;
  /** With groups: the largest ones, in the order of their names, so that they stay in place. */
  bars: readonly Bar[];
  /** Sentences about what is left out. */
  notes: readonly (string | null)[];
}

interface Group {
  name: Json;
  value: number | null;
}

/** The result of an aggregate, kept up to date with the rows of its changefeed. */
export class LiveAggregate {
  #points: [number, number | null][] = [];
  #value: Json | undefined;
  #groups = new Map<string, Group>();
  /** The largest groups and the number of those that have a number. Null after a change. */
  #largest: { bars: Bar[]; drawable: number } | null = null;
  /** When the feed ended or lost its connection. */
  #stopped_s: number | null = null;
  #frozen: Picture | null = null;
  #hasSkipped = false;
  #hasOverflowed = false;

  constructor(readonly feed: AggregateFeed) {}

  /** Applies rows of the feed, oldest first. */
  take(rows: readonly Json[], now_s: number): void {
    if (this.#stopped_s !== null) this.#record(null, this.#stopped_s);
    this.#stopped_s = null;
    for (const row of rows.filter(isDocument)) {
      if ("error" in row) this.#hasSkipped = true;
      else if (this.feed.grouped) this.#change(row["old_val"], row["new_val"]);
      else if ("new_val" in row || "old_val" in row) this.#value = row["new_val"] ?? null;
    }
    if (this.#value !== undefined) this.#record(this.#numberOf(this.#value), now_s);
  }

  /** Ends the line until more rows arrive. */
  stop(now_s: number): void {
    this.#stopped_s ??= now_s;
  }

  /** Forgets the current values, because the feed begins again. */
  restart(): void {
    this.#value = undefined;
    this.#groups.clear();
    this.#largest = null;
    this.#hasSkipped = false;
    this.#hasOverflowed = false;
  }

  /** Keeps the picture as it is until `resume`. Rows are still applied. */
  pause(now_s: number): void {
    this.#frozen = this.picture(now_s);
  }

  resume(): void {
    this.#frozen = null;
  }

  picture(now_s: number): Picture {
    if (this.#frozen) return this.#frozen;
    const { bars, drawable } = (this.#largest ??= largestOf(this.#groups));
    const value = this.#value === undefined ? undefined : this.#numberOf(this.#value);
    const undrawn = this.#groups.size - drawable;
    const notes = [
      this.feed.grouped && !this.feed.includesInitial ? "Only groups that have changed are shown. Add {includeInitial: true} to changes() for all of them." : null,
      this.#hasSkipped ? "The server skipped changes, so values may be outdated. Run the query again." : null,
      this.#hasOverflowed ? `Groups after the first ${formatCount(GROUPS_MAX)} were left out.` : null,
      drawable > bars.length ? `Only the ${bars.length} largest of ${formatCount(drawable)} groups are shown.` : null,
      undrawn > 0 ? `Left out: ${plural(undrawn, "group")} without a number.` : null,
      value === null && this.#value != null ? `The current value is not a number: ${printShort(this.#value, 60)}` : null,
    ];
    const until_s = Math.max(this.#stopped_s ?? now_s, this.#points.at(-1)?.[0] ?? 0);
    return { points: [...this.#points], until_s, value, bars, notes };
  }

  #numberOf(value: Json | undefined): number | null {
    const number = isDocument(value) && this.feed.field !== undefined ? fieldOf(value, this.feed.field) : value;
    return typeof number === "number" ? number : null;
  }

  #record(value: number | null, now_s: number): void {
    const last = this.#points.at(-1);
    if (last?.[1] === value) return;
    // This also keeps the times in order if the clock is set back.
    if (last && Math.floor(now_s) <= Math.floor(last[0])) this.#points[this.#points.length - 1] = [last[0], value];
    else this.#points.push([now_s, value]);
    // The last point before the history is the value at its beginning.
    while ((this.#points[1]?.[0] ?? now_s) <= now_s - HISTORY_S) this.#points.shift();
  }

  #change(before: Json | undefined, after: Json | undefined): void {
    this.#largest = null;
    if (isDocument(before)) this.#groups.delete(JSON.stringify(before["group"] ?? null));
    if (!isDocument(after)) return;
    const name = after["group"] ?? null;
    const key = JSON.stringify(name);
    if (this.#groups.size < GROUPS_MAX || this.#groups.has(key)) this.#groups.set(key, { name, value: this.#numberOf(after["reduction"]) });
    else this.#hasOverflowed = true;
  }
}

const collator = new Intl.Collator("en-US", { numeric: true });

/** Returns the groups that are farthest from zero, and the number of groups with a number. */
function largestOf(groups: ReadonlyMap<string, Group>): { bars: Bar[]; drawable: number } {
  const all = [...groups].flatMap(([key, { name, value }]) => (value === null ? [] : [{ key, name, value }]));
  // Ties are decided by the key, so that a change of one group does not exchange others.
  all.sort((left, right) => Math.abs(right.value) - Math.abs(left.value) || (left.key < right.key ? -1 : 1));
  const shown = all.slice(0, BARS_MAX).sort((left, right) => compareNames(left.name, right.name));
  return { bars: shown.map(({ key, name, value }) => ({ key, label: printShort(name), value })), drawable: all.length };
}

/** Numbers come first. */
function compareNames(left: Json, right: Json): number {
  if (typeof left === "number") return typeof right === "number" ? left - right : -1;
  return typeof right === "number" ? 1 : collator.compare(printShort(left), printShort(right));
}

/** Returns the columns of a plot whose line continues to the end of the picture. */
export function columnsOf({ points, until_s }: Picture): [number[], (number | null)[]] {
  const last = points.at(-1);
  const all = last && until_s > last[0] ? [...points, [until_s, last[1]] as const] : points;
  return [all.map(([time_s]) => time_s), all.map(([, value]) => value)];
}
