/** Requests and responses of the HTTP API. */

import type { Json } from "./sdk";

export type { ErrorBody, Json } from "./sdk";

export interface Document {
  [name: string]: Json;
}

export interface QueryAnswer {
  kind: "atom" | "sequence" | "explain";
  result: Json;
  rows: number;
  more: boolean;
  cursor?: string;
  time_ms: number;
  profile?: Json[];
}

export type Rights = Partial<Record<"read" | "write" | "delete" | "config" | "connect" | "truncate" | "create" | "usage" | "owner", boolean>>;

/** A row of the table `permissions`. Without a database it applies to everything. */
export interface PermissionRow {
  user: string;
  database?: string;
  table?: string;
  permissions: Rights;
}

export type Role = "user" | "service" | "dba" | "system";

export interface OpenPort {
  port: number;
  tls: boolean;
}

export interface SessionAnswer {
  user: string | null;
  role?: Role;
  login_required: boolean;
  csrf?: string | null;
  /** The user's own rows of the table `permissions`. */
  permissions?: PermissionRow[];
  /** The open ports, by the names of their protocols. */
  ports?: Record<string, OpenPort>;
  server: { name: string; id: string; version: string };
}

/** One term of the language, as `/api/terms` describes it. */
export interface Term {
  name: string;
  /** Its number in the protocol of the drivers. */
  id: number;
  arguments_min: number;
  signature: string;
  options: string[];
  doc: string;
  /** The type on which the method is called: `r`, `sequence`, `table`, ...; null if it is not a method. */
  on: string | null;
}

export type QueryOptions = Record<string, Json>;
