import { misuse, PhotonError, UNREACHABLE } from "./error.js";
import { apiUrl, request, type RequestOptions } from "./http.js";

/** The servers of a client. It starts with a random one, and stays with one for as long as that works. */
export class Servers {
  readonly urls: string[];
  #current: number;

  constructor(urls: string | readonly string[]) {
    this.urls = [urls ?? []].flat().map((url) => apiUrl(url, "").href);
    if (this.urls.length === 0) throw misuse("The option `urls` needs the URL of at least one server.");
    this.#current = Math.floor(Math.random() * this.urls.length);
  }

  /** The URL of `/api/` at the current server. */
  get current(): string {
    return this.urls[this.#current]!;
  }

  /** Moves on to the next server, unless that has happened since `url` was the current one. */
  leave(url: string): void {
    if (url === this.current) this.#current = (this.#current + 1) % this.urls.length;
  }

  /** Runs `attempt` with one server after the other, until it does not fail with an outage after which `mayRepeat` allows that. */
  async each<T>(attempt: (url: string) => Promise<T>, mayRepeat: (error: PhotonError) => boolean = () => true): Promise<T> {
    const order = [...this.urls.slice(this.#current), ...this.urls.slice(0, this.#current)];
    let failure: unknown;
    for (const url of order) {
      try {
        return await attempt(url);
      } catch (error) {
        if (!(error instanceof PhotonError && (error.kind === UNREACHABLE || error.status > 501))) throw error;
        failure = error;
        this.leave(url);
        if (!mayRepeat(error)) break;
      }
    }
    throw failure;
  }

  /** Sends a request that may be repeated to the first server that answers in time. */
  request<T>(method: string, path: string, options: RequestOptions, timeoutMs: number): Promise<T> {
    return this.each((url) => requestWithin<T>(method, url + path, options, timeoutMs));
  }
}

/** Sends one request. A server that does not answer in time counts as unreachable. */
export function requestWithin<T>(method: string, url: string, options: RequestOptions, timeoutMs: number): Promise<T> {
  return request<T>(method, url, { ...options, signal: AbortSignal.timeout(timeoutMs) }).catch((error: unknown) => {
    throw error instanceof PhotonError ? error : new PhotonError({ kind: UNREACHABLE, message: "The server does not answer." });
  });
}
