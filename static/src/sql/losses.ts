import { sqlStatementsOf, type Word } from "./statements";

const DROPS = /^(?:truncate|drop (?:(?:user |shared |stream )?table|schema|database|namespace|owned)) /;
const ALWAYS = /^(?:true|(\d+) = \1)(?: returning .*)?$/;
/** The words before an `UPDATE` that is part of another statement, as in `FOR UPDATE` or `ON CONFLICT DO UPDATE`. */
const BEFORE_CLAUSE = new Set(["for", "key", "do", "then", "on", "before", "after", "or", "of", "grant", "revoke", ","]);
/** What `ALTER TABLE` can drop without touching values. */
const DROPPED_RULES = new Set(["constraint", "primary", "foreign", "unique", "check"]);
const SHOWN_LENGTH = 120;

/** A table that loses a column, or all its rows if `column` is null. */
export interface SqlTarget {
  schema: string | undefined;
  table: string;
  column: string | null;
}

/** Returns the statements that empty or drop whole tables, as they are written. */
export const sqlLossesOf = (sql: string): string[] => textsOf(sql, deletesTable);

/** Returns the other statements that overwrite, convert or remove values in all rows. */
export const sqlChangesOf = (sql: string): string[] => textsOf(sql, (words) => !deletesTable(words) && changesTable(words));

export function sqlTargetsOf(sql: string): SqlTarget[] {
  return executed(sql).flatMap((words) => {
    const emptied = words.flatMap((_, at): SqlTarget[] => (deletesAll(words, at) ? [{ ...tableAt(words, at + 2, sql), column: null }] : []));
    const alteration = alterationOf(words, sql);
    if (!alteration) return emptied;

    const { schema, table, actions } = alteration;
    return actions.flatMap((action) => droppedColumn(action) ?? []).map((word) => ({ schema, table, column: nameOf(word, sql) }));
  });
}

function textsOf(sql: string, isWanted: (words: Word[]) => boolean): string[] {
  return executed(sql).filter(isWanted).map((words) => {
    const text = sql.slice(words[0]?.start, words.at(-1)?.end);
    return text.length > SHOWN_LENGTH ? `${text.slice(0, SHOWN_LENGTH)}…` : text;
  });
}

/** Leaves out the statements that are only explained. */
function executed(sql: string): Word[][] {
  return sqlStatementsOf(sql).filter((words) => words[0]?.text !== "explain" || words.some(({ text }) => /^analy[sz]e$/.test(text)));
}

const joined = (words: Word[]): string => words.map(({ text }) => text).join(" ");

/** Whether a statement can begin at a position. */
const isStart = (words: Word[], at: number): boolean => at === 0 || joined(words.slice(0, 2)) === "execute as";

function deletesTable(words: Word[]): boolean {
  return words.some((_, at) => (isStart(words, at) && DROPS.test(joined(words.slice(at, at + 4)))) || deletesAll(words, at));
}

const deletesAll = (words: Word[], at: number): boolean => words[at]?.text === "delete" && words[at + 1]?.text === "from" && matchesAll(clausesFrom(words, at));

function changesTable(words: Word[]): boolean {
  // The columns of a type go with it.
  if (/^drop (?:type|domain) .* cascade$/.test(joined(words))) return true;

  const actions = alterationOf(words, "")?.actions ?? [];
  if (actions.some((action) => droppedColumn(action) !== undefined || /^alter (?:column |(?!column ))(?:"[^"]*"|\S+) (?:set data )?type /.test(joined(action)))) return true;

  return words.some(({ text, depth }, at) => {
    if (text !== "update" || BEFORE_CLAUSE.has(words[at - 1]?.text ?? "")) return false;
    const clauses = clausesFrom(words, at);
    return clauses.some((word) => word.text === "set" && word.depth === depth) && matchesAll(clauses);
  });
}

/** The words up to the end of the statement, or of the parentheses around it. */
function clausesFrom(words: Word[], at: number): Word[] {
  const depth = words[at]?.depth ?? 0;
  const end = words.findIndex((word, index) => index > at && word.depth < depth);
  return words.slice(at, end < 0 ? undefined : end);
}

function matchesAll(clauses: Word[]): boolean {
  const where = clauses.findIndex((word) => word.text === "where" && word.depth === clauses[0]?.depth);
  return where < 0 || ALWAYS.test(joined(clauses.slice(where + 1).filter((word) => !"()".includes(word.text))));
}

/** Returns the table of an `ALTER TABLE`, and the words of each of its actions. */
function alterationOf(words: Word[], sql: string): (Omit<SqlTarget, "column"> & { actions: Word[][] }) | null {
  const start = words.findIndex(({ text }, at) => text === "alter" && words[at + 1]?.text === "table" && isStart(words, at));
  if (start < 0) return null;

  const clauses = clausesFrom(words, start);
  const { schema, table, end } = tableAt(clauses, 2, sql);
  const actions: Word[][] = [[]];
  for (const word of clauses.slice(end)) {
    if (word.text === "," && word.depth === clauses[0]?.depth) actions.push([]);
    else actions.at(-1)?.push(word);
  }
  return { schema, table, actions };
}

function droppedColumn([verb, ...rest]: Word[]): Word | undefined {
  if (verb?.text !== "drop" || DROPPED_RULES.has(rest[0]?.text ?? "")) return undefined;
  const named = rest[0]?.text === "column" ? rest.slice(1) : rest;
  return joined(named.slice(0, 2)) === "if exists" ? named[2] : named[0];
}

/** Reads `[IF EXISTS] [ONLY] [schema.]table [*]`. */
function tableAt(words: Word[], start: number, sql: string): Omit<SqlTarget, "column"> & { end: number } {
  let at = start;
  if (joined(words.slice(at, at + 2)) === "if exists") at += 2;
  if (words[at]?.text === "only") at += 1;

  const names = [nameOf(words[at], sql)];
  for (; words[at + 1]?.text === "."; at += 2) names.push(nameOf(words[at + 2], sql));
  return { schema: names.at(-2), table: names.at(-1) ?? "", end: at + (words[at + 1]?.text === "*" ? 2 : 1) };
}

/** A quoted name keeps its case. */
function nameOf(word: Word | undefined, sql: string): string {
  return word?.text.startsWith('"') ? sql.slice(word.start + 1, word.end - 1) : (word?.text ?? "");
}
