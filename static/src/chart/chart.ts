import type { Document, Json } from "../api/types";
import { columnsOf, fieldOf, isDocument, momentOf, printShort, typeOf } from "../lib/values";
import { calendarOf, printMoment } from "./calendar";

export type ChartKind = "bars" | "line" | "points" | "histogram";

/** The type of a chart and the fields that it shows. */
export interface Chart {
  kind: ChartKind;
  /** The field on the horizontal axis: names, times or numbers. */
  x: string;
  /** The field on the vertical axis; null to count rows. */
  y: string | null;
  /** The field whose values get a line, a colour or a bar each. */
  series?: string | null;
  /** How rows with the same name become one bar. Without it, each has its own: a sum of averages would be wrong. */
  combination?: Combination | null;
}

export const COMBINATIONS = {
  sum: (values: number[]): number => values.reduce((sum, value) => sum + value, 0),
  average: (values: number[]): number => COMBINATIONS.sum(values) / values.length,
  minimum: (values: number[]): number => values.reduce((least, value) => Math.min(least, value)),
  maximum: (values: number[]): number => values.reduce((most, value) => Math.max(most, value)),
};

export type Combination = keyof typeof COMBINATIONS;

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
/** Names of fields whose numbers tell rows apart, and measure nothing. */
const KEY_NAME = /^(?:group|id|year|quarter|month|week|day|hour|extract|date_part)$|_(?:id|year)$|[a-z]Id$/;

export const isKey = (name: string): boolean => KEY_NAME.test(name);

/** Converts rows to objects. Single values get a field `value`. The measures of a single object become rows. */
export function tableOf(rows: readonly Json[]): Document[] {
  const only = rows.length === 1 ? rows[0] : undefined;
  if (isDocument(only) && typeOf(only) === "object") {
    const numbers = Object.entries(only).filter(([, value]) => typeof value === "number");
    if (numbers.length > 1 && !numbers.some(([name]) => isKey(name))) return numbers.map(([name, value]) => ({ field: name, value }));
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
  /** Whether several rows have the same name. */
  hasNamesakes: boolean;
}

/** Returns the largest bars. If there are only a few, returns all in the order of the rows. */
export function barsOf(table: readonly Document[], { x, y, series, combination }: Chart): BarChart {
  const naming = (typeof series === "string" ? [x, series] : [x]).map((field) => ({ field, print: printerOf(table, field) }));
  // Different values can have the same label, such as 1 and "1", or texts that are cut off.
  const groups = new Map<string, { label: string; values: number[] }>();
  let rows = 0;
  for (const row of table) {
    const value = y === null ? 1 : fieldOf(row, y);
    if (fieldOf(row, x) === undefined || typeof value !== "number") continue;

    const key = JSON.stringify(naming.map(({ field }) => fieldOf(row, field) ?? null));
    const group = groups.get(key) ?? { label: naming.map(({ field, print }) => print(fieldOf(row, field) ?? null)).join(" · "), values: [] };
    group.values.push(value);
    groups.set(key, group);
    rows += 1;
  }

  const combine = y === null ? COMBINATIONS.sum : combination && COMBINATIONS[combination];
  const all = [...groups].flatMap(([key, { label, values }]) => (combine ? [combine(values)] : values).map((value, at) => ({ key: `${key}${at}`, label, value })));
  const bars = y === null || all.length > BARS_MAX ? all.sort((left, right) => right.value - left.value) : all;
  return { bars: bars.slice(0, BARS_MAX), left_out: Math.max(bars.length - BARS_MAX, 0), rows, hasNamesakes: groups.size < rows };
}

/** Returns a function that writes the values of a field as labels. */
function printerOf(table: readonly Document[], field: string): (value: Json) => string {
  const calendar = calendarOf(table.map((row) => fieldOf(row, field)));
  return (value) => {
    const moment = momentOf(value);
    return moment && calendar.hasOnlyDates ? printMoment(moment.getTime(), calendar) : printShort(value);
  };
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

/** Returns the positions of all points in ascending order, and the values of each series at them. */
export function aligned(series: readonly Series[]): [number[], ...(number | null)[][]] {
  const points = series.flatMap(({ points: own }, column) => own.map(([at, value]) => ({ at, value, column })));
  points.sort((left, right) => left.at - right.at);

  const positions: number[] = [];
  const columns = series.map((): (number | null)[] => []);
  for (const { at, value, column } of points) {
    const values = columns[column] ?? [];
    // A series may have several values at one position.
    if (positions.at(-1) !== at || values.at(-1) !== null) {
      positions.push(at);
      for (const other of columns) other.push(null);
    }
    values[values.length - 1] = value;
  }
  return [positions, ...columns];
}

/** A range of a histogram, and the number of values in it. */
export interface Bin {
  from: number;
  to: number;
  count: number;
}

/** Counts the values in ranges of equal width. */
export function binsOf(table: readonly Document[], { x }: Chart): Bin[] {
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
