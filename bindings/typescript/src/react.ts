/** React hooks. They need no provider, because a query knows its client. */

import { useCallback, useEffect, useMemo, useRef, useState, useSyncExternalStore } from "react";
import type { Auth, FileOptions, Files, LiveQuery, LiveState, Pages, PagesState, PhotonError, Presence, PresenceState, Query, StoredFile, User } from "./index.js";
import type { Sync, SyncState } from "./sync.js";

/** The state on the server, before the first result, and while the query is null. */
const LOADING = { status: "loading", data: undefined, error: undefined } as const;
const loading = (): typeof LOADING => LOADING;

interface Store<State> {
  readonly state: State;
  subscribe(listener: () => void): () => void;
  retry(): void;
}

const IDLE: Store<typeof LOADING> = { state: LOADING, subscribe: () => () => {}, retry() {} };

/** Subscribes to the store of a query. Components build their queries anew in each render, so they are compared as text. */
function useStore<Q extends Query<unknown>, State>(query: Q | null, open: (query: Q) => Store<State>): [State | typeof LOADING, () => void] {
  const text = query?.toString();
  const store = useMemo(() => (query ? open(query) : IDLE), [query?.client, text]);
  return [useSyncExternalStore<State | typeof LOADING>(store.subscribe, () => store.state, loading), store.retry];
}

/** Returns the result of a query, and renders again when it changes. Null runs nothing. */
export function useLive<T>(query: LiveQuery<T> | null): LiveState<T> & { retry(): void } {
  const [state, retry] = useStore(query, (query) => query.live());
  return useMemo(() => ({ ...state, retry }), [state, retry]);
}

const NO_PAGE = { ...LOADING, hasMore: false, isLoadingMore: false };
const NO_PAGES: Pages<never> = { state: NO_PAGE, subscribe: () => () => {}, loadMore() {}, retry() {} };

/** Returns a live list in the order of an index, which `loadMore` extends by a page. Null runs nothing. */
export function usePages<Row>(
  query: (Query<unknown> & { pages(options: { size: number }): Pages<Row> }) | null,
  { size }: { size: number },
): PagesState<Row> & Pick<Pages<Row>, "loadMore" | "retry"> {
  const pages = useMemo(() => query?.pages({ size }) ?? NO_PAGES, [query?.client, query?.toString(), size]);
  const state = useSyncExternalStore<PagesState<Row>>(pages.subscribe, () => pages.state, () => NO_PAGE);
  return useMemo(() => ({ ...state, loadMore: pages.loadMore, retry: pages.retry }), [state, pages]);
}

const ABSENT: PresenceState = { status: "ended", error: undefined };

/** Keeps a row in a table while the component is mounted, and updates it when `row` changes. With null, there is none. */
export function usePresence<Row extends object>(table: (Query<unknown> & { present(row: Row): Presence<any> }) | null, row: NoInfer<Row>): PresenceState {
  const [state, setState] = useState(ABSENT);
  const presence = useRef<Presence<Row>>(undefined);
  const sent = useRef(row);
  const auth = table?.client.auth;
  const uid = useSyncExternalStore(auth?.subscribe ?? IDLE.subscribe, () => auth?.user?.uid, () => undefined);

  useEffect(() => {
    const changes = Object.entries({ ...Object.fromEntries(Object.keys(sent.current).map((name) => [name, null])), ...row });
    const isNew = ([name, value]: [string, unknown]): boolean => JSON.stringify(value) !== JSON.stringify(sent.current[name as keyof Row] ?? null);
    presence.current?.update(Object.fromEntries(changes.filter(isNew)) as Partial<Row>);
    sent.current = row;
  }, [JSON.stringify(row)]);
  useEffect(() => {
    const own = (presence.current = table?.present(sent.current));
    own?.subscribe(setState);
    return () => own?.end();
  }, [table?.client, table?.toString(), uid]);
  return state;
}

/** The state of a query that runs once. */
export type QueryState<T> =
  /** While the query runs again, `data` is its last result. */
  | { status: "loading"; data: T | undefined; error: undefined }
  | { status: "done"; data: T; error: undefined }
  | { status: "failed"; data: undefined; error: PhotonError };

/** A read that the components with equal queries share. */
class Read {
  state: QueryState<unknown> = LOADING;
  readonly listeners = new Set<() => void>();
  readonly #query: Query<unknown>;
  readonly #unsubscribe: () => void;
  #running = new AbortController();

  constructor(query: Query<unknown>) {
    let uid: string | null | undefined;
    this.#query = query;
    this.#unsubscribe = query.client.auth.subscribe((user) => {
      if (uid === (user?.uid ?? null)) return;
      uid = user?.uid ?? null;
      this.run(undefined);
    });
  }

  run(shown: unknown): void {
    this.#running.abort();
    const { signal } = (this.#running = new AbortController());
    const set = (state: QueryState<unknown>): void => {
      if (signal.aborted) return;
      this.state = state;
      this.listeners.forEach((listener) => listener());
    };
    set(shown === undefined ? LOADING : { ...LOADING, data: shown });
    this.#query.run({ signal, readOnly: true }).then(
      (data) => set({ status: "done", data, error: undefined }),
      (error: PhotonError) => set({ status: "failed", data: undefined, error }),
    );
  }

  stop(): void {
    this.#running.abort();
    this.#unsubscribe();
  }
}

const readsByClient = new WeakMap<object, Map<string, Read>>();

function storeOf<T>(query: Query<T>): Store<QueryState<T>> {
  if (query.isWrite) throw new TypeError("`useQuery` would repeat this write. Use `useMutation`.");
  const reads = readsByClient.get(query.client) ?? new Map<string, Read>();
  readsByClient.set(query.client, reads);
  const key = query.toString();
  return {
    get state() {
      return (reads.get(key)?.state ?? LOADING) as QueryState<T>;
    },
    subscribe(listener) {
      const read = reads.get(key) ?? new Read(query);
      reads.set(key, read);
      read.listeners.add(listener);
      return () => {
        read.listeners.delete(listener);
        // StrictMode subscribes again at once.
        queueMicrotask(() => {
          if (read.listeners.size > 0 || reads.get(key) !== read) return;
          reads.delete(key);
          read.stop();
        });
      };
    },
    retry: () => reads.get(key)?.run(reads.get(key)?.state.data),
  };
}

/** Runs a read, and again when the query or the user changes. Null runs nothing. */
export function useQuery<T>(query: Query<T> | null): QueryState<T> & { refetch(): void } {
  const [state, refetch] = useStore(query, storeOf);
  return useMemo(() => ({ ...state, refetch }), [state, refetch]);
}

export interface Mutation<Arguments extends unknown[], T> {
  /** Runs the write. It does not reject: after a failure, it returns undefined and sets `error`. */
  mutate(...values: Arguments): Promise<T | undefined>;
  /** Whether a write is running. */
  isPending: boolean;
  /** The last failure since `mutate` or `reset` was called. Its `values` are what was not written. */
  error: PhotonError | undefined;
  reset(): void;
}

/** Returns a function that runs a write, or any other action, with its state. */
export function useMutation<Arguments extends unknown[], T>(action: (...values: Arguments) => Query<T> | Promise<T>): Mutation<Arguments, T> {
  const [pending, setPending] = useState(0);
  const [error, setError] = useState<PhotonError>();
  const latest = useRef(action);
  useEffect(() => void (latest.current = action));
  const mutate = useCallback(async (...values: Arguments) => {
    setPending((count) => count + 1);
    setError(undefined);
    try {
      const started = latest.current(...values);
      return await ("run" in started ? started.run() : started);
    } catch (failure) {
      setError(failure as PhotonError);
      return undefined;
    } finally {
      setPending((count) => count - 1);
    }
  }, []);
  const reset = useCallback(() => setError(undefined), []);
  return { mutate, isPending: pending > 0, error, reset };
}

/** Returns the logins of a client. `user` is undefined on the server and during hydration, and null without a login. */
export function useAuth<A extends Auth = Auth>({ auth }: { readonly auth: A }): Omit<A, "user"> & { user: User | null | undefined } {
  const user = useSyncExternalStore(auth.subscribe, () => auth.user, () => undefined);
  return useMemo(() => ({ ...auth, user }), [auth, user]);
}

/** Returns the state of a replica, with its pending and rejected writes. It is undefined until the replica has opened. */
export function useSync({ sync }: { readonly sync: Sync }): SyncState | undefined {
  return useSyncExternalStore(sync.subscribe, () => sync.current, () => undefined);
}

const URL_RETRY_MS = 2000;
/** URLs end, so a page that stays open asks again. Usually the answer is the same. */
const URL_RENEWAL_MS = 600_000;

/** Returns the URL of a file at a client or a replica. It is undefined without a file, and until the URL is known. */
export function useFileUrl(
  { auth, files }: { readonly auth: Auth; readonly files: Pick<Files, "url"> },
  file: Pick<StoredFile, "id"> | null | undefined,
  { thumbnail, download }: FileOptions = {},
): string | undefined {
  const uid = useSyncExternalStore(auth.subscribe, () => auth.user?.uid, () => undefined);
  const id = file?.id;
  const store = useMemo(() => urlStoreOf(files, id, { thumbnail, download }), [files, uid, id, thumbnail, download]);
  return useSyncExternalStore(store.subscribe, store.url, () => undefined);
}

function urlStoreOf(files: Pick<Files, "url">, id: string | undefined, options: FileOptions) {
  let current: string | undefined;
  const subscribe = (listener: () => void): (() => void) => {
    let isWanted = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const ask = async (id: string): Promise<void> => {
      try {
        const url = await files.url({ id }, options);
        // This does nothing with the URL of a server.
        if (!isWanted) return URL.revokeObjectURL(url);
        current = url;
        if (!url.startsWith("blob:")) timer = setTimeout(ask, URL_RENEWAL_MS, id);
        listener();
      } catch (error) {
        const { kind, status } = error as PhotonError;
        if (isWanted && (kind === "Unreachable" || status >= 429)) timer = setTimeout(ask, URL_RETRY_MS, id);
      }
    };
    if (id) void ask(id);
    return () => {
      isWanted = false;
      clearTimeout(timer);
      if (current) URL.revokeObjectURL(current);
      current = undefined;
    };
  };
  return { subscribe, url: () => current };
}
