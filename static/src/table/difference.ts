import type { Document, Json } from "../api/types";
import { equalJson, fieldOf, isDocument } from "../lib/values";

/** A change of a changefeed. */
export interface Change {
  old_val: Document | null;
  new_val: Document | null;
}

export type ChangeKind = "inserted" | "changed" | "deleted";

export interface FieldChange {
  field: string;
  before: Json | undefined;
  after: Json | undefined;
}

export function kindOf(change: Change): ChangeKind {
  if (!change.old_val) return "inserted";
  return change.new_val ? "changed" : "deleted";
}

/** Returns the fields that differ between two documents. For an inserted or deleted one, returns all except the key. */
export function differences(change: Change, primaryKey: string): FieldChange[] {
  const before = change.old_val ?? {};
  const after = change.new_val ?? {};
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  names.delete(primaryKey);
  return [...names]
    .map((field) => ({ field, before: fieldOf(before, field), after: fieldOf(after, field) }))
    .filter((values) => !equalJson(values.before, values.after));
}

export function isChange(row: Json): row is Json & Change & Document {
  return isDocument(row) && ("old_val" in row || "new_val" in row);
}
