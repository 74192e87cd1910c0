const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const count = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });

export function formatCount(value: number): string {
  return count.format(value);
}

/** Smaller numbers are written with an exponent. */
const PLAIN_MIN = 1e-6;
const tiny = new Intl.NumberFormat("en-US", { notation: "scientific", maximumSignificantDigits: 4 });
const isTiny = (value: number): boolean => value !== 0 && Math.abs(value) < PLAIN_MIN;

const number = new Intl.NumberFormat("en-US", { maximumFractionDigits: 4, maximumSignificantDigits: 4, roundingPriority: "morePrecision" });

/** Formats a number with at most four decimals, or with four significant digits if it is small. */
export function formatNumber(value: number): string {
  return (isTiny(value) ? tiny : number).format(value);
}

/** Years are below this, and keep their form. */
const COMPACT_MIN = 10_000;
const plain = new Intl.NumberFormat("en-US", { useGrouping: false, maximumSignificantDigits: 12, signDisplay: "negative" });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 12 });

/** Formats a round number for an axis, without rounding it further: `12.5K`. */
export function formatMark(value: number): string {
  if (isTiny(value)) return tiny.format(value);
  return (Math.abs(value) < COMPACT_MIN ? plain : compact).format(value);
}

/** Formats a number with at most three digits: `12.3k`. */
export function formatShort(value: number): string {
  if (value < 1000) return value < 10 && !Number.isInteger(value) ? value.toFixed(1) : Math.round(value).toString();
  for (const [unit, size] of [["G", 1e9], ["M", 1e6], ["k", 1e3]] as const) {
    if (value >= size * 0.9995) return `${(value / size).toPrecision(3)}${unit}`;
  }
  return Math.round(value).toString();
}

/** Formats a fraction as a percentage that is 0 or 100 only if it is exact. */
export function formatShare(share: number): string {
  return share > 0 && share < 0.01 ? "< 1 %" : `${share > 0.99 && share < 1 ? 99 : Math.round(share * 100)} %`;
}

export function formatBytes(bytes: number): string {
  const power = bytes < 1 ? 0 : Math.min(Math.floor(Math.log2(bytes) / 10), UNITS.length - 1);
  const scaled = bytes / 1024 ** power;
  return `${power === 0 || scaled >= 100 ? Math.round(scaled) : scaled.toFixed(1)} ${UNITS[power]}`;
}

export function formatMilliseconds(time_ms: number): string {
  if (time_ms < 10) return `${time_ms.toFixed(2)} ms`;
  if (time_ms < 1000) return `${Math.round(time_ms)} ms`;
  return formatSeconds(time_ms / 1000);
}

export function formatSeconds(seconds: number): string {
  if (seconds < 60) return `${seconds < 10 ? seconds.toFixed(1) : Math.round(seconds)} s`;
  const parts: [number, string][] = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor((seconds % 86_400) / 3600), "h"],
    [Math.floor((seconds % 3600) / 60), "min"],
  ];
  return parts
    .filter(([value]) => value > 0)
    .slice(0, 2)
    .map(([value, unit]) => `${value} ${unit}`)
    .join(" ");
}

/** Formats a time, with the date if it is not today. */
export function formatMoment(moment: Date, now = new Date()): string {
  return moment.toDateString() === now.toDateString() ? moment.toLocaleTimeString("en-GB") : formatDate(moment);
}

/** Formats a date and time. */
export function formatDate(moment: Date): string {
  return `${moment.toLocaleDateString("en-CA")} ${moment.toLocaleTimeString("en-GB")}`;
}

/** Like `formatDate`, with the browser's offset at that time: `2026-01-31 12:00:00 UTC+01:00`. */
export function formatZonedDate(moment: Date): string {
  const offset_min = -moment.getTimezoneOffset();
  const clock = new Date(Math.abs(offset_min) * 60_000).toISOString().slice(11, 16);
  return `${formatDate(moment)} UTC${offset_min === 0 ? "" : `${offset_min < 0 ? "-" : "+"}${clock}`}`;
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${formatCount(value)} ${value === 1 ? one : many}`;
}
