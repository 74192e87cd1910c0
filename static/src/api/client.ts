import type { Query } from "./reql";
import type { Document, ErrorBody, Json, QueryAnswer, QueryOptions, SessionAnswer, Term } from "./types";

/** Maximum number of rows of a query that a page keeps in memory. */
const ROWS_MAX = 50_000;

export class ApiError extends Error {
  readonly status: number;
  readonly body: ErrorBody;

  constructor(status: number, body: ErrorBody) {
    super(body.message);
    this.status = status;
    this.body = body;
  }
}

/** Returns the message of an error. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Whether an error means that the user lacks a permission. */
export function isDenied(error: unknown): boolean {
  return error instanceof ApiError && error.body.kind === "ReqlPermissionsError";
}

let csrfToken: string | null = null;
let onUnauthorized: () => void = () => {};

export function setCsrfToken(token: string | null): void {
  csrfToken = token;
}

/** Sets the function to call when the session has ended. */
export function whenUnauthorized(handler: () => void): void {
  onUnauthorized = handler;
}

/** Returns the URL of an API path, relative to the folder of the pages. */
export function addressOf(path: string): URL {
  return new URL(`../api/${path}`, new URL(".", document.baseURI));
}

export function socketAddress(): URL {
  const address = addressOf("ws");
  address.protocol = address.protocol === "https:" ? "wss:" : "ws:";
  return address;
}

export async function request<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  const headers: Record<string, string> = { Accept: "application/json" };
  if (body !== undefined) headers["Content-Type"] = "application/json";
  if (csrfToken && method !== "GET") headers["X-Csrf-Token"] = csrfToken;
  const init: RequestInit = { method, headers, credentials: "same-origin" };
  if (body !== undefined) init.body = JSON.stringify(body);
  if (signal) init.signal = signal;
  let response: Response;
  try {
    response = await fetch(addressOf(path), init);
  } catch (error) {
    if (error instanceof DOMException && error.name === "AbortError") throw error;
    throw new ApiError(0, { kind: "Unreachable", message: "The server cannot be reached." });
  }
  const answer = response.status === 204 ? null : await response.json().catch(() => null);
  if (response.ok && answer === null && response.status !== 204) {
    signal?.throwIfAborted();
    throw new ApiError(0, { kind: "Unreachable", message: "The answer of the server is incomplete." });
  }
  if (response.ok) return answer as T;
  if (response.status === 401 && path !== "login") onUnauthorized();
  throw new ApiError(response.status, errorOf(answer, response.status, response.statusText));
}

/** Sends a file and reports the progress, which `fetch` does not support. */
export function upload<T>(path: string, type: string, file: Blob, onprogress: (part: number) => void, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const sending = new XMLHttpRequest();
    sending.open("POST", addressOf(path));
    sending.setRequestHeader("Accept", "application/json");
    sending.setRequestHeader("Content-Type", type);
    if (csrfToken) sending.setRequestHeader("X-Csrf-Token", csrfToken);
    sending.upload.onprogress = ({ loaded, total }) => onprogress(total > 0 ? loaded / total : 0);
    sending.onerror = () => reject(new ApiError(0, { kind: "Unreachable", message: "The connection to the server was lost." }));
    sending.onabort = () => reject(new DOMException("The import was cancelled.", "AbortError"));
    sending.onload = () => {
      const answer = parseAnswer(sending.responseText);
      if (sending.status < 300) resolve(answer as T);
      else reject(new ApiError(sending.status, errorOf(answer, sending.status, sending.statusText)));
    };
    signal.addEventListener("abort", () => sending.abort());
    sending.send(file);
  });
}

function parseAnswer(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

function errorOf(answer: unknown, status: number, statusText: string): ErrorBody {
  return (answer as { error?: ErrorBody } | null)?.error ?? { kind: "Http", message: `The server answered ${status} ${statusText}.` };
}

/** Runs a query and returns its result, with at most `ROWS_MAX` rows. */
export async function run<T = Json>(query: Query, options: QueryOptions = {}, signal?: AbortSignal): Promise<T> {
  const answer = await request<QueryAnswer>("POST", "query", { query: query.text, options }, signal);
  if (!answer.more || !Array.isArray(answer.result)) return answer.result as T;
  const rows: Json[] = [];
  for await (const batch of batchesFrom(answer, signal)) {
    rows.push(...batch);
    if (rows.length >= ROWS_MAX) break;
  }
  return rows as T;
}

/** Returns all rows of a query in the batches that the server sends. */
export async function* batchesOf(query: Query, options: QueryOptions = {}, signal?: AbortSignal): AsyncGenerator<Json[]> {
  yield* batchesFrom(await request<QueryAnswer>("POST", "query", { query: query.text, options }, signal), signal);
}

async function* batchesFrom(first: QueryAnswer, signal?: AbortSignal): AsyncGenerator<Json[]> {
  let answer = first;
  try {
    yield Array.isArray(answer.result) ? answer.result : [answer.result];
    while (answer.more && answer.cursor) {
      answer = await request<QueryAnswer>("GET", `cursors/${answer.cursor}`, undefined, signal);
      yield answer.result as Json[];
    }
  } finally {
    // Close the cursor now. Otherwise, the server keeps it until it times out.
    if (answer.more && answer.cursor) await request("DELETE", `cursors/${answer.cursor}`).catch(() => null);
  }
}

export interface WriteSummary {
  inserted: number;
  replaced: number;
  deleted: number;
  unchanged: number;
  errors: number;
  skipped: number;
  first_error?: string;
  generated_keys?: string[];
  changes?: { old_val: Document | null; new_val: Document | null }[];
}

/** Runs a write. Throws if its summary contains errors. */
export async function write(query: Query, options: QueryOptions = {}): Promise<WriteSummary> {
  const summary = await run<WriteSummary>(query, options);
  if (summary.errors > 0) {
    throw new ApiError(400, { kind: "ReqlOpFailedError", message: summary.first_error ?? "The write failed." });
  }
  return summary;
}

/** Returns the metrics in Prometheus's text format, or null without permission. */
export async function fetchMetrics(): Promise<string | null> {
  const response = await fetch(addressOf("../_metrics"), { credentials: "same-origin" }).catch(() => null);
  return response?.ok ? response.text() : null;
}

export const fetchTerms = (): Promise<Term[]> => request<Term[]>("GET", "terms");
export const fetchSession = (): Promise<SessionAnswer> => request<SessionAnswer>("GET", "session");
export const postLogin = (user: string, password: string): Promise<SessionAnswer> =>
  request<SessionAnswer>("POST", "login", { user, password });
export const postLogout = (): Promise<unknown> => request("POST", "logout", {});
