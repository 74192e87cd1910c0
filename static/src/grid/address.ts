import type { Json } from "../api/types";
import { OPERATORS, type Condition, type FieldPath, type Operator } from "./conditions";
import type { Layout } from "./layout";

/** The documents that meet all conditions, and a predicate in ReQL unless `text` is empty. */
export interface Filter {
  conditions: Condition[];
  text: string;
}

export interface SortKey {
  column: string;
  descending: boolean;
}

/** What the address of a table contains. */
export interface GridState {
  filter: Filter;
  sort: SortKey[];
  layout: Layout;
}

export const NO_FILTER: Filter = { conditions: [], text: "" };

export const isFiltering = ({ conditions, text }: Filter): boolean => conditions.length > 0 || text !== "";

export function printState({ filter, sort, layout }: GridState): string[][] {
  return [
    ...filter.conditions.map(({ path, operator, value }) => ["where", JSON.stringify([...path, operator, value])]),
    ...(filter.text ? [["filter", filter.text]] : []),
    ...sort.map(({ column, descending }) => [descending ? "desc" : "asc", column]),
    ...layout.pinned.map((name) => ["pin", name]),
    ...layout.hidden.map((name) => ["hide", name]),
    ...layout.order.map((name) => ["column", name]),
  ];
}

/** Reads an address. `damaged` counts the conditions that cannot be read. */
export function parseState(parameters: URLSearchParams): GridState & { damaged: number } {
  const written = parameters.getAll("where");
  const conditions = written.map(parseCondition).filter((condition) => condition !== null);
  const names = (key: string): string[] => [...new Set(parameters.getAll(key))];
  return {
    filter: { conditions, text: parameters.get("filter")?.trim() ?? "" },
    sort: [...parameters].filter(([key]) => key === "asc" || key === "desc").map(([key, column]) => ({ column, descending: key === "desc" })),
    layout: { pinned: names("pin"), hidden: names("hide"), order: names("column") },
    damaged: written.length - conditions.length,
  };
}

function parseCondition(text: string): Condition | null {
  try {
    const parts = JSON.parse(text) as Json;
    if (!Array.isArray(parts)) return null;
    const [operator, value = null] = parts.splice(-2);
    const isPath = typeof parts[0] === "string" && parts.every((name) => name === null || typeof name === "string");
    if (!isPath || typeof operator !== "string" || !Object.hasOwn(OPERATORS, operator)) return null;
    return { path: parts as FieldPath, operator: operator as Operator, value };
  } catch {
    return null;
  }
}

/** The order after a click on a column: ascending, descending, then none. With `adds`, the other columns stay. */
export function nextSort(sort: readonly SortKey[], column: string, adds: boolean): SortKey[] {
  const current = sort.find((key) => key.column === column);
  const next = current?.descending ? [] : [{ column, descending: current !== undefined }];
  if (!adds) return next;
  return current ? sort.flatMap((key) => (key === current ? next : [key])) : [...sort, ...next];
}
