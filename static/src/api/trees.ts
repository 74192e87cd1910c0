import { ask, request } from "./client";
import { PhotonError } from "./sdk";
import type { Document, Json } from "./types";

/** The namespaces that the user administers, and how applications reach them. */
export interface TreeListing {
  namespaces: string[];
  /** Null if this server's port for trees is closed. */
  port: number | null;
  emulator: boolean;
}

/** Which children of a node are wanted. */
export interface PageRequest {
  path: string;
  /** The first key; or, backwards, the key after the last one. Null stands for the end at which the page begins. */
  start: string | null;
  backwards: boolean;
  limit: number;
}

/** The value of a leaf. It is absent for other nodes. */
export interface Preview {
  value?: Json;
  /** The length of a string of which `value` is only the beginning. */
  length?: number;
}

export interface Child extends Preview {
  key: string;
  priority?: Json;
}

/** Some children of a node, in ascending order. */
export interface ChildPage extends Preview {
  children: Child[];
  /** Whether there are more in the direction of the request. */
  more: boolean;
}

/** An error or a warning about rules. Lines and columns are counted from 1. */
export interface Finding {
  message: string;
  line: number;
  column: number;
}

export interface RulesCheck {
  error: Finding | null;
  warnings: Finding[];
}

export type Operation = "read" | "put" | "patch";

export interface Attempt {
  operation: Operation;
  path: string;
  auth: Document | null;
  value?: Json;
  /** The parameters of a query, as in REST. */
  query?: Record<string, string>;
  /** The text of rules to use instead of the stored ones. */
  rules?: string;
}

/** A rule that was evaluated. */
export interface Step {
  path: string;
  kind: ".read" | ".write" | ".validate";
  rule: string;
  line: number;
  column: number;
  result: boolean;
  error: string | null;
}

export interface Verdict {
  allowed: boolean;
  trace: Step[];
  /** The number of further evaluations, which the server has left out. */
  omitted_steps: number;
}

function routeOf(namespace: string, part: string, parameters: Record<string, string> = {}): string {
  const query = new URLSearchParams(parameters).toString();
  return `trees/${encodeURIComponent(namespace)}/${part}${query && `?${query}`}`;
}

export const fetchTrees = (): Promise<TreeListing> => request("GET", "trees");

export async function fetchChildren(namespace: string, pages: PageRequest[]): Promise<ChildPage[]> {
  return (await ask<{ pages: ChildPage[] }>(routeOf(namespace, "children"), { pages })).pages;
}

export const fetchValue = (namespace: string, path: string): Promise<{ value: Json; hash: string }> =>
  request("GET", routeOf(namespace, "value", { path }));

/** With a hash, it fails with the status 412 if the node has another one. That of an absent node is empty. */
export const putValue = (namespace: string, path: string, value: Json, hash?: string): Promise<unknown> =>
  request("PUT", routeOf(namespace, "value", hash === undefined ? { path } : { path, hash }), value);

/** Adds a child, and returns its generated key. */
export async function pushValue(namespace: string, path: string, value: Json): Promise<string> {
  return (await request<{ name: string }>("POST", routeOf(namespace, "value", { path }), value)).name;
}

export const fetchRules = (namespace: string): Promise<{ text: string; warnings: Finding[] }> =>
  request("GET", routeOf(namespace, "rules"));

export const checkRules = (namespace: string, text: string): Promise<RulesCheck> =>
  request("PUT", routeOf(namespace, "rules"), { text, dry_run: true });

/** Stores rules unless they have an error. This creates the namespace. */
export const storeRules = (namespace: string, text: string): Promise<RulesCheck> =>
  request("PUT", routeOf(namespace, "rules"), { text, dry_run: false });

export const simulate = (namespace: string, attempt: Attempt): Promise<Verdict> =>
  ask(routeOf(namespace, "simulate"), attempt);

/** Whether a write has failed because the node has another hash. */
export const isConflict = (error: unknown): boolean => error instanceof PhotonError && error.status === 412;
