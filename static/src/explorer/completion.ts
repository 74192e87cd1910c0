import type { Term } from "../api/types";
import { fieldOf } from "../lib/values";
import { contextAt, type Names } from "./context";
import { variablesOf } from "./statements";

/** Information about the server for completion. */
export interface Knowledge {
  terms: readonly Term[];
  /** The default database. */
  defaultDatabase: string;
  /** The table to which a partial query, such as a filter, applies. */
  thisTable?: string;
  /** Loads the fields of a table. */
  prepare?(database: string, table: string): Promise<void>;
  databases(): readonly string[];
  tables(database: string): readonly string[];
  /** Returns the known fields of a table. */
  fields(database: string, table: string): readonly string[];
  indexes(database: string, table: string): readonly string[];
}

export interface Proposal {
  label: string;
  kind: "term" | "database" | "table" | "field" | "index" | "option" | "value";
  /** The text to insert, if it is not the label. */
  insert?: string;
  detail?: string;
  doc?: string;
  /** The term that is proposed, or whose option is. The reference explains it under this name. */
  term?: string;
  /** Whether it is listed first among proposals of its kind. */
  first?: boolean;
}

export interface Completion {
  from: number;
  proposals: Proposal[];
}

/** Terms whose string arguments are names of fields. */
const FIELD_CALLS = new Set([
  "()", "getField", "pluck", "without", "hasFields", "withFields", "orderBy", "group", "sum", "avg", "min", "max",
  "asc", "desc", "distinct", "eqJoin", "indexCreate", "map", "concatMap", "filter", "contains",
]);
/** Terms whose string arguments are names of indexes. */
const INDEX_CALLS = new Set(["index", "indexDrop", "indexRename", "indexStatus", "indexWait"]);
/** Possible values of options. */
const VALUES: Record<string, string[]> = {
  conflict: ["error", "replace", "update"],
  durability: ["hard", "soft"],
  readMode: ["single", "majority", "outdated"],
  leftBound: ["open", "closed"],
  rightBound: ["open", "closed"],
  unit: ["m", "km", "mi", "nm", "ft"],
  coerceTo: ["array", "string", "number", "object", "binary"],
};

export function complete(text: string, position: number, knowledge: Knowledge): Completion | null {
  const context = contextAt(text, position);
  switch (context.place) {
    case "term":
      return { from: context.from, proposals: terms(knowledge, context.onR, context.after) };
    case "option": {
      const call = context.call ?? "filter";
      const offered = context.call === null ? [] : options(knowledge, call);
      const proposals = [...offered, ...fieldsOf(knowledge, context.names, call)];
      return proposals.length > 0 ? { from: context.from, proposals } : null;
    }
    case "argument": {
      const proposals = values(knowledge, context.call, context.names);
      if (proposals.length === 0) return null;
      if (context.quoted) return { from: context.from, proposals };
      // Insert the quotes as well.
      return { from: context.from, proposals: proposals.map((proposal) => ({ ...proposal, insert: JSON.stringify(proposal.label) })) };
    }
    case "start": {
      if (context.typed === "") return null;
      const variables = variablesOf(text.slice(0, context.from)).map((label): Proposal => ({ label, kind: "term", doc: "A variable." }));
      return { from: context.from, proposals: [{ label: "r", kind: "term", doc: "The start of every query." }, ...variables] };
    }
    case "none":
      return null;
  }
}

/** Methods of values that can also be called on `r`. */
const ALSO_ON_R = new Set(["map", "union", "do", "and", "or", "not", "add", "sub", "mul", "div", "typeOf"]);

/** Whether a term is called on `r` itself. */
export function isCalledOnR(term: Term): boolean {
  return receiverOf(term) === "r" || term.on === "database" || ALSO_ON_R.has(term.name);
}

/** Returns the method name of a term. Literals are written with `expr`. */
export function writtenName(term: Term): string {
  return /^\w+\.(\w+)/.exec(term.signature)?.[1] ?? term.name;
}

function receiverOf(term: Term): string | null {
  return term.on ?? /^(r)\./.exec(term.signature)?.[1] ?? null;
}

/** Converts the name of an option to JavaScript's style: `left_bound` becomes `leftBound`. */
export function optionName(name: string): string {
  return name.replace(/(?<=.)_(\w)/g, (_, letter: string) => letter.toUpperCase());
}

/** Frequent successors of some terms, which are proposed first. */
const PREFERRED: Record<string, string[]> = {
  db: ["database"],
  table: ["table", "selection", "sequence"],
  get: ["selection", "object"],
  getAll: ["selection", "sequence"],
  between: ["selection", "sequence"],
  filter: ["selection", "sequence"],
  orderBy: ["selection", "sequence"],
  map: ["sequence"],
  group: ["groups", "sequence"],
  "()": ["value", "string", "number", "array"],
  now: ["time"],
};

function terms(knowledge: Knowledge, onR: boolean, after: string | null): Proposal[] {
  const preferred = fieldOf(PREFERRED, after ?? "") ?? [];
  const fits = (term: Term): boolean => (onR ? isCalledOnR(term) : receiverOf(term) !== null && receiverOf(term) !== "r");
  return knowledge.terms.filter(fits).map((term) => ({
    label: writtenName(term),
    kind: "term",
    detail: term.signature,
    doc: term.doc,
    term: term.name,
    first: preferred.includes(term.on ?? ""),
  }));
}

function options(knowledge: Knowledge, call: string): Proposal[] {
  const term = knowledge.terms.find(({ name }) => name === call);
  const names = (term?.options ?? []).filter((name) => !name.startsWith("_")).map(optionName);
  return names.map((label) => ({ label, kind: "option", insert: `${label}: `, detail: `option of ${call}`, term: call }));
}

function values(knowledge: Knowledge, call: string, names: Names): Proposal[] {
  const as = (labels: readonly string[], kind: Proposal["kind"], detail?: string): Proposal[] =>
    labels.map((label) => ({ label, kind, ...(detail ? { detail } : {}) }));
  const database = names.database ?? knowledge.defaultDatabase;
  if (call === "db" || call === "dbDrop") return as(knowledge.databases(), "database");
  if (call === "table" || call === "tableDrop") return as(knowledge.tables(database), "table", database);
  const choices = fieldOf(VALUES, call);
  if (choices) return as(choices, "value");
  if (INDEX_CALLS.has(call) && names.table) return as(knowledge.indexes(database, names.table), "index", names.table);
  return FIELD_CALLS.has(call) ? fieldsOf(knowledge, names, "filter") : [];
}

/** Terms whose objects contain field names. */
const DOCUMENT_CALLS = new Set(["filter", "update", "insert", "replace", "merge", "pluck", "without", "hasFields"]);

function fieldsOf(knowledge: Knowledge, names: Names, call: string): Proposal[] {
  const table = names.table ?? knowledge.thisTable;
  if (!table || !DOCUMENT_CALLS.has(call)) return [];
  const fields = knowledge.fields(names.database ?? knowledge.defaultDatabase, table);
  return fields.map((label) => ({ label, kind: "field", detail: table }));
}
