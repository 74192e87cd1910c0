/**
 * The texts of the explorer's tabs in the browser's storage. All windows share one list, so each changes only the
 * entries that are still as it left them.
 */
import { recall, remember } from "../lib/storage";

/** A query with the database in which it finds the tables that it names without one. */
export interface PlacedQuery {
  text: string;
  database: string;
}

export interface Draft extends PlacedQuery {
  id: string;
}

const DRAFTS = "tabs";
export const DEFAULT_DATABASE = "test";

export const isSameQuery = (left: Partial<PlacedQuery>, right: Partial<PlacedQuery>): boolean => left.text === right.text && left.database === right.database;

export function recallDrafts(): Draft[] {
  // Earlier versions stored plain texts, and one database for all of them.
  const converted = (text: string, at: number): Draft => ({ id: String(at), text, database: recall("database", DEFAULT_DATABASE) });
  return recall<(Draft | string)[]>(DRAFTS, []).map((draft, at) => (typeof draft === "string" ? converted(draft, at) : draft));
}

/** Replaces `previous`, or adds an entry if another window has changed or removed it. Returns null if the storage refuses. */
export function storeDraft(previous: Draft | null, query: PlacedQuery): Draft | null {
  const all = recallDrafts();
  const at = positionOf(previous, all);
  // `crypto.randomUUID` is missing on pages without TLS.
  const draft = { id: all[at]?.id ?? Math.random().toString(36).slice(2), ...query };
  return remember(DRAFTS, at < 0 ? [...all, draft] : all.with(at, draft)) ? draft : null;
}

export function removeDraft(draft: Draft | null): void {
  const all = recallDrafts();
  const at = positionOf(draft, all);
  if (at >= 0) remember(DRAFTS, all.toSpliced(at, 1));
}

function positionOf(draft: Draft | null, all: readonly Draft[]): number {
  return all.findIndex((other) => other.id === draft?.id && isSameQuery(other, draft));
}
