import type { Document, Json } from "../api/types";
import { equalJson, fieldOf, typeOf } from "../lib/values";

/** A field that another user has changed while it was open in the editor. Undefined means that it does not exist. */
export interface TheirChange {
  path: string[];
  before: Json | undefined;
  theirs: Json | undefined;
  /** Whether the editor contains a third value, which the merged document keeps. */
  conflicts: boolean;
}

export interface Merge {
  /** Their document with the changes from the editor. */
  document: Document;
  changes: TheirChange[];
}

/** Merges two edits of a document field by field, including nested objects. If both changed a field, `mine` wins. */
export function mergeEdits(base: Document, mine: Document, theirs: Document): Merge {
  const changes: TheirChange[] = [];
  return { document: mergeObjects([base, mine, theirs], [], changes), changes };
}

function mergeObjects(versions: [Document, Document, Document], parent: string[], changes: TheirChange[]): Document {
  const fields: [string, Json][] = [];
  for (const name of new Set(versions.flatMap((version) => Object.keys(version)))) {
    const [before, mine, theirs] = versions.map((version) => fieldOf(version, name));
    const path = [...parent, name];
    let merged = mine;
    if (isObject(before) && isObject(mine) && isObject(theirs)) {
      merged = mergeObjects([before, mine, theirs], path, changes);
    } else if (!equalJson(before, theirs)) {
      const isEdited = !equalJson(before, mine);
      changes.push({ path, before, theirs, conflicts: isEdited && !equalJson(mine, theirs) });
      if (!isEdited) merged = theirs;
    }
    if (merged !== undefined) fields.push([name, merged]);
  }
  return Object.fromEntries(fields);
}

function isObject(value: Json | undefined): value is Document {
  return value !== undefined && typeOf(value) === "object";
}
