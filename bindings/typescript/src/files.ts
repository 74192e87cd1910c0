/** Uploads and downloads of the files in columns. */

import type { Auth } from "./auth.js";
import { misuse, PhotonError, UNREACHABLE, unsent } from "./error.js";
import { errorOfAnswer } from "./http.js";
import { USER_CHANGED } from "./once.js";
import type { Servers } from "./servers.js";
import { backoffMs, inBackground } from "./timers.js";

/** The value of a column of the type `file`. */
export type StoredFile = { id: string; name: string; type: string; size: number; sha256: string };

export interface UploadOptions {
  /** By default, that of a `File`. */
  name?: string;
  /** The media type. By default, it is that of the `Blob`, or follows from the name. */
  type?: string;
  /** With `column`, makes the server apply that column's limits before any bytes are sent. */
  table?: string;
  column?: string;
  /** The database of that table, if it is not the client's. */
  db?: string;
  /** Cancels the upload, and removes what has arrived. */
  signal?: AbortSignal | undefined;
  /** Called with the number of bytes that the server has stored. */
  onProgress?: (stored: number, total: number) => void;
}

export interface FileOptions {
  /** One of the sizes that the column declares. */
  thumbnail?: number | undefined;
  /** Whether a browser saves the file instead of showing it. */
  download?: boolean | undefined;
}

export interface Files {
  /** Returns the value to write into a row, which the same user must do within a day. It continues after a lost connection. */
  upload(content: Blob, options?: UploadOptions): Promise<StoredFile>;
  /** A URL for `<img>` or `<a>`. It works while this login lasts and may read the file's row, until the end of tomorrow in UTC. */
  url(file: Pick<StoredFile, "id">, options?: FileOptions): Promise<string>;
  download(file: Pick<StoredFile, "id">, options?: Pick<FileOptions, "thumbnail"> & Pick<UploadOptions, "signal">): Promise<Blob>;
}

export interface FilesContext {
  db: string;
  auth: Pick<Auth, "user">;
  servers: Servers;
  closing: AbortSignal;
  timeoutMs: number;
  credential(refused?: string): Promise<string | null>;
}

type Sent = { method: string; headers?: Record<string, string>; body?: Blob | string; signal?: AbortSignal | undefined; timeoutMs?: number };
/** A response whose body has arrived. */
type Answer = Response & { content: Blob };

/** The size of the server's parts. A smaller file takes one request. */
const PIECE_BYTES_MIN = 256 * 1024;
const PIECE_BYTES_MAX = 32 * 1024 * 1024;
/** Pieces grow while they take less time, so that progress is reported at about this interval. */
const PIECE_MS = 500;
/** How much longer than other requests a piece may take, before its connection counts as lost. */
const PATIENCE = 6;
/** A cancellation is noticed after the pause between two attempts. */
const PAUSE_MS_MAX = 1000;
const URLS_PER_REQUEST_MAX = 1000;
const KNOWN_URLS_MAX = 10_000;
/** A known URL is not used for long, because it ends with a day. */
const KNOWN_URL_MS = 60_000;
const TUS = { "Tus-Resumable": "1.0.0" };

const mayPass = (error: unknown): boolean => error instanceof PhotonError && (error.kind === UNREACHABLE || [408, 409, 429, 502, 503, 504].includes(error.status));
const jsonOf = async <T>({ content }: Answer): Promise<T> => JSON.parse(await content.text()) as T;
const offsetOf = ({ headers }: Answer): number => Number(headers.get("Upload-Offset"));

function queryOf(values: Record<string, string | number | boolean | undefined>): string {
  const given = Object.entries(values).filter(([, value]) => value);
  return String(new URLSearchParams(given.map(([name, value]) => [name, String(value)])));
}

function idOf(file: Pick<StoredFile, "id"> | null): string {
  if (typeof file?.id !== "string") throw misuse("Expected a file, as a column of files has it. The column of this row may be empty.");
  return file.id;
}

export function createFiles(context: FilesContext): Files {
  const urlOf = createUrls(context);
  return {
    upload: (content, options = {}) => upload(context, content, options),
    async url(file, { thumbnail, download } = {}) {
      const [url, query] = [await urlOf(idOf(file)), queryOf({ thumbnail, download })];
      return query ? `${url}${url.includes("?") ? "&" : "?"}${query}` : url;
    },
    async download(file, { thumbnail, signal } = {}) {
      const path = `files/${encodeURIComponent(idOf(file))}?${queryOf({ thumbnail })}`;
      return (await senderOf(context)(path, { method: "GET", signal })).content;
    },
  };
}

/** Returns a function that sends requests as the user who is logged in now, and only as that one. */
function senderOf({ auth, servers, credential, closing }: FilesContext): (path: string, sent: Sent) => Promise<Answer> {
  const uid = auth.user?.uid;
  const send = async (url: string, path: string, sent: Sent, refused?: string): Promise<Answer> => {
    const signal = sent.signal ? AbortSignal.any([sent.signal, closing]) : closing;
    const reach = async (target: string, init: RequestInit): Promise<Answer> => {
      const late = new AbortController();
      const timer = sent.timeoutMs && inBackground(() => late.abort(), sent.timeoutMs);
      try {
        const response = await fetch(url + target, { ...init, signal: AbortSignal.any([signal, late.signal]) });
        return Object.assign(response, { content: await response.blob() });
      } catch {
        signal.throwIfAborted();
        throw new PhotonError({ kind: UNREACHABLE, message: "The server cannot be reached." });
      } finally {
        clearTimeout(timer);
      }
    };

    const token = await credential(refused);
    if (auth.user?.uid !== uid) throw unsent(USER_CHANGED, "The user has changed.");
    const session = !token && globalThis.document ? await jsonOf<{ csrf?: string }>(await reach("session", {})) : {};
    const login: Record<string, string> = token ? { Authorization: `Bearer ${token}` } : { "X-CSRF-Token": session.csrf ?? "" };
    const answer = await reach(path, { ...sent, headers: { ...login, ...sent.headers } });
    if (answer.ok) return answer;

    const error = errorOfAnswer(await jsonOf(answer).catch(() => null), answer.status, answer.statusText);
    if (error.status === 401 && token && uid && !refused) return send(url, path, sent, token);
    throw error;
  };
  return (path, sent) => servers.each((url) => send(url, path, sent));
}

async function upload(context: FilesContext, content: Blob, options: UploadOptions): Promise<StoredFile> {
  if (!(content instanceof Blob)) throw misuse("`upload` takes a File or a Blob.");
  const { name = (content as File).name, type = content.type, table, column, db = table && context.db, signal, onProgress } = options;
  const sender = senderOf(context);
  const send = (path: string, sent: Sent): Promise<Answer> => sender(path, { signal, timeoutMs: PATIENCE * context.timeoutMs, ...sent });
  const start = `files?${queryOf({ name, type, db, table, column })}`;
  const { size } = content;
  if (size <= PIECE_BYTES_MIN) {
    const file = await jsonOf<StoredFile>(await persist(context, () => send(start, { method: "POST", body: content })));
    onProgress?.(size, size);
    return file;
  }

  // A browser hides a refusal that arrives while it is sending, so this request has no body.
  const created = await persist(context, () => send(start, { method: "POST", headers: { ...TUS, "Upload-Length": String(size) } }));
  const path = `files/uploads/${created.headers.get("Location")!.split("/").pop()}`;
  let [offset, pieceBytes] = [0, PIECE_BYTES_MIN];
  const advance = async (isRepeated: boolean): Promise<Answer> => {
    if (isRepeated) {
      const status = await send(path, { method: "GET" });
      pieceBytes = PIECE_BYTES_MIN;
      if (offsetOf(status) !== offset) return status;
    }
    const began = Date.now();
    const headers = { ...TUS, "Upload-Offset": String(offset), "Content-Type": "application/offset+octet-stream" };
    const answer = await send(path, { method: "PATCH", headers, body: content.slice(offset, offset + pieceBytes) });
    if (Date.now() - began < PIECE_MS) pieceBytes = Math.min(pieceBytes * 2, PIECE_BYTES_MAX);
    return answer;
  };

  try {
    while (offset < size) {
      offset = offsetOf(await persist(context, advance));
      onProgress?.(offset, size);
    }
    return await jsonOf<StoredFile>(await persist(context, () => send(path, { method: "GET" })));
  } catch (error) {
    // If this fails too, the upload expires.
    await sender(path, { method: "DELETE", timeoutMs: context.timeoutMs }).catch(() => {});
    throw error;
  }
}

/** Repeats a step of an upload for as long as a write is repeated. */
async function persist<T>({ timeoutMs }: FilesContext, step: (isRepeated: boolean) => Promise<T>): Promise<T> {
  let deadline: number | undefined;
  for (let failures = 0; ; failures++) {
    try {
      return await step(failures > 0);
    } catch (error) {
      deadline ??= Date.now() + 3 * timeoutMs;
      if (!mayPass(error) || Date.now() > deadline) throw error;
      await new Promise((resolve) => setTimeout(resolve, Math.min(backoffMs(failures), PAUSE_MS_MAX)));
    }
  }
}

/** Returns a function for the URL of a file. All calls of one turn share a request. */
function createUrls(context: FilesContext): (id: string) => Promise<string> {
  let known = { login: null as string | null, until: 0, urls: new Map<string, Promise<string>>() };
  let batch: { ids: string[]; urls: Promise<string[]> } | undefined;

  const ask = async (ids: string[]): Promise<string[]> => {
    await Promise.resolve();
    if (batch?.ids === ids) batch = undefined;
    const sent = { method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify({ ids }), timeoutMs: context.timeoutMs };
    const response = await senderOf(context)("files/urls", sent);
    const { urls } = await jsonOf<{ urls: string[] }>(response);
    // The server's URL may have a path of its own.
    return urls.map((url) => new URL(url.replace("/api/files/", ""), response.url).href);
  };

  return async (id) => {
    const login = await context.credential();
    if (known.login !== login || Date.now() > known.until || known.urls.size > KNOWN_URLS_MAX) known = { login, until: Date.now() + KNOWN_URL_MS, urls: new Map() };
    const { urls } = known;
    if (!urls.has(id)) {
      if (!/^[\da-f-]{36}$/.test(id)) throw misuse("Expected a file of the server.");
      const ids = batch && batch.ids.length < URLS_PER_REQUEST_MAX ? batch.ids : [];
      if (ids !== batch?.ids) batch = { ids, urls: ask(ids) };
      const position = ids.push(id) - 1;
      const url = batch.urls.then((all) => all[position]!);
      urls.set(id, url);
      url.catch(() => urls.delete(id));
    }
    return urls.get(id)!;
  };
}
