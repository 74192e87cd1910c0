import { type ErrorBody, misuse, PhotonError, UNREACHABLE } from "./error.js";

/** The optional parts of a request. */
export interface RequestOptions {
  /** Sent as JSON. */
  body?: unknown;
  headers?: Record<string, string>;
  signal?: AbortSignal | undefined;
}

/** Returns the URL of a path below `/api/` of a server, whose URL may have a path of its own. */
export function apiUrl(server: string | URL, path: string): URL {
  const base = URL.canParse(server, globalThis.location?.href) ? new URL(server, globalThis.location?.href) : null;
  if (!base || !/^https?:$/.test(base.protocol)) {
    throw misuse(`The URL of a server begins with http:// or https://, but this is \`${server}\`.`);
  }
  base.pathname = base.pathname.replace(/\/?$/, "/");
  return new URL(`api/${path}`, base);
}

/** Returns the error for an answer with a status other than 2xx. */
export function errorOfAnswer(answer: unknown, status: number, statusText: string): PhotonError {
  const body = (answer as { error?: ErrorBody } | null)?.error;
  return new PhotonError(body?.kind ? body : { kind: "Http", message: `The server answered ${status} ${statusText}.` }, status);
}

/** Sends one request to the HTTP API, and returns its JSON answer, or null for the status 204. */
export async function request<T>(method: string, url: string | URL, options: RequestOptions = {}): Promise<T> {
  const { body, signal } = options;
  const headers: Record<string, string> = { Accept: "application/json", ...options.headers };
  if (body !== undefined) headers["Content-Type"] = "application/json";
  const init = { method, headers, body: body === undefined ? null : JSON.stringify(body), signal: signal ?? null };
  const unreachable = (message: string): PhotonError => {
    signal?.throwIfAborted();
    return new PhotonError({ kind: UNREACHABLE, message });
  };
  const isOffline = globalThis.navigator?.onLine === false;
  const response = await fetch(url, init).catch(({ cause }: { cause?: { code?: string } }) => {
    throw Object.assign(unreachable("The server cannot be reached."), { sent: !isOffline && !/REFUSED|NOTFOUND/.test(cause?.code ?? "") });
  });
  if (response.status === 204) return null as T;
  const answer: unknown = await response.json().catch(() => null);
  if (!response.ok) throw errorOfAnswer(answer, response.status, response.statusText);
  if (answer === null) throw unreachable("The answer of the server is incomplete.");
  return answer as T;
}
