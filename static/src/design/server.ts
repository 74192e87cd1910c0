/** What the forms ask of the server. */
import { run, write } from "../api/client";
import { isUnknown, NO_TIME_LIMIT } from "../api/outcome";
import { reql, tableQuery } from "../api/reql";
import { PhotonError } from "../api/sdk";
import { readSql, runSql, type SqlError } from "../api/sql";
import type { Document } from "../api/types";
import { session } from "../lib/session.svelte";
import { columnsOf } from "../lib/values";
import { errorBodyOf, selectAll } from "../sql/text";
import type { TableName } from "../table/edits";
import type { Language } from "./changes";

/** Number of documents in which fields without a declaration are looked for. */
const SAMPLE_ROWS = 200;
/** Documents that are used as dictionaries can have any number of fields. */
const FIELDS_MAX = 100;
/** The SQLSTATE with which a build without SQL refuses every statement. */
const UNSUPPORTED = "0A000";
/** The SQLSTATE whose hint is to add `CASCADE`, which the forms cannot do. */
const HAS_DEPENDENTS = "2BP01";

let known: Language | null = null;

export const sqlErrorOf = (error: unknown): SqlError | null => (error instanceof PhotonError && "sqlstate" in error.body ? (error.body as unknown as SqlError) : null);

/** Returns the language in which this server can do the most. */
export async function fetchLanguage(database: string): Promise<Language> {
  try {
    if (!known) await readSql("SELECT 1", database);
    known ??= "SQL";
  } catch (error) {
    if (sqlErrorOf(error)?.sqlstate !== UNSUPPORTED) throw error;
    known = "ReQL";
  }
  return known;
}

/** Returns the fields that a language can declare, rename or drop. */
export async function fetchFields(place: TableName, language: Language): Promise<string[]> {
  if (!session.may("read", place)) return [];
  if (language === "ReQL") return columnsOf(await run<Document[]>(reql`${tableQuery(place.database, place.table)}.limit(${SAMPLE_ROWS})`)).slice(0, FIELDS_MAX);
  const { results } = await readSql(`${selectAll(place.database, place.table)} LIMIT 0`, place.database);
  return results[0]?.schema.map(({ name }) => name).slice(0, FIELDS_MAX) ?? [];
}

/** Notes the order of the columns, for a table whose documents and declarations do not keep it. */
export async function noteOrder(place: TableName, columns: string[]): Promise<void> {
  await write(reql`${tableQuery(place.database, place.table)}.config().update({data: {column_order: ${columns}}})`);
}

/** Runs statements as one transaction. An error has the server's detail and hint. */
export async function runDefinition(text: string, database: string): Promise<void> {
  try {
    await runSql(text, database, [], NO_TIME_LIMIT);
  } catch (error) {
    const refusal = sqlErrorOf(error);
    if (!refusal || isUnknown(error)) throw error;
    const sentences = errorBodyOf(refusal.sqlstate === HAS_DEPENDENTS ? { ...refusal, hint: "Change or remove that first." } : refusal, text).message.split("\n");
    throw new Error(sentences.map((part) => `${part.charAt(0).toUpperCase()}${part.slice(1).replace(/\.$/, "")}.`).join(" "), { cause: error });
  }
}
