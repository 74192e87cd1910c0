import { reql, type Query } from "../api/reql";
import type { Json } from "../api/types";

/** A function or an analyzer as its manifest declares it. */
interface Declaration {
  parameters?: string[];
  result?: string;
  description?: string;
  public?: boolean;
  examples?: { arguments: Json[] }[];
}

/** A row of `rethinkdb.plugins`. */
export interface Plugin {
  id: string;
  name: string;
  version: string;
  description?: string;
  runtime: "wasm" | "javascript";
  code_bytes: number;
  limits: { fuel: number; memory_bytes: number };
  functions?: Record<string, Declaration>;
  analyzers?: Record<string, Declaration>;
  used_by: { db: string; table: string; index?: string }[];
  calls: number;
  fuel: number;
  errors: number;
}

export interface Callable extends Declaration {
  name: string;
  /** The argument of `r.js`, with the version. */
  reference: string;
  parameters: string[];
}

export const labelOf = ({ name, version }: Plugin): string => `${name}@${version}`;

/** Returns the functions and the analyzers. The latter have no `result`. */
export function callablesOf(plugin: Plugin): Callable[] {
  return Object.entries({ ...plugin.functions, ...plugin.analyzers }).map(([name, declaration]) => ({
    parameters: ["string"],
    ...declaration,
    name,
    reference: `plugin:${labelOf(plugin)}.${name}`,
  }));
}

export function callQuery({ reference }: Callable, values: Json[]): Query {
  return reql`r.do(${values.reduceRight<Query>((rest, value) => reql`${value}, ${rest}`, reql`r.js(${reference})`)})`;
}
