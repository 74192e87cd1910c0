/** SQL: statements over HTTP, and subscriptions as live queries. */

import type { Auth } from "./auth.js";
import { misuse, PhotonError, UNREACHABLE, unsent } from "./error.js";
import { request } from "./http.js";
import type { Live } from "./live.js";
import { once, USER_CHANGED } from "./once.js";
import type { Servers } from "./servers.js";
import { sqlError } from "./sql-socket.js";
import type { Subscriptions } from "./subscriptions.js";
import { secondsOf } from "./values.js";
import type { Wire } from "./wire.js";

/** The value of a parameter. Dates, bytes and arrays become the types of SQL, and other objects JSON. */
export type SqlValue = null | boolean | number | bigint | string | object;

/** The result of one statement. */
export interface SqlResult<Row> {
  columns: string[];
  rows: Row[];
  /** The number of rows that were returned or changed. */
  row_count: number;
  /** The tag of a statement without rows, such as `UPDATE 2`. */
  message?: string;
  notices?: string[];
  /** Whether the rows of `RETURNING` were too large, so that some are missing. */
  truncated?: boolean;
}

export interface SqlOptions {
  signal?: AbortSignal;
  /** Makes the server refuse all writes. The statements then fail at once if no server answers. */
  readOnly?: boolean;
}

/** Statements with their parameters. The React hooks take them like other queries. */
export interface SqlQuery<Row> {
  /** Runs the statements, and returns the rows of the last one. */
  run(options?: SqlOptions): Promise<Row[]>;
  /** Runs the statements, and returns all their results. */
  results(options?: SqlOptions): Promise<SqlResult<Row>[]>;
  /** Returns the rows of `SUBSCRIBE TO` or of a `SELECT` as a store that stays up to date. */
  live(): Live<Row[]>;
  toString(): string;
  /** Always false, because only the server can tell. */
  readonly isWrite: boolean;
  readonly client: { readonly auth: Auth };
}

export interface Sql {
  /** The values in the template become parameters, and never a part of the text. */
  <Row = Record<string, unknown>>(text: TemplateStringsArray, ...values: SqlValue[]): SqlQuery<Row>;
  /** A text with the values of `$1`, `$2` and so on. */
  <Row = Record<string, unknown>>(text: string, values?: readonly SqlValue[]): SqlQuery<Row>;
}

/** What SQL needs of its client. */
export interface SqlContext {
  db: string;
  auth: Auth;
  servers: Servers;
  subscriptions: Subscriptions;
  closing: AbortSignal;
  timeoutMs: number;
  credential(refused?: string): Promise<string | null>;
}

/** The text of a time, with its microseconds. */
function timeText(date: Date): string {
  const microseconds = Math.round(secondsOf(date) * 1e6);
  const rest = ((microseconds % 1000) + 1000) % 1000;
  return rest === 0 ? date.toISOString() : new Date((microseconds - rest) / 1000).toISOString().replace("Z", `${String(rest).padStart(3, "0")}Z`);
}

function parameterOf(value: unknown): unknown {
  if (value === undefined) throw misuse("A parameter is `undefined`. Use `null`.");
  if (Array.isArray(value)) return value.map(parameterOf);
  if (value instanceof Date) return timeText(value);
  if (value instanceof Uint8Array) return `\\x${Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  return typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value)) ? String(value) : value;
}

export function createSql(context: SqlContext): Sql {
  const client = { auth: context.auth };
  return <Row>(text: string | TemplateStringsArray, ...values: unknown[]): SqlQuery<Row> => {
    const isTemplate = typeof text !== "string";
    const sql = isTemplate ? text.raw.reduce((before, part, number) => `${before}$${number}${part}`) : text;
    const key = JSON.stringify({ sql, params: parameterOf(isTemplate ? values : (values[0] ?? [])), namespace_id: context.db });
    const body = JSON.parse(key) as Record<string, Wire>;
    const results: SqlQuery<Row>["results"] = (options = {}) => send(context, body, options);
    const plan = { feed: body, isSql: true, isSingle: false, hasOffsets: false, isCapped: false, order: [], start: 0, end: Infinity, table: undefined, primaryKey: "", selects: () => false };
    return {
      async run(options) {
        const result = (await results(options)).at(-1)!;
        if (result.truncated) throw Object.assign(new PhotonError({ kind: "TooLarge", message: "The write is stored, but its rows are too large." }), { result });
        return result.rows;
      },
      results,
      live: () => context.subscriptions.live(key, plan) as Live<Row[]>,
      toString: () => key,
      isWrite: false,
      client,
    };
  };
}

function send<Row>({ auth, servers, credential, closing, timeoutMs }: SqlContext, statements: object, options: SqlOptions): Promise<SqlResult<Row>[]> {
  const signal = options.signal ? AbortSignal.any([options.signal, closing]) : closing;
  const body = options.readOnly ? { ...statements, read_only: true } : statements;
  const uid = auth.user?.uid;
  const post = async (url: string, key?: string, refused?: string): Promise<SqlResult<Row>[]> => {
    const token = await credential(refused).catch(beforeSending);
    if (auth.user?.uid !== uid) throw unsent(USER_CHANGED, "The user has changed.");
    const session = !token && globalThis.document ? await request<{ csrf?: string }>("GET", `${url}session`, { signal }).catch(beforeSending) : {};
    const headers: Record<string, string> = token ? { Authorization: `Bearer ${token}` } : { "X-CSRF-Token": session.csrf ?? "" };
    if (key) headers["Idempotency-Key"] = key;
    try {
      return (await request<{ results: SqlResult<Row>[] }>("POST", `${url}sql`, { body, headers, signal })).results;
    } catch (error) {
      if (!(error instanceof PhotonError) || signal.aborted || error.kind === UNREACHABLE) throw error;
      if (error.status === 401 && token && uid && !refused) return post(url, key, token);
      throw new PhotonError(sqlError(error.body), error.status);
    }
  };

  if (options.readOnly) return servers.each(post);
  return once((key) => servers.each((url) => post(url, key), (error) => !error.sent), timeoutMs, signal);
}

function beforeSending(error: object): never {
  throw Object.assign(error, { sent: false });
}
