import { GraphqlRun } from "../graphql/run.svelte";
import { recall, remember } from "../lib/storage";
import { SqlRun } from "../sql/run.svelte";
import { languageOf, type Language } from "../sql/text";
import { ScriptRun } from "./script.svelte";
import { mayContainPassword } from "./secrets";

export interface HistoryEntry {
  text: string;
  at_ms: number;
  time_ms: number | null;
  /** Number of rows; null if the query failed. */
  rows: number | null;
  /** Whether it is a changefeed, which has no number of rows. */
  live?: boolean;
  /** Whether the text is from a closed tab, and was not run. */
  draft?: boolean;
}

/** Maximum number of queries in the history. */
export const HISTORY_MAX = 500;
/** Maximum length of a query in the history, because browsers limit the storage of a page. */
const TEXT_LENGTH_MAX = 20_000;
const TABS_MAX = 20;
const FIRST_TEXT = 'r.db("rethinkdb").table("server_status")';

/** A tab with a query. */
export class Tab {
  text = $state("");
  readonly run = new ScriptRun();
  readonly sqlRun = new SqlRun();
  readonly graphqlRun = new GraphqlRun();
  readonly runs = { ReQL: this.run, SQL: this.sqlRun, GraphQL: this.graphqlRun };
  /** The language while the text does not show one. */
  chosenLanguage = $state<Language>("ReQL");
  readonly language = $derived(languageOf(this.text) ?? this.chosenLanguage);
  readonly title = $derived(titleOf(this.text));

  constructor(
    readonly id: number,
    text: string,
  ) {
    this.text = text;
  }
}

/** Tabs and history, which are stored in the browser. Texts with passwords last only as long as the page. */
class Notebook {
  tabs = $state.raw<Tab[]>([]);
  active = $state.raw<Tab>(new Tab(0, FIRST_TEXT));
  history = $state.raw<HistoryEntry[]>(recall<HistoryEntry[]>("history", []));
  database = $state(recall<string>("database", "test"));
  /** The uid or `auth` as which queries run; null while its input is hidden. It is not stored. */
  runAs = $state<string | null>(null);
  #nextId = 1;

  constructor() {
    const texts = recall<string[]>("tabs", [FIRST_TEXT]);
    this.tabs = (texts.length > 0 ? texts : [FIRST_TEXT]).map((text) => new Tab(this.#nextId++, text));
    this.active = this.tabs[Math.min(recall("tab", 0), this.tabs.length - 1)] ?? this.active;
  }

  /** Replaces the first query for users without permission to read the system tables. */
  begin(text: string): void {
    const [only] = this.tabs;
    if (this.tabs.length === 1 && only?.text === FIRST_TEXT) only.text = text;
  }

  open(text = ""): void {
    if (this.tabs.length >= TABS_MAX) this.close(this.tabs[0] as Tab);
    const tab = new Tab(this.#nextId++, text);
    this.tabs = [...this.tabs, tab];
    this.active = tab;
    this.keep();
  }

  /** Shows a query in the tab that already contains it, in an empty tab, or in a new one. */
  show(text: string): void {
    const tab = this.tabs.find((other) => other.text === text) ?? this.tabs.find((other) => other.text.trim() === "");
    if (!tab) {
      this.open(text);
      return;
    }
    tab.text = text;
    this.active = tab;
    this.keep();
  }

  /** Continues in a language, in a new tab if the text is in another one. */
  choose(language: Language): void {
    if ((languageOf(this.active.text) ?? language) !== language) this.open();
    this.active.chosenLanguage = language;
  }

  close(tab: Tab): void {
    const index = this.tabs.indexOf(tab);
    for (const run of Object.values(tab.runs)) run.abort();
    // The history keeps the text of a closed tab, also if it was never run.
    if (tab.text.trim() !== "" && !this.history.some(({ text }) => text === tab.text)) {
      this.note({ text: tab.text, at_ms: Date.now(), time_ms: null, rows: null, draft: true });
    }
    this.tabs = this.tabs.filter((other) => other !== tab);
    if (this.tabs.length === 0) this.tabs = [new Tab(this.#nextId++, "")];
    if (this.active === tab) this.active = this.tabs[Math.max(index - 1, 0)] as Tab;
    this.keep();
  }

  /** Stores the tabs. */
  keep(): void {
    remember("tabs", this.tabs.map(({ text }) => (mayContainPassword(text) ? "" : text)));
    remember("tab", this.tabs.indexOf(this.active));
    remember("database", this.database);
  }

  note(entry: HistoryEntry): void {
    if (entry.text.length > TEXT_LENGTH_MAX) return;
    const others = this.history.filter(({ text }) => text !== entry.text);
    this.history = [entry, ...others].slice(0, HISTORY_MAX);
    remember("history", this.history.filter(({ text }) => !mayContainPassword(text)));
  }

  clearHistory(): void {
    this.history = [];
    remember("history", []);
  }
}

/** Returns the title of a tab: the first comment, or the query without `r.` and the calls around names. */
export function titleOf(text: string): string {
  const line = text.split("\n").find((part) => part.trim() !== "")?.trim() ?? "";
  const comment = /^(?:\/\/|--|#)\s*(.+)/.exec(line)?.[1];
  const title = comment ?? line.replace(/^r\./, "").replaceAll(/(?:db|table)\(["'`]([^"'`]*)["'`]\)/g, "$1");
  return title.length > 32 ? `${title.slice(0, 31)}…` : title || "Untitled";
}

export const notebook = new Notebook();
