/** What a client provides for its replica, whose code is in another bundle. */

import type { Connection } from "./connection.js";
import type { Files } from "./files.js";
import type { Tables } from "./plan.js";

/** The property of a client that contains its {@link ReplicaHost}. */
export const HOST = Symbol.for("photondb.host");

export interface ReplicaHost {
  /** The name of the client's data in the browser. */
  readonly name: string;
  readonly tables: Tables;
  /** Aborted when the client is closed. */
  readonly closing: AbortSignal;
  /** Called with the uid of a user who has deleted their account, after the logout. */
  readonly erasureListeners: Set<(uid: string) => void>;
  /** Whether it has a user or a key, or may connect without. */
  hasCredential(): boolean;
  /** The files of the server. `token` may replace the client's login. */
  files(token: () => string | undefined): Files;
  /** Returns a connection that follows the client's login until `signal` is aborted. `token` may replace that login. */
  connect(token: () => string | undefined, signal: AbortSignal): Connection;
}

/** The object stores of a replica: the server's rows, the user's own writes, and the last changes for other tabs. */
export const STORES = ["received", "own", "changes"] as const;

export const replicaName = (client: string, uid: string): string => `${client} replica ${uid}`;

/** Deletes the server's rows from a replica, if it exists. Its outbox stays, unless `stores` has it. */
export function forgetRows(name: string, stores: readonly string[] = ["received", "changes"]): Promise<void> {
  return new Promise<unknown>((resolve) => {
    const opening = indexedDB.open(name);
    opening.onupgradeneeded = () => opening.transaction!.abort();
    opening.onerror = (event) => (event.preventDefault(), resolve(event));
    opening.onsuccess = () => {
      const transaction = opening.result.transaction(STORES, "readwrite");
      for (const store of stores) transaction.objectStore(store).clear();
      // Makes other tabs load everything again.
      transaction.objectStore("changes").add(null);
      transaction.oncomplete = transaction.onabort = resolve;
      opening.result.close();
    };
  }).then(
    () => {},
    // Without IndexedDB, there are no rows.
    () => {},
  );
}

/** Deletes a replica with its outbox. It is emptied first, because a frozen tab can put off the deletion. */
export async function eraseReplica(name: string): Promise<void> {
  await forgetRows(name, STORES);
  await new Promise<unknown>((resolve) => {
    const deletion = indexedDB.deleteDatabase(name);
    deletion.onsuccess = deletion.onerror = deletion.onblocked = resolve;
  }).catch(() => {});
}
