import { messageOf, request } from "../api/client";
import { PhotonError } from "../api/sdk";
import { recall, remember } from "../lib/storage";
import { session } from "../lib/session.svelte";
import type { PlacedQuery } from "./drafts";

export interface SavedQuery {
  name: string;
  text: string;
  /** Null for a query that an earlier version has saved. */
  database: string | null;
  /** The user who saved it. */
  owner: string;
  /** Whether the users who may read the table of saved queries see it. */
  shared: boolean;
  saved_ms: number;
}

/** Queries that earlier versions kept in the browser. */
const LOCAL = "saved";

const pathOf = (name: string): string => `saved-queries/${encodeURIComponent(name)}`;

/** Another window, or an attempt without an answer, may have deleted the query. */
function unlessGone(error: unknown): void {
  if (!(error instanceof PhotonError && error.status === 404)) throw error;
}

/** The saved queries of the user, and those that others share. They are stored in the database. */
class SavedQueries {
  list = $state.raw<SavedQuery[]>([]);
  loaded = $state(false);
  /** Number of shared queries that the server has left out of the list. */
  omitted = $state(0);
  failure = $state<string | null>(null);

  async load(): Promise<void> {
    try {
      await this.#fetch();
      await this.#moveLocal();
      this.failure = null;
    } catch (error) {
      this.failure = messageOf(error);
    }
  }

  async save(name: string, query: PlacedQuery & { shared: boolean }): Promise<void> {
    await request("PUT", pathOf(name), query);
    await this.load();
  }

  async remove({ name, owner }: SavedQuery): Promise<void> {
    await request("DELETE", `${pathOf(name)}?owner=${encodeURIComponent(owner)}`).catch(unlessGone);
    await this.load();
  }

  own(name: string): SavedQuery | undefined {
    return this.list.find((query) => query.name === name && query.owner === session.user);
  }

  mayRemove({ owner }: SavedQuery): boolean {
    return owner === session.user || session.isAdmin;
  }

  async #fetch(): Promise<void> {
    const { queries, omitted = 0 } = await request<{ queries: SavedQuery[]; omitted?: number }>("GET", "saved-queries");
    this.list = queries;
    this.omitted = omitted;
    this.loaded = true;
  }

  async #moveLocal(): Promise<void> {
    for (const { name, text } of recall<{ name: string; text: string }[]>(LOCAL, [])) {
      if (!this.own(name)) {
        await request("PUT", pathOf(name), { text });
        await this.#fetch();
      }
      remember(LOCAL, recall<{ name: string }[]>(LOCAL, []).filter((query) => query.name !== name));
    }
  }
}

export const saved = new SavedQueries();
