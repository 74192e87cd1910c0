import { operationsIn, type Operation } from "../api/plan";
import { typeOf } from "../lib/values";
import { tokenize } from "./tokens";

/** Whether a query names a term that can delete or overwrite documents. */
export function mayOverwrite(text: string): boolean {
  return tokenize(text).some(({ kind, text: name }) => kind === "name" && /^(?:delete|replace|update|(?:table|db)_?drop)$/i.test(name));
}

/** Describes the whole tables and databases that a plan deletes. */
export function lossesOf(plan: Operation, database: string): string[] {
  return operationsIn(plan).flatMap((operation) => {
    const { term, arguments: [first] = [] } = operation;
    if (term === "DB_DROP") return `Drops the database ${nameOf(first)} with all its tables.`;
    if (term === "TABLE_DROP") return `Drops the table ${tableNameOf(operation, database)}.`;
    const table = deletes(operation) ? wholeTable(first) : undefined;
    return table ? `Deletes all documents of ${tableNameOf(table, database)}.` : [];
  });
}

/** Describes the tables in which a plan overwrites all documents. */
export function changesOf(plan: Operation, database: string): string[] {
  return operationsIn(plan).flatMap((operation) => {
    const overwrites = ["UPDATE", "REPLACE"].includes(operation.term ?? "") && !deletes(operation);
    const table = overwrites ? wholeTable(operation.arguments?.[0]) : undefined;
    return table ? `Changes all documents of ${tableNameOf(table, database)}.` : [];
  });
}

/** The databases and names of the tables in which a plan deletes all documents. */
export function emptiedTables(plan: Operation, database: string): string[][] {
  const tables = operationsIn(plan).filter(deletes).flatMap((operation) => wholeTable(operation.arguments?.[0]) ?? []);
  return tables.map((table) => tableNameOf(table, database).split("."));
}

function deletes({ term, arguments: [, second] = [] }: Operation): boolean {
  return term === "DELETE" || (term === "REPLACE" && (second?.body ?? second)?.constant === null);
}

const nameOf = (name: Operation | undefined): string => (typeof name?.constant === "string" ? name.constant : "(computed name)");

function tableNameOf({ arguments: [first, second] = [] }: Operation, database: string): string {
  return second ? `${nameOf(first?.arguments?.[0])}.${nameOf(second)}` : `${database}.${nameOf(first)}`;
}

/** Returns the table of a selection that leaves out no document. */
function wholeTable(selection: Operation | undefined): Operation | undefined {
  const [source, second, third] = selection?.arguments ?? [];
  switch (selection?.term) {
    case "TABLE":
      return selection;
    case "ORDER_BY":
      return wholeTable(source);
    case "BRANCH":
      return selection.arguments?.map(wholeTable).find(Boolean);
    case "BETWEEN":
      return second?.term === "MINVAL" && third?.term === "MAXVAL" ? wholeTable(source) : undefined;
    case "FILTER":
      return second && keepsAll(second) ? wholeTable(source) : undefined;
    default:
      return undefined;
  }
}

/** Every constant but false, null and an object with fields matches all documents: `filter("Oslo")`, too. */
function keepsAll(predicate: Operation): boolean {
  const { constant = null } = predicate.body ?? predicate;
  return constant !== null && constant !== false && (typeOf(constant) !== "object" || Object.keys(constant).length === 0);
}
