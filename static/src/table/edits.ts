import { Query, reql, tableQuery } from "../api/reql";
import type { Document, Json } from "../api/types";
import { NotationError } from "../lib/notation";
import { equalJson, fieldOf, hasMicroseconds, typeOf, withoutFields } from "../lib/values";
import { parseFields } from "../text";
import { computedFields, stampedFields, writtenValue, type Declarations } from "./declarations";
import { byKey, equals } from "./equality";

export interface TableName {
  database: string;
  table: string;
}

/** A change of a document: its old and new value, null if it does not exist. */
export interface Edit {
  before: Document | null;
  after: Document | null;
}

export const CHANGED_MEANWHILE = "Another user has changed this document in the meantime.";

/**
 * The query that makes an edit. It refuses when the document is no longer what it was, so
 * that neither an edit nor its undoing overwrites the change of another user.
 */
export function editQuery(place: TableName, table: Declarations, { before, after }: Edit): Query {
  if (!before) return insertQuery(place, table, [after ?? {}]);
  // Undoing an edit renews these fields, which must not prevent undoing the one before.
  const stamped = stampedFields(table);
  const isCurrent = reql`doc.ne(null).and(${equals(stamped.length > 0 ? reql`doc.without(${stamped})` : reql`doc`, withoutFields(before, stamped))})`;
  const refusal = reql`r.error(${CHANGED_MEANWHILE})`;
  const next = after && literalOf(table, after, before);
  return reql`${storedQuery(place, table, before)}.replace(doc => r.branch(${isCurrent}, ${next}, ${refusal}), {returnChanges: true}).default(${refusal})`;
}

/** Inserts documents in one write, so they may refer to each other. */
export function insertQuery(place: TableName, table: Declarations, documents: Document[]): Query {
  const literals = documents.map((document) => literalOf(table, withoutFields(document, computedFields(table)), {}));
  return reql`${tableQuery(place.database, place.table)}.insert([${new Query(literals.join(","))}], {returnChanges: true})`;
}

/** Selects the stored version of a document, as `byKey` does. */
export function storedQuery(place: TableName, { primary_key }: Declarations, document: Document): Query {
  return byKey(tableQuery(place.database, place.table), primary_key, fieldOf(document, primary_key) ?? null);
}

/** Writes a document. Its unchanged times with microseconds are taken from the variable `doc`. */
function literalOf(table: Declarations, document: Document, before: Document): Query {
  const fields = Object.entries(document).map(([name, value]) => {
    const isKept = hasMicroseconds(value) && equalJson(value, fieldOf(before, name));
    return reql`${name}:${isKept ? reql`doc(${name})` : writtenValue(table, name, value)}`;
  });
  return new Query(`{${fields.join(",")}}`);
}

/** Parses an edited document. Returns the document, or the problem and its position if known. */
export type Typed = { document: Document; problem?: never } | { problem: string; position?: number };

export function parseDocument(text: string, table: Declarations, before: Document | null): Typed {
  const primaryKey = table.primary_key;
  let value: Json;
  try {
    value = parseFields(table, text);
  } catch (error) {
    const position = error instanceof NotationError ? error.position : 0;
    return { problem: `This is not valid JSON: ${(error as Error).message}`, position };
  }
  if (typeOf(value) !== "object") {
    return { problem: 'A document is an object: { "field": value }.' };
  }
  const document = value as Document;
  if (before && !equalJson(fieldOf(document, primaryKey), fieldOf(before, primaryKey))) {
    return { problem: `The primary key \`${primaryKey}\` of a document cannot be changed.` };
  }
  return { document };
}
