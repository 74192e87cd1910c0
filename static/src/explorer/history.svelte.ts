import { recall, remember, whenStoredElsewhere } from "../lib/storage";
import { isSameQuery } from "./drafts";
import { mayContainPassword } from "./secrets";

export interface HistoryEntry {
  text: string;
  /** Missing in the entries of earlier versions. */
  database?: string;
  at_ms: number;
  time_ms: number | null;
  /** Number of rows; null if the query has no result. */
  rows: number | null;
  /** Whether it is a changefeed, which has no number of rows. */
  live?: boolean;
  /** Whether the text is from a closed tab, and was not run. */
  draft?: boolean;
  /** Whether it was stopped, lost its answer or was done in part. */
  unfinished?: boolean;
}

const STORED = "history";
/** Maximum number of queries in the history. */
const HISTORY_MAX = 500;
/** Maximum length of a stored query, because browsers limit the storage of a page. */
const TEXT_LENGTH_MAX = 20_000;

const isStorable = ({ text }: HistoryEntry): boolean => text.length <= TEXT_LENGTH_MAX && !mayContainPassword(text);
const withEntry = (entry: HistoryEntry, entries: HistoryEntry[]): HistoryEntry[] => [entry, ...entries.filter((other) => !isSameQuery(other, entry))].slice(0, HISTORY_MAX);

/** The latest queries of all windows of the browser. Those that cannot be stored last only as long as the page. */
class QueryHistory {
  #stored = $state.raw(recall<HistoryEntry[]>(STORED, []));
  #unstored = $state.raw<HistoryEntry[]>([]);
  readonly entries = $derived([...this.#unstored, ...this.#stored].sort((left, right) => right.at_ms - left.at_ms));

  constructor() {
    whenStoredElsewhere(STORED, () => (this.#stored = recall<HistoryEntry[]>(STORED, [])));
  }

  note(entry: HistoryEntry): void {
    // The event about another window's entry may still be on its way.
    const entries = withEntry(entry, recall<HistoryEntry[]>(STORED, []));
    if (isStorable(entry) && remember(STORED, entries)) this.#stored = entries;
    else this.#unstored = withEntry(entry, this.#unstored);
  }

  clear(): void {
    this.#stored = [];
    this.#unstored = [];
    remember(STORED, []);
  }
}

export const queryHistory = new QueryHistory();
