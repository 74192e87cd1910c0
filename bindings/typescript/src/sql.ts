/** SQL: statements over HTTP, and subscriptions as live queries. */

import type { Auth } from "./auth.js";
import { misuse, PhotonError, UNREACHABLE, unsent } from "./error.js";
import { request } from "./http.js";
import type { Live } from "./live.js";
import { USER_CHANGED } from "./runner.js";
import type { Servers } from "./servers.js";
import { sqlError } from "./sql-socket.js";
import type { Subscriptions } from "./subscriptions.js";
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

/** Statements with their parameters. The React hooks take them like other queries. */
export interface SqlQuery<Row> {
  /** Runs the statements, and returns the rows of the last one. */
  run(options?: { signal?: AbortSignal }): Promise<Row[]>;
  /** Runs the statements, and returns all their results. */
  results(options?: { signal?: AbortSignal }): Promise<SqlResult<Row>[]>;
  /** Returns the rows of `SUBSCRIBE TO` or of a `SELECT` as a store that stays up to date. */
  live(): Live<Row[]>;
  toString(): string;
  /** False if the text is certainly one query. */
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
  credential(refused?: string): Promise<string | null>;
}

const QUERY = /^\s*(select|show|describe)\b(?![^]*(;\s*\S|\b(into|nextval|setval)\b))/i;

function parameterOf(value: unknown): unknown {
  if (value === undefined) throw misuse("A parameter is `undefined`. Use `null`.");
  if (Array.isArray(value)) return value.map(parameterOf);
  if (value instanceof Date) return value.toISOString();
  if (value instanceof Uint8Array) return `\\x${Array.from(value, (byte) => byte.toString(16).padStart(2, "0")).join("")}`;
  return typeof value === "bigint" || (typeof value === "number" && !Number.isFinite(value)) ? String(value) : value;
}

export function createSql(context: SqlContext): Sql {
  const client = { auth: context.auth };
  return <Row>(text: string | TemplateStringsArray, ...values: unknown[]): SqlQuery<Row> => {
    const isTemplate = typeof text !== "string";
    const sql = isTemplate ? text.raw.reduce((before, part, number) => `${before}$${number}${part}`) : text;
    const key = JSON.stringify({ sql, params: parameterOf(isTemplate ? values : (values[0] ?? [])), namespace_id: context.db });
    const body = JSON.parse(key) as Wire;
    const isWrite = !QUERY.test(sql);
    const results: SqlQuery<Row>["results"] = ({ signal } = {}) => send(context, body, isWrite, signal);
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
      isWrite,
      client,
    };
  };
}

/** A query is repeated at other servers. A write is only repeated with a newer token. */
function send<Row>({ auth, servers, credential, closing }: SqlContext, body: Wire, isWrite: boolean, own?: AbortSignal): Promise<SqlResult<Row>[]> {
  const signal = own ? AbortSignal.any([own, closing]) : closing;
  const uid = auth.user?.uid;
  const post = async (url: string, refused?: string): Promise<SqlResult<Row>[]> => {
    const token = await credential(refused);
    if (auth.user?.uid !== uid) throw unsent(USER_CHANGED, "The user has changed.");
    const session = !token && globalThis.document ? await request<{ csrf?: string }>("GET", `${url}session`, { signal }) : {};
    const headers: Record<string, string> = token ? { Authorization: `Bearer ${token}` } : { "X-CSRF-Token": session.csrf ?? "" };
    try {
      return (await request<{ results: SqlResult<Row>[] }>("POST", `${url}sql`, { body, headers, signal })).results;
    } catch (error) {
      if (!(error instanceof PhotonError) || signal.aborted) throw error;
      if (error.status === 401 && token && uid && !refused) return post(url, token);
      if (!isWrite || (error.kind !== UNREACHABLE && error.status <= 501)) throw new PhotonError(sqlError(error.body), error.status);
      servers.leave(url);
      throw new PhotonError({ kind: "OutcomeUnknown", message: `${error.message} The statements may or may not have taken effect.` });
    }
  };
  return servers.each(post);
}
