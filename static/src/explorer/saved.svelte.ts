import { messageOf, request } from "../api/client";
import { recall, remember } from "../lib/storage";
import { session } from "../lib/session.svelte";

export interface SavedQuery {
  name: string;
  text: string;
  /** The user who saved it. */
  owner: string;
  /** Whether the users who may read the table of saved queries see it. */
  shared: boolean;
  saved_ms: number;
}

/** Queries that earlier versions kept in the browser. */
const LOCAL = "saved";

const pathOf = (name: string): string => `saved-queries/${encodeURIComponent(name)}`;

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

  async save(name: string, text: string, shared: boolean): Promise<void> {
    await request("PUT", pathOf(name), { text, shared });
    await this.#fetch();
  }

  async remove({ name, owner }: SavedQuery): Promise<void> {
    await request("DELETE", `${pathOf(name)}?owner=${encodeURIComponent(owner)}`);
    await this.#fetch();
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
      if (!this.own(name)) await this.save(name, text, false);
      remember(LOCAL, recall<{ name: string }[]>(LOCAL, []).filter((query) => query.name !== name));
    }
  }
}

export const saved = new SavedQueries();
