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

/** Maximum number of rows of a result. */
const ROWS_MAX = 10_000;

/** Runs statements in a session of their own. */
export function runSql(sql: string, database: string, params: string[] = [], signal?: AbortSignal): Promise<SqlAnswer> {
  return request<SqlAnswer>("POST", "../v1/api/sql", { sql, params, namespace_id: database, max_rows: ROWS_MAX, as_text: true }, signal);
}
