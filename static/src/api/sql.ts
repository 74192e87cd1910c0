import { request } from "./client";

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
}

/** The usual limit for the rows of a result. */
export const FIRST_ROWS = 10_000;

/** Runs statements in a session of their own. */
export function runSql(sql: string, database: string, params: string[] = [], signal?: AbortSignal, max_rows = FIRST_ROWS): Promise<SqlAnswer> {
  return request<SqlAnswer>("POST", "../v1/api/sql", { sql, params, namespace_id: database, max_rows, as_text: true }, signal);
}
