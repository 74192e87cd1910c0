/** Times of a result are drawn in their own zone, as the grid shows them. The zone of the browser would move a date to another day. */
import type uPlot from "uplot";
import type { Json } from "../api/types";
import { isDocument, momentOf } from "../lib/values";
import type { Look } from "./look";

/** How the times of a field are read. */
export interface Calendar {
  /** Such as `+02:00`. */
  zone: string;
  offset_ms: number;
  /** Whether each time is a midnight in its own zone. */
  hasOnlyDates: boolean;
}

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const DAY_MS = 1440 * MINUTE_MS;
/** The library takes months and years to have these lengths. */
const MONTH_MS = 30 * DAY_MS;
const YEAR_MS = 365 * DAY_MS;

const times = (unit_ms: number, counts: number[]): number[] => counts.map((count) => count * unit_ms);
const DATE_STEPS = [...times(DAY_MS, [1, 2, 3, 7, 14]), ...times(MONTH_MS, [1, 2, 3, 6]), ...times(YEAR_MS, [1, 2, 5, 10, 25, 50, 100, 500, 1000, 5000])];

/** Of several zones, such as those of winter and summer, this takes the easternmost, in which no midnight falls on the day before. */
export function calendarOf(values: readonly (Json | undefined)[]): Calendar {
  let east: Omit<Calendar, "hasOnlyDates"> | undefined;
  let hasOnlyDates = true;
  for (const value of values) {
    const moment = momentOf(value);
    if (!moment || !isDocument(value)) continue;

    const zone = String(value["timezone"] ?? "+00:00");
    const offset_ms = offsetOf(zone);
    hasOnlyDates &&= (moment.getTime() + offset_ms) % DAY_MS === 0;
    if (!east || offset_ms > east.offset_ms) east = { zone, offset_ms };
  }
  return { zone: "+00:00", offset_ms: 0, ...east, hasOnlyDates };
}

function offsetOf(zone: string): number {
  const [, sign = "+", hours = 0, minutes = 0] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/** The name of the zone, if the times have one that matters. */
export function zoneName({ zone, offset_ms, hasOnlyDates }: Calendar): string | null {
  if (hasOnlyDates) return null;
  return offset_ms === 0 ? "UTC" : `UTC${zone}`;
}

export function printMoment(time_ms: number, { offset_ms, hasOnlyDates }: Calendar): string {
  const [date, clock] = partsOf(time_ms + offset_ms);
  return hasOnlyDates ? date : `${date} ${clock.replace(".000", "")}`;
}

/** The date and the time of day in UTC. */
function partsOf(time_ms: number): [string, string] {
  const moment = new Date(time_ms);
  const [date = "", clock = ""] = Number.isNaN(moment.getTime()) ? [] : moment.toISOString().slice(0, -1).split("T");
  return [date, clock];
}

/** The options with which the library puts labels at the whole hours, days and months of a calendar. */
export function timeOptions({ library }: Look, calendar: Calendar): { chart: Pick<uPlot.Options, "ms" | "tzDate">; axis: uPlot.Axis } {
  const values: uPlot.Axis.Values = (_plot, marks, _axis, _space, step_ms) => marks.map((mark) => labelOf(mark + calendar.offset_ms, step_ms));
  return {
    chart: { ms: 1, tzDate: (time_ms) => library.tzDate(new Date(time_ms + calendar.offset_ms), "Etc/UTC") },
    axis: { values, space: 90, ...(calendar.hasOnlyDates && { incrs: DATE_STEPS }) },
  };
}

function labelOf(time_ms: number, step_ms: number): string {
  if (step_ms < DAY_MS) {
    const [date, clock] = partsOf(time_ms);
    if (step_ms < SECOND_MS) return clock;
    return step_ms < MINUTE_MS ? clock.slice(0, 8) : `${date.slice(-5)} ${clock.slice(0, 5)}`;
  }

  // The library computes with local dates, so a mark can be an hour off where the browser's zone changes to summer time.
  const [date] = partsOf(Math.round(time_ms / DAY_MS) * DAY_MS);
  if (step_ms < MONTH_MS) return date;
  return date.slice(0, step_ms < YEAR_MS ? -3 : -6);
}
