import { reql, tableQuery, type Query } from "../api/reql";
import type { Document, Json } from "../api/types";
import { NotationError, parseNotation } from "../lib/notation";
import { equalJson, fieldOf, typeOf } from "../lib/values";

export interface TableName {
  database: string;
  table: string;
}

/** A change of a document: its old and new value, null if it does not exist. */
export interface Edit {
  key: Json;
  before: Document | null;
  after: Document | null;
}

export const CHANGED_MEANWHILE = "Another user has changed this document in the meantime.";

/**
 * The query that makes an edit. It refuses when the document is no longer what it was, so
 * that neither an edit nor its undoing overwrites the change of another user.
 */
export function editQuery({ database, table }: TableName, edit: Edit): Query {
  const target = reql`${tableQuery(database, table)}.get(${edit.key})`;
  return reql`${target}.replace(doc => r.branch(doc.eq(${edit.before}), ${edit.after}, r.error(${CHANGED_MEANWHILE})), {returnChanges: true})`;
}

export function inverse(edit: Edit): Edit {
  return { key: edit.key, before: edit.after, after: edit.before };
}

/** Parses an edited document. Returns the document, or the problem and its position if known. */
export type Typed = { document: Document; problem?: never } | { problem: string; position?: number };

export function parseDocument(text: string, primaryKey: string, before: Document | null): Typed {
  let value: Json;
  try {
    value = parseNotation(text);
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
