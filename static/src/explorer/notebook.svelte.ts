import { untrack } from "svelte";
import { GraphqlRun } from "../graphql/run.svelte";
import { recall, recallInWindow, remember, rememberInWindow } from "../lib/storage";
import { toasts } from "../lib/toasts.svelte";
import { SqlRun } from "../sql/run.svelte";
import { languageOf, type Language } from "../sql/text";
import { DEFAULT_DATABASE, isSameQuery, recallDrafts, removeDraft, storeDraft, type Draft, type PlacedQuery } from "./drafts";
import { queryHistory } from "./history.svelte";
import { stopUnseen } from "./remains";
import { ScriptRun } from "./script.svelte";
import { mayContainPassword } from "./secrets";

const TABS_MAX = 20;
const FIRST_TEXT = 'r.db("rethinkdb").table("server_status")';
const ACTIVE = "tab";

let nextId = 1;

/** A tab with a query. */
export class Tab {
  readonly id = nextId++;
  text = $state("");
  database = $state("");
  /** Why a reload would lose the text. */
  risk = $state<"password" | "storage" | null>(null);
  readonly run = new ScriptRun();
  readonly sqlRun = new SqlRun();
  readonly graphqlRun = new GraphqlRun();
  readonly runs = { ReQL: this.run, SQL: this.sqlRun, GraphQL: this.graphqlRun };
  /** The language while the text does not show one. */
  chosenLanguage = $state<Language>("ReQL");
  readonly language = $derived(languageOf(this.text) ?? this.chosenLanguage);
  readonly title = $derived(titleOf(this.text));

  /** `draft` is what this window has last read from the storage, or written to it. */
  constructor(
    { text, database }: PlacedQuery,
    public draft: Draft | null = null,
  ) {
    this.text = text;
    this.database = database;
  }

  keep(): void {
    const isSecret = mayContainPassword(this.text);
    const query = { text: isSecret ? "" : this.text, database: this.database };
    this.risk = isSecret ? "password" : null;
    if (this.draft && isSameQuery(this.draft, query)) return;

    const stored = storeDraft(this.draft, query);
    if (!stored) {
      // An earlier text would come back as if it were this one.
      removeDraft(this.draft);
      this.risk ??= "storage";
    }
    this.draft = stored;
  }
}

/** The tabs of the explorer, which are stored in the browser. */
class Notebook {
  tabs = $state.raw<Tab[]>([]);
  active = $state.raw(new Tab({ text: FIRST_TEXT, database: DEFAULT_DATABASE }));
  /** The uid or `auth` as which queries run; null while its input is hidden. It is not stored. */
  runAs = $state<string | null>(null);

  constructor() {
    const stored = recallDrafts().map((draft) => new Tab(draft, draft));
    // A new window begins where another has left off.
    const wanted = recallInWindow(ACTIVE) ?? String(recall(ACTIVE, ""));
    this.active = stored.find(({ draft }) => draft?.id === wanted) ?? stored[0] ?? this.active;
    this.tabs = stored.length > 0 ? stored : [this.active];
  }

  /** Replaces the first query for users without permission to read the system tables. */
  begin(text: string): void {
    const [only] = this.tabs;
    if (this.tabs.length === 1 && only?.text === FIRST_TEXT) only.text = text;
  }

  edit(change: Partial<PlacedQuery>): void {
    Object.assign(this.active, change);
    // The editor also reports from within effects, which must not depend on all tabs.
    untrack(() => this.#keep());
  }

  activate(tab: Tab): void {
    this.active = tab;
    this.#keep();
  }

  open(text = "", database = this.active.database): void {
    const [oldest] = this.tabs;
    if (oldest && this.tabs.length >= TABS_MAX) this.close(oldest);

    const tab = new Tab({ text, database });
    this.tabs = [...this.tabs, tab];
    this.activate(tab);
  }

  /** Shows a query in the tab that already contains it, in an empty tab, or in a new one. */
  show(text: string, database = this.active.database): void {
    const tab = this.tabs.find((other) => isSameQuery(other, { text, database })) ?? this.tabs.find((other) => other.text.trim() === "");
    if (!tab) return this.open(text, database);

    this.active = tab;
    this.edit({ text, database });
  }

  /** Shows a saved or earlier query in its database, and warns if it has none. */
  reopen({ text, database }: { text: string; database?: string | null }): void {
    this.show(text, database ?? undefined);
    if (!database) toasts.fail(`This query was stored without its database. Check that \`${this.active.database}\` is the right one.`);
  }

  /** Continues in a language, in a new tab if the text is in another one. */
  choose(language: Language): void {
    if ((languageOf(this.active.text) ?? language) !== language) this.open();
    this.active.chosenLanguage = language;
  }

  close(tab: Tab): void {
    const { text, database } = tab;
    for (const run of Object.values(tab.runs)) void stopUnseen(run);
    // The history keeps the text of a closed tab, also if it was never run.
    if (text.trim() !== "" && !queryHistory.entries.some((entry) => isSameQuery(entry, tab))) {
      queryHistory.note({ text, database, at_ms: Date.now(), time_ms: null, rows: null, draft: true });
    }
    removeDraft(tab.draft);

    const index = this.tabs.indexOf(tab);
    const others = this.tabs.filter((other) => other !== tab);
    const neighbour = others[Math.max(index - 1, 0)] ?? new Tab({ text: "", database });
    this.tabs = others.length > 0 ? others : [neighbour];
    this.activate(this.active === tab ? neighbour : this.active);
  }

  #keep(): void {
    for (const tab of this.tabs) tab.keep();
    const id = this.active.draft?.id ?? "";
    remember(ACTIVE, id);
    rememberInWindow(ACTIVE, id);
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
