/** Finds the times of an undeclared field that a type would alter. SQL reads them in UTC, so only ReQL sees their offsets. */
import { run } from "../api/client";
import { NO_TIME_LIMIT } from "../api/outcome";
import { reql, tableQuery } from "../api/reql";
import type { Document } from "../api/types";
import { printTime } from "../lib/values";
import type { TableName } from "../table/edits";

/** Number of times among which different examples are looked for. */
const SAMPLE_ROWS = 100;
const UTC = ["+00:00", "-00:00", "Z"];

/** Returns how many times would change, and the grid's texts for some of them. No type keeps an offset. */
export async function changedTimes(place: TableName, field: string, type: string): Promise<{ count: number; texts: string[] }> {
  const times = reql`${tableQuery(place.database, place.table)}.getField(${field}).filter(value => value.typeOf().eq("PTYPE<TIME>"))`;
  const losesClock = type === "date" ? reql`time.ne(time.date())` : reql`false`;
  const changed = type === "time" ? times : reql`${times}.filter(time => r.expr(${UTC}).contains(time.timezone()).not().or(${losesClock}))`;

  const query = reql`r.expr({count: ${changed}.count(), sample: ${changed}.limit(${SAMPLE_ROWS}).coerceTo("array")})`;
  const { count, sample } = await run<{ count: number; sample: Document[] }>(query, {}, NO_TIME_LIMIT);
  return { count, texts: [...new Set(sample.map(printTime))].sort() };
}
