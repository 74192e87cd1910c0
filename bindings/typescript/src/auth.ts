/** Logins. */

import type { Connection } from "./connection.js";
import { misuse, PhotonError, UNREACHABLE, VERIFICATION_REQUIRED } from "./error.js";
import type { RequestOptions } from "./http.js";
import { requestWithin } from "./servers.js";
import { readItem, type Session, storageOf, type Tokens, type User } from "./session.js";
import { toBase64 } from "./values.js";

/** The logins of a client. Its functions need no `this`. */
export interface Auth {
  /** The logged-in user. It is known at once after a reload, also without a network. */
  readonly user: User | null;
  /** Calls the listener now, and when the user changes in any tab. Returns a function that unsubscribes. */
  subscribe(listener: (user: User | null) => void): () => void;
  /**
   * A server with mail sends a code for `verifyEmail`, which creates the account, and this rejects with {@link VERIFICATION_REQUIRED}.
   * The mail links to `redirectUri`; without one, it has only the code. A server without mail creates the account, and logs in.
   */
  signUp(email: string, password: string, redirectUri?: string): Promise<User>;
  logIn(email: string, password: string): Promise<User>;
  /** Logs in as a database user, such as one of `CREATE USER`. The server must allow the origin of a page with `--cors`. */
  logInAsUser(name: string, password: string): Promise<User>;
  /** Creates an account without a password, which lasts as long as its session. */
  logInAsGuest(): Promise<User>;
  /** Logs in with an ID token that the application has got from a provider. */
  logInWithIdToken(provider: string, idToken: string): Promise<User>;
  /** Sets a new password with the code of a reset or an invitation, and logs in. */
  resetPassword(code: string, password: string): Promise<User>;
  /**
   * Goes to the login page of a provider, which returns to `redirectUri` (by default the current page
   * without its query). Outside of a browser, it only returns the URL.
   */
  logInWithProvider(provider: string, redirectUri?: string): Promise<string>;
  /** Finishes `logInWithProvider` on the page that it returns to. Returns null if the URL is not such a return. */
  finishLogin(url?: string): Promise<User | null>;
  /** Forgets the tokens and the cached results in all tabs. Rejects if no server could end the session. */
  logOut(): Promise<void>;
  /** Returns a valid access token, for example for the application's own server. */
  accessToken(): Promise<string | null>;
}

/** A login that is waiting for the provider. */
interface Pending {
  state: string;
  verifier: string;
}

const base64Url = (bytes: Uint8Array): string => toBase64(bytes).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
const randomText = (): string => base64Url(crypto.getRandomValues(new Uint8Array(32)));

/** How much longer than other requests a login may take. Checking a password is slow by design. */
export const LOGIN_PATIENCE = 6;

/** Sends a request that may be repeated at other servers. */
export function post<T>({ servers, timeoutMs }: Connection, path: string, body: object, patience = 1): Promise<T> {
  return servers.request<T>("POST", `auth/${path}`, { body }, timeoutMs * patience);
}

/** Returns the URL of `/api/auth/` at a server that has just answered. */
export async function reachable({ servers, timeoutMs }: Connection): Promise<string> {
  return servers.each(async (url) => (await requestWithin("GET", `${url}auth/jwks`, {}, timeoutMs), `${url}auth/`));
}

/** The languages that clients have chosen for their mails. Without one, a browser sends its own. */
export const languages = new WeakMap<Connection, string>();

/** Sends a request that must not be repeated, to a server that is `reachable`. */
export function sendOnce<T>(connection: Connection, method: string, url: string, options: RequestOptions): Promise<T> {
  const language = languages.get(connection);
  const headers = { ...(language && { "Accept-Language": language }), ...options.headers };
  return requestWithin<T>(method, url, { ...options, headers }, connection.timeoutMs * LOGIN_PATIENCE).catch((error: PhotonError) => {
    if (error.kind !== UNREACHABLE) throw error;
    throw new PhotonError({ kind: "OutcomeUnknown", message: "The server has not answered. The request may or may not have taken effect." });
  });
}

/** Sends a request without a login that must not be repeated. */
export async function postOnce<T = Tokens>(connection: Connection, path: string, body: object): Promise<T> {
  return sendOnce<T>(connection, "POST", (await reachable(connection)) + path, { body });
}

/** Returns the tokens of a sign-up. There are none if the address has to be confirmed first. */
function tokensOf(answer: Partial<Tokens>): Tokens {
  if (answer.access_token) return answer as Tokens;
  throw new PhotonError({ kind: VERIFICATION_REQUIRED, message: "We have sent you a mail. Confirm your address with it, and then log in." }, 202);
}

/** `cleared` resolves when the cache has forgotten the last user. */
export function createAuth(connection: Connection, session: Session, name: string, cleared: () => Promise<void>): Auth {
  const begin = async (answer: Promise<Tokens>): Promise<User> => {
    session.set(await answer);
    return session.user!;
  };
  const logIn = async (grant: object): Promise<User> => {
    await reachable(connection);
    return begin(post(connection, "token", grant, LOGIN_PATIENCE));
  };
  return {
    get user() {
      return session.user;
    },
    subscribe(listener) {
      const own = (user: User | null): void => listener(user);
      session.listeners.add(own);
      own(session.user);
      return () => void session.listeners.delete(own);
    },
    signUp: (email, password, redirectUri) => begin(postOnce(connection, "signup", { email, password, redirect_uri: redirectUri }).then(tokensOf)),
    logIn: (email, password) => logIn({ grant_type: "password", email, password }),
    async logInAsUser(user, password) {
      const { refresh_token } = await post<Tokens>(connection, "../../v1/api/auth/login", { user, password }, LOGIN_PATIENCE);
      // This answer describes the user as all later ones do.
      return logIn({ grant_type: "refresh_token", refresh_token });
    },
    logInAsGuest: () => begin(postOnce(connection, "signup", { guest: true })),
    logInWithIdToken: (provider, idToken) => logIn({ grant_type: "id_token", provider, id_token: idToken }),
    resetPassword: (code, password) => begin(postOnce(connection, "token", { grant_type: "reset_code", code, password })),
    ...providerLogins(connection, `${name} login`, begin),
    async logOut() {
      session.sync();
      const token = session.refreshToken;
      session.set(null);
      await cleared();
      if (!token) return;
      await post(connection, "logout", { refresh_token: token }).catch((error: PhotonError) => {
        // The session has already ended.
        if (error.status !== 401) throw error;
      });
    },
    accessToken: () => session.accessToken(),
  };
}

/** The authorization code flow with PKCE (RFC 7636). Its secret stays in the tab that began it. */
function providerLogins(
  connection: Connection,
  name: string,
  begin: (answer: Promise<Tokens>) => Promise<User>,
): Pick<Auth, "logInWithProvider" | "finishLogin"> {
  const storage = storageOf("sessionStorage");
  const { location, history } = globalThis as Partial<typeof globalThis>;
  let finishing: Promise<User> | undefined;
  return {
    async logInWithProvider(provider, redirectUri = location && location.origin + location.pathname) {
      if (!redirectUri) throw misuse("Outside of a browser, `logInWithProvider` needs a URL to return to.");
      if (!crypto.subtle) throw misuse("A login with a provider needs a page on HTTPS or localhost.");
      const pending: Pending = { state: randomText(), verifier: randomText() };
      const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(pending.verifier));
      const query = { provider, redirect_uri: redirectUri, code_challenge: base64Url(new Uint8Array(digest)), state: pending.state };
      const url = `${await reachable(connection)}authorize?${new URLSearchParams(query)}`;
      storage.setItem(name, JSON.stringify(pending));
      location?.assign(url);
      return url;
    },
    async finishLogin(address = location?.href) {
      const url = address ? new URL(address) : null;
      const pending = readItem<Pending>(storage, name);
      // Without the state of this tab, a link could log the user in to somebody else's account.
      if (!url || !pending?.state || url.searchParams.get("state") !== pending.state) return finishing ?? null;
      storage.removeItem(name);
      const [code, error] = [url.searchParams.get("code"), url.searchParams.get("error")];
      const reason = url.searchParams.get("error_description") ?? error;
      for (const parameter of ["code", "state", "error", "error_description"]) url.searchParams.delete(parameter);
      if (address === location?.href) history?.replaceState(history.state, "", url);
      if (!code) throw new PhotonError({ kind: "Unauthorized", message: `The login with the provider failed: ${reason}` });
      finishing = begin(postOnce(connection, "token", { grant_type: "authorization_code", code, code_verifier: pending.verifier }));
      return finishing.finally(() => (finishing = undefined));
    },
  };
}
