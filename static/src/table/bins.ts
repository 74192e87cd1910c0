import type { Json } from "../api/types";

/** A bar of a histogram: the values from `from` up to, but without, `to`. */
export interface Bin {
  from: Json;
  to: Json;
  share: number;
}

const BINS_MAX = 16;
/** A day, an hour, a minute and a second. */
const TIME_UNITS_S = [86_400, 3600, 60, 1];

/** Divides numbers, or times as seconds, into ranges with round bounds. `total` is the count with a share of 1. */
export function binsOf(amounts: readonly number[], total: number, areTimes: boolean): Bin[] {
  const least = Math.min(...amounts);
  const most = Math.max(...amounts);
  const needed = (most - least) / (BINS_MAX - 1);
  // The bounds of narrower ranges would need more digits than a number has.
  if (!Number.isFinite(needed) || needed <= Math.abs(most) * 1e-12) return [];
  const unit = (areTimes && TIME_UNITS_S.find((seconds) => seconds <= needed)) || 1;
  const power = 10 ** Math.floor(Math.log10(needed / unit)) * unit;
  const step = ([1, 2, 5].find((factor) => factor * power >= needed) ?? 10) * power;
  const bound = (at: number): number => Number(((Math.floor(least / step) + at) * step).toPrecision(15));
  const valueOf = (amount: number): Json => (areTimes ? { $reql_type$: "TIME", epoch_time: amount, timezone: "+00:00" } : amount);
  return Array.from({ length: BINS_MAX + 2 }, (_, at) => [bound(at - 1), bound(at)] as const)
    .filter(([from, to]) => to > least && from <= most)
    .map(([from, to]) => ({ from: valueOf(from), to: valueOf(to), share: amounts.filter((amount) => amount >= from && amount < to).length / total }));
}
