/** Chooses the chart with which a result opens. */
import type { Document } from "../api/types";
import { fieldOf } from "../lib/values";
import { BARS_MAX, fieldsOf, isKey, type Chart, type Field } from "./chart";

/** Minimum average number of rows for each name. With fewer, names are not useful as categories. */
const ROWS_PER_CATEGORY = 1.5;
/** The names that ReQL and SQL give to aggregates. */
const AGGREGATE_NAME = /^(?:reduction|sum|avg|count|min|max)$/;

/** Returns the most suitable chart for some rows, or null if there is none. */
export function suggest(table: readonly Document[], fields = fieldsOf(table)): Chart | null {
  const ofType = (wanted: Field["type"]): Field[] => fields.filter(({ type }) => type === wanted);
  const [texts, numbers, [time]] = [ofType("text"), ofType("number"), ofType("time")];
  const measures = numbers.some(({ name }) => !isKey(name)) ? numbers.filter(({ name }) => !isKey(name)) : numbers;
  const measure = measures.find(({ name }) => AGGREGATE_NAME.test(name)) ?? measures[0];
  const otherNumbers = numbers.filter((field) => field !== measure);

  if (time && measure) {
    if (table.length === 1) return { kind: "bars", x: time.name, y: measure.name };
    const series = seriesField(table, time, [...texts, ...otherNumbers]);
    return { kind: "line", x: time.name, y: measure.name, ...(series && { series: series.name }) };
  }

  const grouped = measure && chartOfGroups(table, measure, texts, otherNumbers);
  if (grouped) return grouped;
  if (table.length < 2) return null;

  const category = texts.find((field) => repeats(field, table));
  if (category) return { kind: "bars", x: category.name, y: null };
  if (time) return { kind: "histogram", x: time.name, y: null };

  const [first, second] = measures;
  if (first && second) return { kind: "points", x: first.name, y: second.name };
  return first ? { kind: "histogram", x: first.name, y: null } : null;
}

/** Returns a chart if each row is a group: one or two fields name it, and `measure` is its value. */
function chartOfGroups(table: readonly Document[], measure: Field, texts: readonly Field[], numbers: readonly Field[]): Chart | null {
  const isAggregate = AGGREGATE_NAME.test(measure.name);
  const keys = numbers.filter(({ name }) => name !== "id" && (isKey(name) || (isAggregate && !AGGREGATE_NAME.test(name))));
  const names = [...texts.filter(({ name }) => name !== "id"), ...keys];
  const label = names.find(({ name }) => name === "group") ?? names[0] ?? texts[0];
  if (!label) return null;

  const kind = label.type === "number" && table.length > BARS_MAX ? "line" : "bars";
  const chart: Chart = { kind, x: label.name, y: measure.name };
  if (countOf(table, [label]) === table.length) return chart;

  const second = names.find((field) => field !== label && (isAggregate || repeats(field, table)) && countOf(table, [label, field]) === table.length);
  if (second) return { ...chart, series: second.name };
  return isAggregate ? chart : null;
}

/** Returns the field that tells apart the rows of the same time, such as the symbol of a share. */
function seriesField(table: readonly Document[], time: Field, candidates: readonly Field[]): Field | undefined {
  const isNearlyUnique = (count: number): boolean => count >= table.length * 0.9;
  if (isNearlyUnique(time.distinct)) return undefined;

  const repeating = candidates.filter((field) => field.distinct > 1 && repeats(field, table));
  return repeating.sort((left, right) => left.distinct - right.distinct).find((field) => isNearlyUnique(countOf(table, [time, field])));
}

const repeats = ({ distinct }: Field, table: readonly Document[]): boolean => distinct * ROWS_PER_CATEGORY <= table.length;

/** Counts the different combinations of values in some fields. */
function countOf(table: readonly Document[], fields: readonly Field[]): number {
  return new Set(table.map((row) => JSON.stringify(fields.map(({ name }) => fieldOf(row, name))))).size;
}
