/** What users do with their own accounts, and with the codes that they get by mail. */

import { type Auth, languages, LOGIN_PATIENCE, postOnce, reachable, sendOnce } from "./auth.js";
import type { Connection } from "./connection.js";
import { misuse, type PhotonError, unsent } from "./error.js";
import { USER_CHANGED } from "./once.js";
import { type Session, storageOf, type Tokens, type User } from "./session.js";

/** What the link in a mail asks for. Its code is for `verifyEmail` or `resetPassword`. */
export interface MailLink {
  action: "verify" | "reset";
  code: string;
  /** Whether the reset is an invitation, and so sets the first password of a new account. */
  invited?: true;
}

/** A login of the user on some device. Times are in ISO 8601. */
export interface AccountSession {
  id: string;
  /** Whether it is the session of this client. */
  current: boolean;
  user_agent: string | null;
  created_at: string;
  last_used_at: string;
  expires_at: string;
}

/** The second factor of the user. */
export interface SecondFactor {
  enabled: boolean;
  recovery_codes_left: number;
  /** Only in the answer that creates them. Each can stand in for a code once. */
  recovery_codes?: string[];
}

/**
 * The `auth` of a client: its logins, and the user's own account. A `redirectUri` is the page that a mail links to. It must
 * be among the server's `redirect_urls`; without one, the mail has only the code. A wrong password has the status 403.
 */
export interface AccountAuth extends Auth {
  /**
   * Returns what the link in a mail asks for, or null if the URL is not such a link. It removes the code from the page's
   * address, so only the first call finds it there.
   */
  takeMailLink(url?: string): MailLink | null;
  /**
   * Confirms an address with the code of a mail, and returns the address. It gives no login. It needs the login or the password
   * of whoever has asked for the address, and else has the status 403.
   */
  verifyEmail(code: string, password?: string): Promise<string>;
  /** Sends a mail with a code for `logInWithCode`, if the server has the setting `login_links`. This device remembers the address. */
  sendLoginLink(email: string, redirectUri?: string): Promise<void>;
  /** Like `takeMailLink`, for such a mail. `email` is null on another device, where the user has to type it. */
  takeLoginLink(url?: string): { code: string; email: string | null } | null;
  /** Never take `email` from a URL: anybody could then send a link that logs its reader into the sender's account. */
  logInWithCode(email: string, code: string): Promise<User>;
  /** Mails an invitation in the user's name. It needs a verified address, and the server's setting `invitations`. */
  invite(email: string, options?: { redirectUri?: string; message?: string; language?: string }): Promise<void>;
  /** Chooses the language of mails, such as `de`, in place of the browser's. The account of a logged-in user keeps it. */
  setLanguage(language: string): Promise<void>;
  /** Sends another mail to verify the user's address. */
  sendVerification(redirectUri?: string): Promise<void>;
  /** Sends a mail with a code for `resetPassword`. The answer does not reveal whether the address has an account. */
  sendPasswordReset(email: string, redirectUri?: string): Promise<void>;
  /** Ends the sessions on all other devices. All tabs stay logged in. */
  changePassword(currentPassword: string, password: string): Promise<User>;
  /** Returns null if the address changes only when it is confirmed, which is so on every server that sends mail. */
  changeEmail(email: string, password: string, redirectUri?: string): Promise<User | null>;
  /** Turns a guest into a member with the same uid and data. Returns null if the address has to be confirmed first, as on every server that sends mail. */
  upgradeGuest(email: string, password: string, redirectUri?: string): Promise<User | null>;
  /** Asks the server for the current state of the user. A client with an open connection learns of changes by itself. */
  reloadUser(): Promise<User | null>;
  sessions(): Promise<AccountSession[]>;
  /** Ending the current session logs the user out. */
  endSession(id: string): Promise<void>;
  endOtherSessions(): Promise<void>;
  secondFactor(): Promise<SecondFactor>;
  /**
   * Creates a secret for an authenticator app. Show `uri` as a QR code. The factor counts after its first `verifySecondFactor`.
   * The password is needed as for `deleteAccount`, and `issuer` is the name that the app shows.
   */
  setUpSecondFactor(password?: string, issuer?: string): Promise<{ secret: string; uri: string }>;
  /** Raises the session with a code of the app, or a recovery code. A wrong one has the status 403, and too many have 429. */
  verifySecondFactor(code: string): Promise<SecondFactor>;
  /** Replaces all recovery codes. It needs no code within ten minutes of the last one. */
  renewRecoveryCodes(code?: string): Promise<SecondFactor>;
  /** It needs a code as `renewRecoveryCodes` does. */
  removeSecondFactor(code?: string): Promise<void>;
  /**
   * Erases the account and the rows that it owns, and this device's tokens, cached results, replica and pending writes.
   * Guests need no password. Users of a provider need none either, but must have logged in within the last ten minutes.
   */
  deleteAccount(password?: string): Promise<void>;
}

type Headers = Record<string, string>;

/** Sends a request with the user's access token, and again with a new one if the server refuses that. */
async function asUser<T>(session: Session, send: (headers: Headers) => Promise<T>, uid: string | undefined): Promise<T> {
  const attempt = async (refused?: string): Promise<T> => {
    const token = await session.accessToken(refused);
    if (!token) throw unsent("Unauthorized", "No user is logged in.");
    if (session.user?.uid !== uid) throw unsent(USER_CHANGED, "The user has changed.");
    return send({ Authorization: `Bearer ${token}` }).catch((error: PhotonError) => {
      if (error.status !== 401 || refused) throw error;
      return attempt(token);
    });
  };
  return attempt();
}

/** Returns the parameters of a link with one of these actions, and removes them from the page's address. */
function takeLink(actions: string[], address = globalThis.location?.href): URLSearchParams | null {
  const [page, fragment] = address?.split("#") ?? [];
  const parameters = new URLSearchParams(fragment);
  if (!parameters.get("code") || !actions.includes(parameters.get("photondb_action")!)) return null;
  if (address === globalThis.location?.href) globalThis.history?.replaceState(history.state, "", page);
  return parameters;
}

function takeMailLink(url?: string): MailLink | null {
  const link = takeLink(["verify", "reset"], url);
  if (!link) return null;
  return { action: link.get("photondb_action") as MailLink["action"], code: link.get("code")!, ...(link.has("invited") && { invited: true }) };
}

/** A link opens in a new tab, so its address waits in the storage that all tabs share. */
function loginLinks(connection: Connection, session: Session): Pick<AccountAuth, "sendLoginLink" | "takeLoginLink" | "logInWithCode"> {
  const storage = storageOf("localStorage");
  const name = "photondb-login-address";
  return {
    async sendLoginLink(email, redirectUri) {
      await postOnce(connection, "login-link", { email, redirect_uri: redirectUri });
      try {
        storage.setItem(name, email);
      } catch {
        // The storage is full, so the user types the address again.
      }
    },
    takeLoginLink(url) {
      const link = takeLink(["login"], url);
      return link && { code: link.get("code")!, email: storage.getItem(name) };
    },
    async logInWithCode(email, code) {
      session.set(await postOnce(connection, "token", { grant_type: "login_code", email, code }));
      storage.removeItem(name);
      return session.user!;
    },
  };
}

/** Adds the account's functions to `auth`. `erase` logs a user out, and deletes what the device keeps of them. */
export function withAccount(auth: Auth, connection: Connection, session: Session, erase: (uid: string) => Promise<void>): AccountAuth {
  const { servers, timeoutMs } = connection;
  /** Sends a request about the user's own account once. `around` wraps the sending. */
  const change = async <T>(method: string, path: string, body?: object, around = (send: () => Promise<T>) => send()): Promise<T> => {
    const uid = session.user?.uid;
    const url = `${await reachable(connection)}me/${path}`;
    return asUser(session, (headers) => around(() => sendOnce<T>(connection, method, url, { body, headers })), uid);
  };
  const read = <T>(path: string): Promise<T> =>
    asUser(session, (headers) => servers.request<T>("GET", `auth/me/${path}`, { headers }, timeoutMs), session.user?.uid);
  // The change has been made, so a failure is not reported. The next refresh of the tokens catches up.
  const catchUp = (): Promise<void> => session.reload().catch(() => {});
  const setAddress = (path: string) => async (email: string, password: string, redirectUri?: string) => {
    const answer = await change<Partial<User>>("POST", path, { email, password, redirect_uri: redirectUri });
    if (!answer.uid) return null;
    await catchUp();
    return answer as User;
  };
  return Object.assign(auth, {
    takeMailLink,
    ...loginLinks(connection, session),
    async invite(email, { redirectUri, message, language } = {}) {
      await change("POST", "invitations", { email, redirect_uri: redirectUri, message, language });
    },
    async setLanguage(language) {
      if (!/^[a-z]{2,3}(-[a-z\d]{1,8})*$/i.test(language)) throw misuse("A language is a tag such as `pt-BR`.");
      languages.set(connection, language);
      if (session.user) await change("POST", "language", { language });
    },
    async verifyEmail(code, password) {
      const url = `${await reachable(connection)}verify`;
      const token = await session.accessToken();
      const headers: Headers = token ? { Authorization: `Bearer ${token}` } : {};
      const { email } = await sendOnce<{ email: string }>(connection, "POST", url, { body: { code, password }, headers });
      await catchUp();
      return email;
    },
    async sendVerification(redirectUri) {
      await change("POST", "verification", { redirect_uri: redirectUri });
    },
    async sendPasswordReset(email, redirectUri) {
      await postOnce(connection, "password-reset", { email, redirect_uri: redirectUri });
    },
    async changePassword(currentPassword, password) {
      const body = { current_password: currentPassword, password };
      return (await change<Tokens>("POST", "password", body, (send) => session.replace(send, timeoutMs * LOGIN_PATIENCE))).user;
    },
    changeEmail: setAddress("email"),
    upgradeGuest: setAddress("signup"),
    async reloadUser() {
      await session.reload();
      return session.user;
    },
    sessions: async () => (await read<{ items: AccountSession[] }>("sessions")).items,
    async endSession(id) {
      // These would be the path of all other sessions, or another one.
      if (/^\.*$/.test(id)) throw misuse("`endSession` needs the id of a session.");
      await change("DELETE", `sessions/${encodeURIComponent(id)}`);
      await catchUp();
    },
    async endOtherSessions() {
      await change("DELETE", "sessions");
    },
    secondFactor: () => read("second-factor"),
    setUpSecondFactor: (password, issuer) => change("POST", "second-factor", { password, issuer }),
    async verifySecondFactor(code) {
      const factor = await change<SecondFactor>("POST", "second-factor/verify", { code });
      await catchUp();
      return factor;
    },
    renewRecoveryCodes: (code) => change("POST", "second-factor/recovery-codes", { code }),
    async removeSecondFactor(code) {
      await change("POST", "second-factor/remove", { code });
      await catchUp();
    },
    async deleteAccount(password) {
      const uid = session.user?.uid;
      await change("POST", "delete", { password });
      await erase(uid!);
    },
  } satisfies Omit<AccountAuth, keyof Auth>);
}
