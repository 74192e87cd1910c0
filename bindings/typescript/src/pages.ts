/**
 * A live list that is loaded page by page. It is one live query up to a fixed key of the index, so no row is lost or doubled
 * between pages. Loading more moves that key, and replaces the rows when the longer query is complete.
 */

import type { Auth } from "./auth.js";
import type { Descriptions } from "./descriptions.js";
import { misuse, type PhotonError } from "./error.js";
import { isFinal, type Live, type LiveState } from "./live.js";
import { applyTo, chainOf, keyIn, sortKey, tableOf, type Tables } from "./plan.js";
import { TERMS as T } from "./terms.js";
import { backoffMs, notify, type Timer } from "./timers.js";
import { functionOf, type Term, type Wire } from "./wire.js";

/** The state of a paged list. While more is loaded, `data` keeps the rows so far. */
export type PagesState<Row> = LiveState<Row[]> & {
  /** Whether further rows followed when the last page was loaded. */
  hasMore: boolean;
  isLoadingMore: boolean;
};

/** A paged list. It runs while it has subscribers. */
export interface Pages<Row> {
  readonly state: PagesState<Row>;
  /** Calls the listener now and after every change. Returns a function that unsubscribes. */
  subscribe(listener: (state: PagesState<Row>) => void): () => void;
  /** Adds a page, unless one is being loaded or none follows. */
  loadMore(): void;
  /** Begins again after a failure. */
  retry(): void;
}

/** What a paged list needs of its client. */
export interface PagesContext {
  auth: Auth;
  tables: Tables;
  descriptions: Descriptions;
  run(query: Wire): Promise<unknown>;
  live(query: Wire): Live<unknown>;
  encode(value: unknown): Wire;
}

const STEPS: number[] = [T.filter, T.hasFields, T.map, T.merge, T.pluck, T.without].map((term) => term.id);
const NO_PAGE = { status: "loading", data: undefined, error: undefined, hasMore: false, isLoadingMore: false } as const;

/** A query in the order of an index, whose range can be narrowed at both ends. */
class Ordered {
  readonly table: string;
  readonly index: string;
  readonly #isAscending: boolean;
  readonly #steps: Term[];
  readonly #ordering: Term;
  readonly #range: Term;

  constructor(query: Wire, tables: Tables) {
    const chain = chainOf(query);
    const at = chain.findIndex(([id]) => !STEPS.includes(id));
    const [ordering, source] = chain.slice(at);
    const { table } = tableOf(query, tables);
    const index = ordering?.[0] === T.orderBy.id ? ordering[2]?.["index"] : undefined;
    if (!table || index === undefined || (source![0] !== T.table.id && source![0] !== T.between.id)) {
      throw misuse("`pages` needs a table or `between`, then `orderBy({index})`, and then only `filter`, `merge`, `map`, `pluck` or `without`.");
    }

    const [name, direction] = sortKey(index);
    [this.table, this.index, this.#isAscending] = [table, name, direction > 0];
    [this.#steps, this.#ordering] = [chain.slice(0, at), ordering!];
    this.#range = source![0] === T.between.id ? source! : [T.between.id, [source!, [T.minval.id, []], [T.maxval.id, []]]];
  }

  /** The rows up to a key, with all that have this key. */
  upTo(key: Wire): Term {
    return applyTo(this.#narrowed(key, !this.#isAscending, "closed"), [...this.#steps, this.#ordering]);
  }

  /** The keys of the first rows after a key. `keyOf` computes one. */
  keysAfter(key: Wire | undefined, count: number, keyOf: Wire): Term {
    const range = key === undefined ? this.#narrowed() : this.#narrowed(key, this.#isAscending, "open");
    const filters = this.#steps.slice(this.#steps.findLastIndex(([id]) => id !== T.filter.id && id !== T.hasFields.id) + 1);
    return [T.map.id, [[T.limit.id, [applyTo(range, [...filters, this.#ordering]), count]], keyOf]];
  }

  #narrowed(key?: Wire, isLower?: boolean, bound?: string): Term {
    const [id, args, options] = this.#range;
    const indexed = { ...options, index: this.index };
    return key === undefined ? [id, args, indexed] : [id, args.with(isLower ? 1 : 2, key), { ...indexed, [isLower ? "left_bound" : "right_bound"]: bound! }];
  }
}

export function createPages(context: PagesContext, query: Wire, size: number): Pages<unknown> {
  if (!Number.isInteger(size) || size < 1) throw misuse("The `size` of a page is a whole number, 1 or more.");
  const ordered = new Ordered(query, context.tables);
  const listeners = new Set<(state: PagesState<unknown>) => void>();
  let state: PagesState<unknown> = NO_PAGE;
  /** The key at which the shown rows end. */
  let end: Wire | undefined;
  /** Each ends its live query. */
  let shown: (() => void) | undefined;
  let next: (() => void) | undefined;
  let stopFollowingUser: (() => void) | undefined;
  let timer: Timer | undefined;
  /** Changes when the list begins again, so that late answers are ignored. */
  let epoch = 0;

  const set = (changed: PagesState<unknown>): void => notify(listeners, (state = changed));
  const stop = (): void => {
    epoch++;
    clearTimeout(timer);
    shown?.();
    next?.();
    shown = next = end = undefined;
  };

  /** Shows a longer query as soon as it has its rows. */
  const follow = (newEnd: Wire | undefined): void => {
    const live = context.live(newEnd === undefined ? query : ordered.upTo(newEnd));
    const hasMore = newEnd !== undefined;
    let isShown = false;
    let unsubscribe: (() => void) | undefined;
    const own = (next = () => unsubscribe?.());
    unsubscribe = live.subscribe((current) => {
      if (!isShown && current.status !== "live" && current.status !== "failed" && shown) return;
      if (!isShown) {
        shown?.();
        [isShown, shown, next, end] = [true, own, undefined, newEnd];
        state = { ...state, isLoadingMore: false };
      }
      set({ ...(current as LiveState<unknown[]>), hasMore: hasMore && current.data !== undefined, isLoadingMore: state.isLoadingMore });
    });
  };

  const load = async (failures = 0): Promise<void> => {
    const began = epoch;
    try {
      const order = await context.descriptions.orderOf(ordered.table, ordered.index);
      const keys = (await context.run(ordered.keysAfter(end, size + 1, functionOf((row) => keyIn(order, row))))) as unknown[];
      if (began === epoch) follow(keys.length > size ? context.encode(keys[size - 1]) : undefined);
    } catch (thrown) {
      const error = thrown as PhotonError;
      if (began !== epoch) return;
      if (isFinal(error)) return stop(), set({ ...NO_PAGE, status: "failed", error });
      timer = setTimeout(() => void load(failures + 1), backoffMs(failures));
      if (!shown) set({ ...NO_PAGE, error });
    }
  };
  const start = (): void => (stop(), set(NO_PAGE), void load());

  return {
    get state() {
      return state;
    },
    subscribe(listener) {
      let uid: string | null | undefined;
      stopFollowingUser ??= context.auth.subscribe((user) => uid !== (uid = user?.uid ?? null) && start());
      // A function of its own, because the same listener may subscribe twice.
      const own = (current: PagesState<unknown>): void => listener(current);
      listeners.add(own);
      own(state);
      return () => {
        listeners.delete(own);
        // React unsubscribes and subscribes again in one go, which must keep the pages.
        queueMicrotask(() => {
          if (listeners.size > 0) return;
          stopFollowingUser?.();
          stopFollowingUser = undefined;
          stop();
          state = NO_PAGE;
        });
      };
    },
    loadMore() {
      if (!state.hasMore || state.isLoadingMore) return;
      set({ ...state, isLoadingMore: true });
      void load();
    },
    retry: () => void (listeners.size > 0 && state.data === undefined && start()),
  };
}
