import { ask, request } from "./client";

export interface SqlColumn {
  name: string;
  data_type: string;
}

/** Values in PostgreSQL's text form, which keeps all digits. */
export type SqlRow = (string | null)[];

/** The result of one statement. */
export interface SqlResult {
  schema: SqlColumn[];
  rows: SqlRow[];
  row_count: number;
  /** The tag of a statement without rows, such as `UPDATE 2`. */
  message?: string;
  truncated?: boolean;
  notices?: string[];
}

export interface SqlAnswer {
  results: SqlResult[];
  /** Milliseconds. */
  took: number;
}

export interface SqlError {
  sqlstate: string;
  message: string;
  detail?: string;
  hint?: string;
  /** In characters, from 1. */
  position?: number;
  /** The tags of the first statements, which the error does not undo. */
  committed?: string[];
}

/** The usual limit for the rows of a result. */
export const FIRST_ROWS = 10_000;

const PATH = "../v1/api/sql";

/** Runs statements in a session of their own. They count as a write. */
export function runSql(sql: string, database: string, params: string[] = [], signal?: AbortSignal, max_rows = FIRST_ROWS): Promise<SqlAnswer> {
  return request<SqlAnswer>("POST", PATH, { sql, params, namespace_id: database, max_rows, as_text: true }, signal);
}

/** Like `runSql`, for statements that only read. */
export function readSql(sql: string, database: string, params: string[] = [], signal?: AbortSignal, max_rows = FIRST_ROWS): Promise<SqlAnswer> {
  return ask<SqlAnswer>(PATH, { sql, params, namespace_id: database, max_rows, as_text: true }, signal);
}
