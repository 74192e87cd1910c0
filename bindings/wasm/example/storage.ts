// Keeps the exported bytes in IndexedDB.

const NAME = "photondb-playground";

/** Waits until no other tab has the data, because each would overwrite the other's changes. Holds it until the page ends. */
export function lock(): Promise<void> {
  return new Promise((resolve, reject) => {
    if (!isSecureContext) throw new Error("This page needs HTTPS or localhost.");
    navigator.locks.request(NAME, () => new Promise(() => resolve())).catch(reject);
  });
}

/** Resolves when the transaction has committed. */
async function access<T>(work: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
  const opening = indexedDB.open(NAME);
  opening.addEventListener("upgradeneeded", () => opening.result.createObjectStore(NAME));
  await new Promise((resolve, reject) => {
    opening.addEventListener("success", resolve);
    opening.addEventListener("error", () => reject(opening.error));
  });
  const transaction = opening.result.transaction(NAME, "readwrite");
  const request = work(transaction.objectStore(NAME));
  opening.result.close();
  return new Promise((resolve, reject) => {
    transaction.addEventListener("complete", () => resolve(request.result));
    transaction.addEventListener("abort", () => reject(transaction.error));
  });
}

export const load = () => access<Uint8Array | undefined>((store) => store.get(NAME));
export const save = (bytes: Uint8Array) => access((store) => store.put(bytes, NAME));
export const clear = () => access((store) => store.clear());
