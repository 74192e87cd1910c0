/** Counts the stored values that a change of types would alter, before it is made. */
import { messageOf } from "../api/client";
import { NO_TIME_LIMIT } from "../api/outcome";
import { readSql, type SqlRow } from "../api/sql";
import { formatCount } from "../lib/format";
import { markHidden } from "../lib/hidden";
import type { TableName } from "../table/edits";
import type { Kept } from "./changes";
import { sqlErrorOf } from "./server";
import { quoteName, tableName } from "./sql";
import { changedTimes } from "./times";
import { fullType } from "./types";

const EXAMPLES_MAX = 3;
const EXAMPLE_LENGTH_MAX = 40;

/** Returns a sentence for each column of which values would change, or cannot be converted. */
export async function describeConversions(place: TableName, retyped: readonly Kept[]): Promise<string[]> {
  const sentences: string[] = [];
  for (const kept of retyped) {
    try {
      const rows = await changedValues(place, kept);
      if (rows.length > 0) sentences.push(describe(kept, rows));
    } catch (error) {
      if (!sqlErrorOf(error)) throw error;
      sentences.push(`The values of “${kept.column.name}” could not be tried as ${fullType(kept.column)}: ${messageOf(error)}`);
    }
  }
  return sentences;
}

/**
 * Returns examples of an old and a new text, each with the number of all changed values. A value is unchanged if its text
 * stays, or if converting it back restores it, as for a date that becomes a timestamp.
 */
async function changedValues(place: TableName, { old, column }: Kept): Promise<SqlRow[]> {
  const name = quoteName(old.name);
  const select = async (text: string) => (await readSql(text, place.database, [], NO_TIME_LIMIT)).results[0];
  const oldType = (await select(`SELECT ${name} FROM ${tableName(place)} LIMIT 0`))?.schema[0]?.data_type ?? "text";

  // A text that is too long is refused, whereas a cast to its length would cut it.
  const newType = fullType(column).replace(/^varchar\(\d+\)/, "text").replace(/^char(?:\(\d+\))?/, "bpchar");
  const converted = `${name}::${newType}`;
  // SQL reads a field of mixed values as JSON. As text, only the times among them can change.
  const hasTimes = /^timestamp(?:tz| with time zone)$/.test(oldType) || (oldType === "jsonb" && newType === "text");
  if (old.type === "" && hasTimes) {
    // This fails for a type that cannot take times.
    await select(`SELECT ${converted} FROM ${tableName(place)} LIMIT 1`);
    return timeExamples(place, old.name, newType);
  }

  const [before, after] = [`${name}::text`, `${converted}::text`];
  const examples = async (condition: string): Promise<SqlRow[]> => {
    const changed = `SELECT ${before} AS old, ${after} AS new FROM ${tableName(place)} WHERE ${condition}`;
    return (await select(`SELECT old, new, sum(count(*)) OVER () FROM (${changed}) AS changed GROUP BY old, new ORDER BY count(*) DESC, old LIMIT ${EXAMPLES_MAX}`))?.rows ?? [];
  };

  const differs = `${before} IS DISTINCT FROM ${after}`;
  try {
    return await examples(`${differs} AND ${converted}::${oldType} IS DISTINCT FROM ${name}`);
  } catch (error) {
    // Not every type can be converted back.
    if (!sqlErrorOf(error)) throw error;
    return examples(differs);
  }
}

async function timeExamples(place: TableName, field: string, type: string): Promise<SqlRow[]> {
  const { count, texts } = await changedTimes(place, field, type);
  const example = async (text: string): Promise<SqlRow> => {
    const { results } = await readSql(`SELECT $1::text::timestamptz::${type}::text`, place.database, [text]);
    return [text, results[0]?.rows[0]?.[0] ?? null, String(count)];
  };
  return Promise.all(texts.slice(0, EXAMPLES_MAX).map(example));
}

function describe({ column }: Kept, rows: SqlRow[]): string {
  const count = Number(rows[0]?.[2]);
  const examples = rows.map(([before, after]) => `${shown(before)} becomes ${shown(after)}`);
  const subject = count === 1 ? `1 value of “${column.name}” changes` : `${formatCount(count)} values of “${column.name}” change`;
  return `${subject} as ${fullType(column)}: ${examples.join(", ")}.`;
}

function shown(text: string | null | undefined): string {
  if (typeof text !== "string") return "null";
  const head = markHidden(text.slice(0, EXAMPLE_LENGTH_MAX)).map((piece) => piece.text).join("");
  return `“${head}${text.length > EXAMPLE_LENGTH_MAX ? "…" : ""}”`;
}
