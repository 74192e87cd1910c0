import type { Json } from "./types";

/** A node of a plan: a term, a constant, a function with its `body`, or a variable. */
export interface Operation {
  term?: string;
  arguments?: Operation[];
  options?: Record<string, Operation>;
  constant?: Json;
  body?: Operation;
}

/** A missing index that would make a query cheaper. */
export interface SuggestedIndex {
  db: string;
  table: string;
  index: string;
  /** The ReQL text that creates it. */
  query: string;
}

export interface Explanation {
  writes: boolean;
  plan: Operation;
}

/** Returns an operation and all that it contains. */
export function operationsIn(root: Operation): Operation[] {
  const all = [root];
  for (const { arguments: parts = [], options = {}, body } of all) {
    for (const part of [...parts, ...Object.values(options)]) all.push(part);
    if (body) all.push(body);
  }
  return all;
}
