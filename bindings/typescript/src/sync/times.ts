/** The stored forms of dates, timestamps, times of day and intervals. Each function returns undefined for an invalid value. */

import type { Json } from "../connection.js";
import { type Field, secondsOf, timeOf } from "./json.js";
import type { Row } from "./records.js";

export const DAY_SECONDS = 86_400;
/** Beyond this, a number of seconds cannot hold microseconds. */
const EXACT_SECONDS_MAX = 2 ** 33;
const TIMESTAMP = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)?(Z|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)?)?$/;
const INTERVAL = /^P(?=.)(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)W)?(?:(-?\d+)D)?(?:T(?=.)(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?\d+(?:\.\d{1,6})?)S)?)?$/;

function offsetSecondsOf(zone: string): number {
  const minutes = Number(zone.slice(1, 3)) * 60 + Number(zone.slice(3).replace(":", ""));
  return minutes * (zone.startsWith("-") ? -60 : 60);
}

function parseTime(text: string, defaultZone: string | undefined): Row | undefined {
  const [, day, minute = "00:00", second = ":00", fraction = "0", timezone = defaultZone] = TIMESTAMP.exec(text) ?? [];
  const local = `${day}T${minute}${second}.000Z`;
  // JavaScript would take 30 February for a day in March.
  if (!timezone || new Date(local).toJSON() !== local) return undefined;

  const whole = Date.parse(local) / 1000 - offsetSecondsOf(timezone);
  const microseconds = Math.round(Number(fraction) * 1e6);
  if (microseconds % 1000 === 0) return { ...timeOf((whole * 1000 + microseconds / 1000) / 1000), timezone };
  return Math.abs(whole) < EXACT_SECONDS_MAX ? { ...timeOf((whole * 1e6 + microseconds) / 1e6), timezone } : undefined;
}

export function storedTime(value: Json, type: "date" | "timestamp" | "timestamptz"): Field {
  const time = typeof value === "string" ? parseTime(value, type === "timestamptz" ? undefined : "Z") : value;
  const seconds = secondsOf(time);
  if (seconds === undefined) return undefined;
  if (type !== "date") return timeOf(seconds);

  const local = seconds + offsetSecondsOf(String((time as Row)["timezone"] as string));
  return local % DAY_SECONDS === 0 ? timeOf(local) : undefined;
}

/** Returns `old` if `next` is the same after its times have passed through dates, which have only milliseconds. */
export function keepMicroseconds(next: Json, old: Field): Json {
  const isSame = (given: Field, exact: Field): boolean => {
    if (Array.isArray(given) && Array.isArray(exact)) return given.length === exact.length && given.every((part, at) => isSame(part, exact[at]));
    const givenUs = Math.round((secondsOf(given) ?? NaN) * 1e6);
    const distance = givenUs - Math.round((secondsOf(exact) ?? NaN) * 1e6);
    return given === exact || (givenUs % 1000 === 0 && distance > -1000 && distance <= 500);
  };
  return isSame(next, old) ? old! : next;
}

export function storedTimeOfDay(text: string): string | undefined {
  const [, hours, minutes, seconds = "00", fraction = ""] = /^(\d\d?):([0-5]\d)(?::([0-5]\d)(\.\d{1,6})?)?$/.exec(text) ?? [];
  if (!hours) return undefined;
  const stored = `${hours.padStart(2, "0")}:${minutes}:${seconds}${fraction.replace(/\.?0*$/, "")}`;
  return stored <= "24:00:00" ? stored : undefined;
}

function parseInterval(text: string): { months: number; days: number; microseconds: number } | undefined {
  const found = INTERVAL.exec(text);
  if (!found) return undefined;
  const part = (at: number): number => Number(found[at] ?? 0);
  return { months: part(1) * 12 + part(2), days: part(3) * 7 + part(4), microseconds: (part(5) * 60 + part(6)) * 60e6 + Math.round(part(7) * 1e6) };
}

export function storedInterval(text: string): string | undefined {
  const parts = parseInterval(text);
  if (!parts) return undefined;
  const { months, days, microseconds } = parts;
  if (months !== (months | 0) || days !== (days | 0) || !Number.isSafeInteger(microseconds)) return undefined;

  const field = (number: number, unit: string): string => (number === 0 ? "" : number + unit);
  const date = field(Math.trunc(months / 12), "Y") + field(months % 12, "M") + field(days, "D");
  const time = field(Math.trunc(microseconds / 3600e6), "H") + field(Math.trunc((microseconds % 3600e6) / 60e6), "M") + field((microseconds % 60e6) / 1e6, "S");
  return time ? `P${date}T${time}` : `P${date || "T0S"}`;
}

/** The length by which SQL compares intervals, with months of 30 days. */
export function intervalLength(text: string): number | undefined {
  const parts = parseInterval(text);
  return parts && (parts.months * 30 + parts.days) * DAY_SECONDS * 1e6 + parts.microseconds;
}
