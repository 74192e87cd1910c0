/** Dates and timestamps as PostgreSQL writes them. */
import type { Document } from "../api/types";

const MOMENT = /^(\d{4,6})-(\d\d)-(\d\d)(?:[T ](\d\d?):([0-5]\d)(?::([0-5]\d)(\.\d+)?)? ?(?:Z|UTC|([+-])(\d\d)(?::?([0-5]\d))?)?)?( BC)?$/i;

/** Writes a stored time as a value of `date`, `timestamp` or `timestamptz`. Null if it is beyond JavaScript's dates. */
export function printMoment(type: string, time: Document): string | null {
  const epoch = Number(time["epoch_time"]);
  const second = Math.floor(epoch);
  const iso = new Date(second * 1000).toJSON() as string | null;
  const [, signedYear, day, clock] = /^([+-]?\d+)(-\d\d-\d\d)T(.{8})/.exec(iso ?? "") ?? [];
  if (signedYear === undefined) return null;

  // ISO 8601 has a year 0, which is 1 BC.
  const year = Number(signedYear);
  const era = year > 0 ? "" : " BC";
  const date = `${String(year > 0 ? year : 1 - year).padStart(4, "0")}${day}`;
  if (type === "date") return date + era;

  const fraction = (epoch - second).toFixed(6).slice(1).replace(/\.?0*$/, "");
  return `${date} ${clock}${fraction}${type === "timestamptz" ? "+00" : ""}${era}`;
}

/** Throws if a text begins with a well-formed date that the calendar lacks, for which an example of the form would not help. */
export function checkDay(text: string): void {
  const day = /^\d{4,6}-(?:0[1-9]|1[0-2])-\d\d(?!\d)/.exec(text)?.[0];
  const era = / BC$/i.test(text) ? " BC" : "";
  if (day && !readMoment(day + era)) throw new Error(`The day ${day}${era} does not exist.`);
}

/** Reads a date with an optional time, which is in UTC unless it has a zone. Null if there is no such moment. */
export function readMoment(text: string): Document | null {
  const parts = MOMENT.exec(text);
  if (!parts) return null;
  const [, year, month, day, hours = 0, minutes = 0, seconds = 0, fraction = 0, sign, zoneHours = 0, zoneMinutes = 0, era] = parts;

  const date = new Date(0);
  date.setUTCFullYear(era ? 1 - Number(year) : Number(year), Number(month) - 1, Number(day));
  // JavaScript reads 30 February as a day in March.
  if (date.getUTCMonth() !== Number(month) - 1 || Number(year) === 0 || Number(hours) > 23) return null;

  const offset_min = (sign === "-" ? -1 : 1) * (Number(zoneHours) * 60 + Number(zoneMinutes));
  const whole_s = date.getTime() / 1000 + Number(hours) * 3600 + (Number(minutes) - offset_min) * 60 + Number(seconds);
  const epoch_us = whole_s * 1e6 + Math.round(Number(fraction) * 1e6);
  // The server divides the microseconds, and equal times must be equal numbers. Distant ones have too many digits for that.
  const epoch_time = Number.isSafeInteger(epoch_us) ? epoch_us / 1e6 : whole_s + Number(fraction);
  return { $reql_type$: "TIME", epoch_time, timezone: "+00:00" };
}
