import { awaitAnswer, type Effect } from "./outcome";
import type { Query } from "./reql";
import { apiUrl, errorOfAnswer, PhotonError, request as send, UNREACHABLE } from "./sdk";
import type { Document, Json, QueryAnswer, QueryOptions, SessionAnswer, Term } from "./types";

/** Maximum number of rows of a query that a page keeps in memory. */
const ROWS_MAX = 50_000;

/** Returns the message of an error. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Whether an error means that the user lacks a permission. */
export function isDenied(error: unknown): boolean {
  return error instanceof PhotonError && error.kind === "ReqlPermissionsError";
}

/** Whether an error asks for a code of the user's second factor. */
export function needsCode(error: unknown): boolean {
  return error instanceof PhotonError && error.kind === "SecondFactorRequired";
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

/** Returns the URL of the server: the folder above that of the pages. */
export function serverAddress(): URL {
  return new URL("..", document.baseURI);
}

/** Returns the URL of an API path. */
export function addressOf(path: string): URL {
  return apiUrl(serverAddress(), path);
}

async function exchange<T>(effect: Effect, method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  const headers: Record<string, string> = csrfToken && method !== "GET" ? { "X-Csrf-Token": csrfToken } : {};
  try {
    return await awaitAnswer(effect, (limited) => send<T>(method, addressOf(path), { body, headers, signal: limited }), signal);
  } catch (error) {
    if (error instanceof PhotonError && error.status === 401 && path !== "login") onUnauthorized();
    throw error;
  }
}

/**
 * Sends a request with the cookie of the session. Every method but GET counts as a write. Like all functions here, it
 * has a time limit unless it gets a signal.
 */
export function request<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  return exchange(method === "GET" ? "read" : "write", method, path, body, signal);
}

/** Like `request`, for a POST that changes nothing. */
export function ask<T>(path: string, body: unknown, signal?: AbortSignal): Promise<T> {
  return exchange("read", "POST", path, body, signal);
}

/** Like `request`, for a route that answers with text. */
export function fetchText(path: string): Promise<string> {
  return awaitAnswer("read", async (signal) => {
    const response = await fetch(addressOf(path), { signal }).catch(() => null);
    if (!response) throw new PhotonError({ kind: UNREACHABLE, message: "The server cannot be reached." });
    if (response.status === 401) onUnauthorized();
    const text = await response.text();
    if (!response.ok) throw errorOfAnswer(parseAnswer(text), response.status, response.statusText);
    return text;
  });
}

/** Like `request`, for a route whose errors have another form. */
export async function postJson(path: string, body: unknown, signal?: AbortSignal): Promise<Response> {
  const headers = { "Content-Type": "application/json", ...(csrfToken && { "X-Csrf-Token": csrfToken }) };
  const response = await fetch(addressOf(path), { method: "POST", headers, body: JSON.stringify(body), signal: signal ?? null });
  if (response.status === 401) onUnauthorized();
  return response;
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
    sending.onerror = () => reject(new PhotonError({ kind: UNREACHABLE, message: "The connection to the server was lost." }));
    sending.onabort = () => reject(new DOMException("The import was cancelled.", "AbortError"));
    sending.onload = () => {
      const answer = parseAnswer(sending.responseText);
      if (sending.status < 300) resolve(answer as T);
      else reject(errorOfAnswer(answer, sending.status, sending.statusText));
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

/** Runs a query that only reads, and returns its result, with at most `ROWS_MAX` rows. */
export async function run<T = Json>(query: Query, options: QueryOptions = {}, signal?: AbortSignal): Promise<T> {
  const answer = await ask<QueryAnswer>("query", { query: query.text, options }, signal);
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
  yield* batchesFrom(await ask<QueryAnswer>("query", { query: query.text, options }, signal), signal);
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
    if (answer.more && answer.cursor) await exchange("read", "DELETE", `cursors/${answer.cursor}`).catch(() => null);
  }
}

export interface WriteSummary {
  inserted: number;
  replaced: number;
  deleted: number;
  unchanged: number;
  errors: number;
  skipped: number;
  skipped_by_triggers?: number;
  first_error?: string;
  warnings?: string[];
  generated_keys?: string[];
  changes?: { old_val: Document | null; new_val: Document | null }[];
}

/** Runs a query that writes, and returns its result, whatever errors that reports. */
export async function runWrite<T = WriteSummary>(query: Query, options: QueryOptions = {}, signal?: AbortSignal): Promise<T> {
  const answer = await request<QueryAnswer>("POST", "query", { query: query.text, options }, signal);
  return answer.result as T;
}

/** Runs a write or a definition. Throws if its summary contains errors. */
export async function write(query: Query, options: QueryOptions = {}, signal?: AbortSignal): Promise<WriteSummary> {
  const summary = await runWrite(query, options, signal);
  if (summary.errors > 0) {
    throw new PhotonError({ kind: "ReqlOpFailedError", message: summary.first_error ?? "The write failed." }, 400);
  }
  return summary;
}

/** Returns the metrics in Prometheus's text format, or null without permission. */
export function fetchMetrics(): Promise<string | null> {
  const read = async (signal: AbortSignal): Promise<string | null> => {
    const response = await fetch(addressOf("../_metrics"), { signal });
    return response.ok ? response.text() : null;
  };
  return awaitAnswer("read", read).catch(() => null);
}

export const fetchTerms = (): Promise<Term[]> => request<Term[]>("GET", "terms");
export const fetchSession = (): Promise<SessionAnswer> => request<SessionAnswer>("GET", "session");
export const postLogin = (user: string, password: string, code: string | null): Promise<SessionAnswer> => ask<SessionAnswer>("login", { user, password, code });
export const postLogout = (): Promise<unknown> => request("POST", "logout", {});
