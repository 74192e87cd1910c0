import { router } from "../lib/router.svelte";
import { recall, remember } from "../lib/storage";
import { equalJson } from "../lib/values";
import type { TableName } from "../table/edits";
import { parseState, printState, type Filter, type GridState, type SortKey } from "./address";
import type { Condition } from "./conditions";
import { DEFAULT_LAYOUT, isArranged, renameAll, type Layout } from "./layout";

/** The filter, order and columns of the open table, which are stored in the address. */
export class GridSettings {
  readonly #state = $derived(parseState(router.route.parameters));
  /** The columns for addresses without any. */
  #remembered = $state.raw(DEFAULT_LAYOUT);
  readonly #storageName: string;
  // The texts keep the identity of the filter and the order while other settings change, so that nothing reloads.
  readonly #filterText = $derived(JSON.stringify(this.#state.filter));
  readonly #sortText = $derived(JSON.stringify(this.#state.sort));

  readonly filter = $derived(JSON.parse(this.#filterText) as Filter);
  readonly sort = $derived(JSON.parse(this.#sortText) as SortKey[]);
  readonly layout = $derived(isArranged(this.#state.layout) ? this.#state.layout : this.#remembered);
  readonly damaged = $derived(this.#state.damaged);

  constructor(readonly place: TableName) {
    this.#storageName = `columns.${place.database}.${place.table}`;
    this.#remembered = recall(this.#storageName, DEFAULT_LAYOUT);
  }

  /** The parameters of the address, after a change. */
  parameters(change: Partial<GridState> = {}): string[][] {
    return printState({ filter: this.filter, sort: this.sort, layout: this.layout, ...change });
  }

  /** Returns the filter with further conditions. */
  narrowed(...added: Condition[]): Filter {
    const kept = this.filter.conditions.filter((old) => !added.some((condition) => equalJson({ ...old }, { ...condition })));
    return { ...this.filter, conditions: [...kept, ...added] };
  }

  setFilter(filter: Filter): void {
    router.go(router.route.path, this.parameters({ filter }));
  }

  setSort(sort: SortKey[]): void {
    router.go(router.route.path, this.parameters({ sort }));
  }

  /** Follows a change of the design. What concerns a column whose new name is null is removed. */
  rename(names: ReadonlyMap<string, string | null>): void {
    if (names.size === 0) return;
    const conditions = this.filter.conditions.flatMap((condition) => renameAll([condition.path[0] ?? ""], names).map((name) => ({ ...condition, path: condition.path.with(0, name) })));
    const sort = this.sort.flatMap((key) => renameAll([key.column], names).map((column) => ({ ...key, column })));
    const { order, hidden, pinned } = this.layout;

    this.setLayout({ order: renameAll(order, names), hidden: renameAll(hidden, names), pinned: renameAll(pinned, names) });
    router.replace(this.parameters({ filter: { ...this.filter, conditions }, sort }));
  }

  /** Unlike a filter or an order, this adds no step to the browser's history. */
  setLayout(layout: Layout): void {
    this.#remembered = layout;
    remember(this.#storageName, layout);
    router.replace(this.parameters({ layout }));
  }
}
