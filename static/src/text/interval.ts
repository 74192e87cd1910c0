/** Intervals are stored in ISO 8601, and read and typed as in PostgreSQL. */
import { reql, type Query } from "../api/reql";

/** As in PostgreSQL, these are kept apart, and each has its own sign. */
interface Interval {
  months: number;
  days: number;
  /** Hours can have more digits than a number keeps. */
  time_us: bigint;
}

const SECOND_US = 1_000_000n;
const MINUTE_US = 60n * SECOND_US;
const HOUR_US = 60n * MINUTE_US;
const DAY_US = 24n * HOUR_US;
const MONTH_DAYS = 30;

const AMOUNT = String.raw`([+-]?(?:\d+\.?\d*|\.\d+))`;
const ISO = new RegExp(`^P(?!$)(?:${AMOUNT}Y)?(?:${AMOUNT}M)?(?:${AMOUNT}W)?(?:${AMOUNT}D)?(?:T(?!$)(?:${AMOUNT}H)?(?:${AMOUNT}M)?(?:${AMOUNT}S)?)?$`, "i");
const ISO_UNITS = ["year", "month", "week", "day", "hour", "minute", "second"];
const PART = new RegExp(String.raw`([+-]?)(\d+):([0-5]?\d)(?::([0-5]?\d(?:\.\d+)?))?[\s,]*|${AMOUNT}\s*([a-z]+)[\s,]*`, "gy");

/** The spellings of each unit, with the part of an interval that it adds to, and how much. */
const UNITS: [RegExp, keyof Interval, number][] = [
  [/^(?:millenni(?:um|a)|mils?)$/, "months", 12_000],
  [/^(?:century|centuries|c)$/, "months", 1200],
  [/^(?:decades?|decs?)$/, "months", 120],
  [/^(?:years?|yrs?|y)$/, "months", 12],
  [/^(?:months?|mons?)$/, "months", 1],
  [/^(?:weeks?|w)$/, "days", 7],
  [/^(?:days?|d)$/, "days", 1],
  [/^(?:hours?|hrs?|h)$/, "time_us", Number(HOUR_US)],
  [/^(?:minutes?|mins?|m)$/, "time_us", Number(MINUTE_US)],
  [/^(?:seconds?|secs?|s)$/, "time_us", Number(SECOND_US)],
  [/^(?:milliseconds?|msecs?|ms)$/, "time_us", 1000],
  [/^(?:microseconds?|usecs?|us)$/, "time_us", 1],
];

/** Returns the stored form of an interval in words or in ISO 8601, or null if the text is neither. */
export function storedInterval(text: string): string | null {
  const interval = read(text);
  if (!interval) return null;

  const { months, days, time_us } = interval;
  const field = (amount: number | bigint, unit: string): string => (Number(amount) === 0 ? "" : `${amount}${unit}`);
  const date = field(Math.trunc(months / 12), "Y") + field(months % 12, "M") + field(days, "D");

  const seconds_us = magnitude(time_us % MINUTE_US);
  const seconds = seconds_us === 0n ? "" : `${time_us < 0n ? "-" : ""}${seconds_us / SECOND_US}${fraction(seconds_us)}S`;
  const time = field(time_us / HOUR_US, "H") + field((time_us % HOUR_US) / MINUTE_US, "M") + seconds;

  return date || time ? `P${date}${time && `T${time}`}` : "PT0S";
}

/** Writes a stored interval as PostgreSQL does. Null if it is none. */
export function printInterval(stored: string): string | null {
  const interval = read(stored);
  if (!interval) return null;

  const { months, days, time_us } = interval;
  const words: string[] = [];
  // After a negative part, a positive one gets its sign, so that the minus is not read as that of both.
  let plus = "";
  for (const [amount, unit] of [[Math.trunc(months / 12), "year"], [months % 12, "mon"], [days, "day"]] as const) {
    if (amount === 0) continue;
    words.push(`${amount > 0 ? plus : ""}${amount} ${unit}${amount === 1 ? "" : "s"}`);
    plus = amount < 0 ? "+" : "";
  }

  if (time_us !== 0n || words.length === 0) {
    const length_us = magnitude(time_us);
    const clock = [length_us / HOUR_US, (length_us / MINUTE_US) % 60n, (length_us / SECOND_US) % 60n].map((part) => String(part).padStart(2, "0"));
    words.push(`${time_us < 0n ? "-" : plus}${clock.join(":")}${fraction(length_us)}`);
  }
  return words.join(" ");
}

const STORED = String.raw`^P(?:(-?\d+)Y)?(?:(-?\d+)M)?(?:(-?\d+)D)?(?:T(?:(-?\d+)H)?(?:(-?\d+)M)?(?:(-?[\d.]+)S)?)?$`;
const STORED_UNITS_S = [12 * MONTH_DAYS * 86_400, MONTH_DAYS * 86_400, 86_400, 3600, 60, 1];

/** The seconds of a stored interval, by which SQL compares it. ReQL would compare the text, in which 10 days are less than 2. */
export function intervalLength(stored: Query): Query {
  return reql`${stored}.match(${STORED})("groups").map(${STORED_UNITS_S}, (part, unit) => part("str").default("0").coerceTo("number").mul(unit)).sum()`;
}

const magnitude = (amount: bigint): bigint => (amount < 0n ? -amount : amount);
const fraction = (time_us: bigint): string => `.${String(time_us % SECOND_US).padStart(6, "0")}`.replace(/\.?0*$/, "");

function read(text: string): Interval | null {
  const isAgo = /\sago$/i.test(text);
  const amounts = amountsOf(isAgo ? text.slice(0, -"ago".length) : text);
  if (!amounts) return null;

  const interval = { months: 0, days: 0, time_us: 0n };
  for (const [amount, word] of amounts) {
    const unit = UNITS.find(([spelling]) => spelling.test(word));
    if (!unit || !Number.isFinite(amount)) return null;
    add(interval, isAgo ? -amount : amount, unit[1], unit[2]);
  }
  return interval;
}

/** Splits a text into numbers with their units. */
function amountsOf(text: string): [number, string][] | null {
  const iso = ISO.exec(text);
  if (iso) return ISO_UNITS.map((unit, at) => [Number(iso[at + 1] ?? 0), unit]);

  const words = text.toLowerCase().replace(/^@\s*/, "");
  const parts = [...words.matchAll(PART)];
  const isWhole = parts.length > 0 && parts.map(([part]) => part).join("") === words;
  if (!isWhole) return null;

  return parts.flatMap(([, sign, hours, minutes, seconds = "0", amount, unit]): [number, string][] => {
    if (unit) return [[Number(amount), unit]];
    return [[Number(`${sign}${hours}`), "hour"], [Number(`${sign}${minutes}`), "minute"], [Number(`${sign}${seconds}`), "second"]];
  });
}

/** A fraction passes to the next smaller part, except that years are rounded to whole months. */
function add(interval: Interval, amount: number, part: keyof Interval, factor: number): void {
  if (part === "time_us") {
    const whole = Math.trunc(amount);
    interval.time_us += BigInt(whole) * BigInt(factor) + BigInt(Math.round((amount - whole) * factor));
    return;
  }

  const isYears = part === "months" && factor > 1;
  const total = isYears ? Math.round(amount * factor) : amount * factor;
  interval[part] += Math.trunc(total);

  if (part === "months") add(interval, total % 1, "days", MONTH_DAYS);
  else add(interval, total % 1, "time_us", Number(DAY_US));
}
