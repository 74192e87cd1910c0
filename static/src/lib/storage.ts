const PREFIX = "photondb.";
/** The name of the user to whom the stored values belong; null after a logout. */
const OWNER = "user";
/** Values without an owner may be anybody's, so only this user gets them. */
const DEFAULT_OWNER = "admin";
/** The values that outlast a login. All others, such as the texts of queries, belong to one user. */
const OF_BROWSER = new Set([OWNER, "theme", "tour", "view", "notes", "editor", "client", "document", "saved"]);

/** The user for whom this page stores values. */
let pageOwner: string | undefined;

const storedOwner = (): string | null => recall<string | null>(OWNER, DEFAULT_OWNER);

/** Reads a value from the browser's storage, or returns the fallback. */
export function recall<T>(name: string, fallback: T): T {
  try {
    const text = localStorage.getItem(PREFIX + name);
    return text === null ? fallback : (JSON.parse(text) as T);
  } catch {
    return fallback;
  }
}

/** Returns whether the value is stored. */
export function remember(name: string, value: unknown): boolean {
  // A page may still write after its user has logged out, here or in another tab.
  if (!OF_BROWSER.has(name) && storedOwner() !== pageOwner) return false;
  try {
    localStorage.setItem(PREFIX + name, JSON.stringify(value));
    return true;
  } catch {
    // The storage is full or disabled. The page works without it.
    return false;
  }
}

/** Calls a function when another window has changed a value. */
export function whenStoredElsewhere(name: string, listener: () => void): void {
  addEventListener("storage", ({ key }) => {
    if (key === PREFIX + name && storedOwner() === pageOwner) listener();
  });
}

/** Reads a text that belongs to this window. It outlasts a logout, so it must tell nothing about the user. */
export function recallInWindow(name: string): string | null {
  try {
    return sessionStorage.getItem(PREFIX + name);
  } catch {
    return null;
  }
}

export function rememberInWindow(name: string, text: string): void {
  try {
    sessionStorage.setItem(PREFIX + name, text);
  } catch {
    // The page works without it.
  }
}

/** Gives the storage to a user, or to nobody, and removes the values of any other. */
function handOver(user: string | null): "kept" | "removed" {
  const foreign = user !== null && storedOwner() === user ? [] : keysOfUser();
  for (const key of foreign) localStorage.removeItem(key);
  remember(OWNER, user);
  return foreign.length > 0 ? "removed" : "kept";
}

function keysOfUser(): string[] {
  try {
    return Object.keys(localStorage).filter((key) => key.startsWith(PREFIX) && !OF_BROWSER.has(key.slice(PREFIX.length)));
  } catch {
    return [];
  }
}

/** Removes what is stored for the user. This page stores no more. */
export function releaseStorage(): void {
  handOver(null);
}

/** Claims the storage for a user. Returns false if the page has shown or read anything of another, and so must not go on. */
export function claimStorage(user: string): boolean {
  const outcome = handOver(user);
  if (outcome === "removed") return false;
  pageOwner ??= user;
  return pageOwner === user;
}

/** Calls a function when the user of this page logs out in another tab, or another user logs in there. */
export function whenOwnerLeaves(listener: () => void): void {
  addEventListener("storage", ({ key }) => {
    if (key === PREFIX + OWNER && pageOwner !== undefined && storedOwner() !== pageOwner) listener();
  });
}
