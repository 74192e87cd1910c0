import type { Document, Json } from "../api/types";
import { columnsOf, fieldOf, isDocument, momentOf, printShort, typeOf } from "../lib/values";

export type ChartKind = "bars" | "line" | "points" | "histogram";

/** The type of a chart and the fields that it shows. */
export interface Chart {
  kind: ChartKind;
  /** The field on the horizontal axis: names, times or numbers. */
  x: string;
  /** The field on the vertical axis; null to count rows. */
  y: string | null;
  /** The field whose values get a line or a colour each. */
  series?: string | null;
}

/** A field and the type of nearly all of its values. */
export interface Field {
  name: string;
  type: "number" | "time" | "text";
  /** Number of different values. */
  distinct: number;
}

/** Maximum number of bars. Smaller ones are omitted. */
export const BARS_MAX = 40;
/** Maximum number of lines. Those with the fewest points are omitted. */
export const SERIES_MAX = 12;
const BINS = 20;
/** Minimum average number of rows for each name. With fewer, names are not useful as categories. */
const ROWS_PER_CATEGORY = 1.5;

/** Converts rows to objects. Single values get a field `value`. The fields of a single object become rows. */
export function tableOf(rows: readonly Json[]): Document[] {
  const only = rows.length === 1 ? rows[0] : undefined;
  if (isDocument(only) && typeOf(only) === "object") {
    const numbers = Object.entries(only).filter(([, value]) => typeof value === "number");
    if (numbers.length > 1) return numbers.map(([name, value]) => ({ field: name, value }));
  }
  return rows.map((row) => (typeOf(row) === "object" ? (row as Document) : { value: row }));
}

/** Returns the fields that a chart can show. */
export function fieldsOf(table: readonly Document[]): Field[] {
  return columnsOf(table).flatMap((name) => {
    const values = table.map((row) => fieldOf(row, name)).filter((value) => value !== undefined && value !== null) as Json[];
    const type = commonType(values);
    return type ? [{ name, type, distinct: new Set(values.map((value) => printShort(value))).size }] : [];
  });
}

function commonType(values: readonly Json[]): Field["type"] | null {
  if (values.length === 0) return null;
  const of = (type: Field["type"]): boolean => {
    const matching = values.filter((value) => {
      const found = typeOf(value);
      return type === "text" ? found === "string" || found === "bool" || (found === "array" && printShort(value).length < 60) : found === type;
    });
    return matching.length >= values.length * 0.9;
  };
  return (["number", "time", "text"] as const).find(of) ?? null;
}

/** Returns the most suitable chart for some rows, or null if there is none. */
export function suggest(table: readonly Document[], fields = fieldsOf(table)): Chart | null {
  if (table.length < 2) return null;
  const times = fields.filter(({ type }) => type === "time");
  const texts = fields.filter(({ type }) => type === "text");
  // A first field with a different number in each row is probably a key, so prefer other fields.
  const numbers = fields.filter(({ type }) => type === "number");
  const measures = numbers.filter(({ name }) => name !== "id" || numbers.length === 1);
  const measure = measures.find(({ name }) => name === "reduction") ?? measures[0];
  const [time] = times;
  if (time && measure) {
    const series = seriesField(table, time, [...texts, ...numbers.filter((field) => field !== measure)]);
    return { kind: "line", x: time.name, y: measure.name, ...(series && { series: series.name }) };
  }
  const label = texts.find(({ name }) => name === "group") ?? texts.find(({ name }) => name !== "id") ?? texts[0];
  // One row may lack a name, such as the group of null.
  const unnamed = Number(table.some((row) => label && fieldOf(row, label.name) === null));
  if (label && measure && label.distinct + unnamed === table.length) return { kind: "bars", x: label.name, y: measure.name };
  const category = texts.find(({ distinct }) => distinct * ROWS_PER_CATEGORY <= table.length);
  if (category) return { kind: "bars", x: category.name, y: null };
  if (time) return { kind: "histogram", x: time.name, y: null };
  const groups = numbers.find(({ name }) => name === "group");
  if (groups && measure && measure !== groups) return { kind: "bars", x: groups.name, y: measure.name };
  const [first, second] = measures;
  if (first && second) return { kind: "points", x: first.name, y: second.name };
  return first ? { kind: "histogram", x: first.name, y: null } : null;
}

/** Returns the field that tells apart the rows of the same time, such as the symbol of a share. */
function seriesField(table: readonly Document[], time: Field, candidates: readonly Field[]): Field | undefined {
  const isNearlyUnique = (count: number): boolean => count >= table.length * 0.9;
  if (isNearlyUnique(time.distinct)) return undefined;
  const pairs = ({ name }: Field): number => new Set(table.map((row) => JSON.stringify([fieldOf(row, time.name), fieldOf(row, name)]))).size;
  const repeating = candidates.filter(({ distinct }) => distinct > 1 && distinct * ROWS_PER_CATEGORY <= table.length);
  return repeating.sort((left, right) => left.distinct - right.distinct).find((field) => isNearlyUnique(pairs(field)));
}

/** A bar: a name or a range, and its value. */
export interface Bar {
  /** Differs for different bars, even if their labels are the same. */
  key: string;
  label: string;
  value: number;
}

/** The bars of a chart. */
export interface BarChart {
  bars: Bar[];
  /** Number of smaller bars that are omitted. */
  left_out: number;
  /** Number of rows with a name and a value, including those of omitted bars. */
  rows: number;
}

/** Returns the largest bars. If there are only a few, returns all in the order of the rows. */
export function barsOf(table: readonly Document[], { x, y }: Chart): BarChart {
  // Different values can have the same label, such as 1 and "1", or texts that are cut off.
  const sums = new Map<string, Bar>();
  let rows = 0;
  for (const row of table) {
    const name = fieldOf(row, x);
    const value = y === null ? 1 : fieldOf(row, y);
    if (name === undefined || typeof value !== "number") continue;
    const key = JSON.stringify(name);
    const bar = sums.get(key) ?? { key, label: printShort(name), value: 0 };
    bar.value += value;
    sums.set(key, bar);
    rows += 1;
  }
  const all = [...sums.values()];
  const bars = y === null || all.length > BARS_MAX ? all.sort((left, right) => right.value - left.value) : all;
  return { bars: bars.slice(0, BARS_MAX), left_out: Math.max(bars.length - BARS_MAX, 0), rows };
}

/** Returns points in the order of their number or time. */
export function pointsOf(table: readonly Document[], { x, y }: Chart): [number, number][] {
  return table
    .map((row): [number, number] => [numberOf(fieldOf(row, x)), y === null ? NaN : numberOf(fieldOf(row, y))])
    .filter(([at, value]) => Number.isFinite(at) && Number.isFinite(value))
    .sort(([left], [right]) => left - right);
}

/** The points that belong together. */
export interface Series {
  label: string;
  points: [number, number][];
}

/** Returns the points for each value of the field `series`, those with the most points first. */
export function seriesOf(table: readonly Document[], chart: Chart): Series[] {
  const { series } = chart;
  if (typeof series !== "string") return [{ label: "", points: pointsOf(table, chart) }];
  const groups = new Map<string, { label: string; rows: Document[] }>();
  for (const row of table) {
    const name = fieldOf(row, series) ?? null;
    const key = JSON.stringify(name);
    const group = groups.get(key) ?? { label: printShort(name, 40), rows: [] };
    group.rows.push(row);
    groups.set(key, group);
  }
  const all = [...groups.values()].map(({ label, rows }) => ({ label, points: pointsOf(rows, chart) }));
  return all.filter(({ points }) => points.length > 0).sort((left, right) => right.points.length - left.points.length);
}

/** Counts the values in ranges of equal width. */
export function binsOf(table: readonly Document[], { x }: Chart): { from: number; to: number; count: number }[] {
  const values = table.map((row) => numberOf(fieldOf(row, x))).filter(Number.isFinite);
  const low = values.reduce((least, value) => Math.min(least, value), Infinity);
  const high = values.reduce((most, value) => Math.max(most, value), -Infinity);
  if (values.length === 0) return [];
  const width = (high - low) / BINS || 1;
  const bins = Array.from({ length: high > low ? BINS : 1 }, (_, at) => ({ from: low + at * width, to: low + (at + 1) * width, count: 0 }));
  for (const value of values) {
    const bin = bins[Math.min(Math.floor((value - low) / width), bins.length - 1)];
    if (bin) bin.count += 1;
  }
  return bins;
}

/** Converts a value to a number. Times become milliseconds. */
function numberOf(value: Json | undefined): number {
  return typeof value === "number" ? value : (momentOf(value)?.getTime() ?? NaN);
}

/** Returns about `count` round numbers that cover a range. */
export function ticks(low: number, high: number, count = 5): number[] {
  const span = high - low || Math.abs(high) || 1;
  const power = 10 ** Math.floor(Math.log10(span / count));
  const step = ([1, 2, 5, 10].find((factor) => span / (factor * power) <= count) ?? 10) * power;
  const first = Math.ceil(low / step - 1e-9);
  const last = Math.floor(high / step + 1e-9);
  return Array.from({ length: Math.max(last - first + 1, 0) }, (_, at) => Number(((first + at) * step).toPrecision(12)));
}
