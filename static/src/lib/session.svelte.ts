import { tick } from "svelte";
import { fetchSession, messageOf, postLogin, postLogout, setCsrfToken, whenUnauthorized } from "../api/client";
import { SYSTEM_DATABASE, TREE_DATABASE } from "../api/reql";
import { socket } from "../api/socket";
import type { SessionAnswer } from "../api/types";
import { ADMIN, allows, type Right, type Scope } from "../users/permissions";
import { claimStorage, releaseStorage, whenOwnerLeaves } from "./storage";
import { confirmLeaving, hasUnsaved } from "./unsaved.svelte";

/** The current user with its permissions. */
class Session {
  answer = $state.raw<SessionAnswer | null>(null);
  /** The reason if the server cannot be reached. */
  failure = $state<string | null>(null);
  readonly known = $derived(this.answer !== null);
  readonly open = $derived(this.answer?.user != null);
  readonly user = $derived(this.answer?.user ?? "");
  readonly role = $derived(this.user === ADMIN ? "system" : (this.answer?.role ?? null));
  /** Whether the user has all permissions. */
  readonly isAdmin = $derived(this.role === "system");
  /** Whether row rules apply to the user, who then cannot use these pages. */
  readonly isRestricted = $derived(this.role === "user");
  /** Whether the user may manage keys, providers and the settings of logins. */
  readonly managesCredentials = $derived(this.isAdmin || this.role === "dba");
  readonly managesAccounts = $derived(this.managesCredentials || this.role === "service");
  /** Whether the user may run queries as any other. */
  readonly actsAsOthers = $derived(this.managesAccounts);
  /** Whether the user can log out. */
  readonly closable = $derived(this.answer?.csrf != null);
  readonly server = $derived(this.answer?.server ?? { name: "", id: "", version: "" });
  readonly permissions = $derived(this.answer?.permissions ?? []);
  /** Whether the user may read some trees. */
  readonly seesTrees = $derived(this.may("read", { database: TREE_DATABASE }) || this.permissions.some(({ database, permissions }) => database === TREE_DATABASE && permissions.read));

  readonly #reload = (): void => void this.load();
  /** `used` once the pages have been open. They serve only one user, and are loaded again for the next. */
  #page: "fresh" | "used" | "ending" = "fresh";

  constructor() {
    whenUnauthorized(this.#reload);
    whenOwnerLeaves(() => void this.#restart());
    // The back button can bring back a page that has missed a logout.
    addEventListener("pageshow", ({ persisted }) => {
      if (persisted) this.#reload();
    });
  }

  may(right: Right, scope: Scope): boolean {
    return this.isAdmin || allows(this.permissions, right, scope, this.role);
  }

  /** Whether the user may read some system tables. */
  sees(...tables: string[]): boolean {
    return tables.every((table) => this.may("read", { database: SYSTEM_DATABASE, table }));
  }

  async load(): Promise<void> {
    try {
      const answer = await fetchSession();
      // The login page would replace a form with its changes. The user can log in in another tab instead.
      if (answer.user == null && hasUnsaved()) addEventListener("focus", this.#reload, { once: true });
      else this.#take(answer);
      this.failure = null;
    } catch (error) {
      this.failure = messageOf(error);
    }
  }

  async login(user: string, password: string, code: string | null): Promise<void> {
    this.#take(await postLogin(user, password, code));
  }

  async logout(): Promise<void> {
    if (!confirmLeaving()) return;
    await postLogout();
    releaseStorage();
    await this.#restart();
  }

  /** Loads the page again, so that no result, text or list of the previous user stays in memory. */
  async #restart(): Promise<void> {
    // The address may contain a query or a filter.
    if (this.#page === "used") history.replaceState(null, "", location.pathname);
    this.#page = "ending";
    socket.close();

    // An open form could hold up the reload with a question.
    this.answer = null;
    await tick();
    location.reload();
  }

  #take(answer: SessionAnswer): void {
    if (this.#page === "ending") return;
    if (answer.user != null) {
      if (!claimStorage(answer.user)) {
        void this.#restart();
        return;
      }
      this.#page = "used";
    }

    // An open socket keeps the previous login.
    if (this.answer && this.answer.csrf !== answer.csrf) socket.close();
    setCsrfToken(answer.csrf ?? null);
    this.answer = answer;
  }
}

export const session = new Session();
