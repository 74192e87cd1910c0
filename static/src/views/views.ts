import { reql, tableQuery, type Query } from "../api/reql";
import type { Json } from "../api/types";
import { AGGREGATES, chainOf, isMark, stringOf } from "../explorer/chain";
import { tokenize } from "../explorer/tokens";
import type { TableInfo } from "../lib/catalog.svelte";
import { plural } from "../lib/format";
import { columnsOf, fieldOf, isDocument } from "../lib/values";
import type { TableName } from "../table/edits";

/** An element of the setting `views` of a table. */
export type ViewRule = { into: string; query: string };

/** A view with the table at which its query begins. */
export type View = ViewRule & { source: string };

/** Returns the views that read a table: its own, and then those of other tables that join it. */
export function viewsReading(tables: readonly Pick<TableInfo, "db" | "name" | "views">[], { database, table }: TableName): View[] {
  const all = tables.filter(({ db }) => db === database).flatMap(({ name, views = [] }) => views.map((rule) => ({ ...rule, source: name })));
  return [...all.filter(({ source }) => source === table), ...all.filter(({ source, query }) => source !== table && tablesOf(query).some(({ name }) => name === table))];
}

/** Returns the tables that a query names, and whether each is written without a database. */
function tablesOf(query: string): { name: string; isBare: boolean }[] {
  const tokens = tokenize(query);
  return tokens.flatMap(({ kind, text }, at) => {
    const name = tokens[at + 2];
    const isCall = kind === "name" && text === "table" && isMark(tokens[at - 1], ".") && isMark(tokens[at + 1], "(");
    return isCall && name?.kind === "string" ? [{ name: name.text, isBare: tokens[at - 2]?.text === "r" }] : [];
  });
}

/** Changes the list on the server, so that views that others have added in the meantime stay. */
export function additionQuery({ database, table }: TableName, rule: ViewRule): Query {
  return reql`${tableQuery(database, table)}.config().update(table => ({views: table("views").default([]).append(${rule})}))`;
}

export function removalQuery(database: string, { source, into }: View): Query {
  return reql`${tableQuery(database, source)}.config().update(table => ({views: table("views").default([]).filter(view => view("into").ne(${into}))}))`;
}

/** Proposes a view for some documents of a table: a sum or a count for each value of the text field that repeats most. */
export function exampleOf({ name, primary_key }: Pick<TableInfo, "name" | "primary_key">, sample: readonly Json[]): ViewRule {
  const documents = sample.filter(isDocument);
  const fields = columnsOf(documents)
    .filter((field) => field !== primary_key)
    .map((field) => ({ field, values: documents.map((document) => fieldOf(document, field)).filter((value) => value !== undefined) }));
  const ofType = (type: string): typeof fields => fields.filter(({ values }) => values.every((value) => typeof value === type));
  const [group] = ofType("string").sort((left, right) => new Set(left.values).size / left.values.length - new Set(right.values).size / right.values.length);
  const measure = ofType("number").find(({ field }) => !/(?:^|_)id$|[a-z]Id$/.test(field));
  const rows = group ? reql`r.table(${name}).group(${group.field})` : reql`r.table(${name})`;
  return {
    into: `${name}_${group ? `by_${group.field}` : "total"}`.replaceAll(/[^\w-]/g, "_"),
    query: (measure ? reql`${rows}.sum(${measure.field})` : reql`${rows}.count()`).text,
  };
}

/** The terms that a view may have before its aggregate. */
const ROW_TERMS = new Set(["filter", "map", "concatMap", "merge", "pluck", "without", "withFields", "hasFields", "getField", "bracket", "eqJoin", "zip"]);
/** The terms that a view may not have after it. */
const REFUSED_TERMS = new Set(["orderBy", "limit", "skip", "slice", "sample", "distinct", "reduce", "fold", "forEach", "update", "replace", "delete", "changes"]);

/**
 * Returns the source and the text for a view of a query that has run in `database`, or null if it does not have the form of
 * one. A changefeed stands for its query. The server checks the rest.
 */
export function candidateOf(text: string, database: string): { place: TableName; query: string } | null {
  const chain = chainOf(text);
  if (chain.at(-1)?.name === "changes") chain.pop();
  const named = chain[0]?.name === "db" ? stringOf(chain.shift()) : database;
  const table = chain[0]?.name === "table" ? stringOf(chain.shift()) : undefined;
  const last = chain.at(-1);
  if (named === undefined || table === undefined || !last) return null;
  // In a view, a table without a database is in that of the source.
  if (named !== database && tablesOf(text).some(({ isBare }) => isBare)) return null;
  const names = chain.map(({ name }) => name);
  const start = names.findIndex((name) => !ROW_TERMS.has(name));
  const rest = start < 0 ? [] : names.slice(start);
  const isReduced = rest.some((name) => AGGREGATES.has(name) || name === "do");
  const begins = AGGREGATES.has(rest[0] ?? "") || rest[0] === "group" || rest[0] === "coerceTo";
  if (rest.length > 0 && (!begins || !isReduced || rest.some((name) => REFUSED_TERMS.has(name)))) return null;
  return { place: { database: named, table }, query: text.slice(0, last.end).trim() };
}

/** The field `view` of `table_status`. */
export interface ViewStatus {
  ready: boolean;
  skipped: number | null;
  source: string;
}

/** The state of a view in words. */
export interface Condition {
  label: string;
  tone: "good" | "accent" | "warn" | "bad";
  detail: string | null;
}

/** `error` is the reason if the server cannot update the view. */
export function conditionOf({ ready, skipped }: ViewStatus, error: string | undefined): Condition {
  if (error !== undefined) return { label: "stopped", tone: "bad", detail: error };
  if (!ready) return { label: "building", tone: "accent", detail: "Its rows are not complete yet." };
  if (!skipped) return { label: "ready", tone: "good", detail: null };
  return { label: "incomplete", tone: "warn", detail: `The query fails for ${plural(skipped, "document or group", "documents or groups")}. Run it to see the error.` };
}
