import { ask, request } from "./client";
import type { Document } from "./types";

export type KeyScope = "readonly" | "read_write" | "read_write_delete";

export interface NewKey {
  name?: string | null;
  user: string;
  scope: KeyScope;
  databases?: string[] | null;
  /** ISO 8601, like all times of these routes. */
  expires_at?: string | null;
  /** What rules see as `auth`. */
  auth?: Document | null;
}

export interface ApiKey extends NewKey {
  id: string;
  created_at: string;
}

export interface Account {
  uid: string;
  provider: string;
  email: string | null;
  email_verified?: boolean;
  claims: Document;
  has_second_factor?: boolean;
  /** The language of its mails. */
  language?: string;
  /** The user of the database whose permissions it has. */
  user: string | null;
  created_at: string | null;
  deleted_at: string | null;
}

export interface AccountChange {
  email?: string;
  email_verified?: boolean;
  password?: string;
  claims?: Document;
  language?: string;
  user?: string;
}

export type ProviderKind = "google" | "github" | "azure" | "auth0" | "keycloak" | "oidc";

/** A provider. The server never returns its secrets. */
export interface Provider extends Document {
  name: string;
  kind: ProviderKind;
}

export interface AuthSettings {
  signup: boolean;
  guests: boolean;
  redirect_urls: string[];
  public_url?: string | null;
  token_lifetime_sec: number;
  verify_email: boolean;
  self_service: boolean;
  allow_common_passwords: boolean;
  login_links: boolean;
  invitations: boolean;
  mail_languages: string[];
}

/** The settings that the server omits while they have their default. */
const OMITTED_SETTINGS = { verify_email: false, self_service: true, allow_common_passwords: false, login_links: false, invitations: false, mail_languages: [] };

export interface MailState {
  mode: "smtp" | "dev" | "off";
  from: string | null;
  waiting: number;
  sent: number;
  refused: number;
  /** Why mail cannot be sent at present. */
  error: string | null;
  /** The mails of `--dev-mode`, beginning with the newest. */
  items?: { to: string; subject: string; text: string; sent_at: string }[];
}

/** What a mail says, or the template for that. */
export interface MailText {
  subject: string;
  text: string;
}

/** The templates of one kind of mail, by their languages. */
export interface MailTemplates {
  kind: string;
  variables: string[];
  built_in: Record<string, MailText>;
  custom: Record<string, MailText>;
}

/** A template that the server fills with invented values. */
export interface MailSample {
  kind: string;
  template: MailText;
}

export interface Invitation {
  id: string;
  email: string;
  /** The uid of a member, or null for a manager. */
  inviter: string | null;
  claims: Document;
  user: string | null;
  expires_at: string;
}

/** The second factor of the current user. */
export interface SecondFactor {
  enabled: boolean;
  recovery_codes_left: number;
  /** Only in the answer that creates them. */
  recovery_codes?: string[];
}

/** What an authenticator app needs. */
export interface Enrolment {
  secret: string;
  uri: string;
}

/** A page of a list, with the cursor of the next one. */
export interface Listing<T> {
  items: T[];
  next: string | null;
}

/** The restricted user whose permissions accounts have by default. The server creates it when it is needed. */
export const APP_USER = "app";

const pathOf = (list: string, name: string): string => `auth/${list}/${encodeURIComponent(name)}`;

function fetchPage<T>(list: string, parameters: Record<string, string | null>): Promise<Listing<T>> {
  const given = Object.entries(parameters).filter((entry): entry is [string, string] => Boolean(entry[1]));
  return request("GET", `auth/${list}?${new URLSearchParams(given)}`);
}

async function fetchAll<T>(list: string): Promise<T[]> {
  const items: T[] = [];
  let after: string | null = null;
  do {
    const page: Listing<T> = await fetchPage<T>(list, { after });
    items.push(...page.items);
    after = page.next;
  } while (after);
  return items;
}

export const fetchKeys = (): Promise<ApiKey[]> => fetchAll("keys");
export const createKey = (key: NewKey): Promise<ApiKey & { key: string }> => request("POST", "auth/keys", key);
export const revokeKey = (id: string): Promise<unknown> => request("DELETE", pathOf("keys", id));

export const fetchAccounts = (search: string, after: string | null, limit: number): Promise<Listing<Account>> =>
  fetchPage("accounts", { search, after, limit: String(limit) });
export const createAccount = (account: AccountChange): Promise<Account> => request("POST", "auth/accounts", account);
export const changeAccount = (uid: string, change: AccountChange): Promise<unknown> => request("PATCH", pathOf("accounts", uid), change);
export const deleteAccount = (uid: string): Promise<unknown> => request("DELETE", pathOf("accounts", uid));
export const eraseAccount = (uid: string): Promise<unknown> => request("DELETE", `${pathOf("accounts", uid)}?purge=true`);
export const restoreAccount = (uid: string): Promise<unknown> => request("POST", `${pathOf("accounts", uid)}/restore`);
export const endSessions = (uid: string): Promise<unknown> => request("DELETE", `${pathOf("accounts", uid)}/sessions`);
export const removeSecondFactorOf = (uid: string): Promise<unknown> => request("DELETE", `${pathOf("accounts", uid)}/second-factor`);
export const issueResetCode = (uid: string): Promise<{ code: string; expires_at: string }> => request("POST", `${pathOf("accounts", uid)}/reset-code`);

const OWN_FACTOR = "auth/me/second-factor";
export const fetchSecondFactor = (): Promise<SecondFactor> => request("GET", OWN_FACTOR);
export const setUpSecondFactor = (password: string, issuer: string): Promise<Enrolment> => request("POST", OWN_FACTOR, { password, issuer });
export const verifySecondFactor = (code: string): Promise<SecondFactor> => request("POST", `${OWN_FACTOR}/verify`, { code });
export const renewRecoveryCodes = (code: string | null): Promise<SecondFactor> => request("POST", `${OWN_FACTOR}/recovery-codes`, { code });
export const removeSecondFactor = (code: string | null): Promise<unknown> => request("POST", `${OWN_FACTOR}/remove`, { code });

export const fetchProviders = (): Promise<Provider[]> => fetchAll("providers");
export const storeProvider = (name: string, settings: Document): Promise<unknown> => request("PUT", pathOf("providers", name), settings);
export const removeProvider = (name: string): Promise<unknown> => request("DELETE", pathOf("providers", name));

export const fetchAuthSettings = async (): Promise<AuthSettings> => ({ ...OMITTED_SETTINGS, ...(await request<AuthSettings>("GET", "auth/settings")) });
export const changeAuthSettings = (change: Partial<AuthSettings>): Promise<unknown> => request("PATCH", "auth/settings", change);
export const rotateSigningKey = (): Promise<unknown> => request("POST", "auth/signing-keys");

export const fetchMail = (): Promise<MailState> => request("GET", "auth/mail");
export const previewMail = (sample: MailSample): Promise<MailText> => ask("auth/mail/preview", sample);
export const sendTestMail = (to: string, sample?: MailSample): Promise<MailText> => request("POST", "auth/mail/test", { to, ...sample });

export const fetchTemplates = (): Promise<MailTemplates[]> => fetchAll("mail/templates");
export const storeTemplate = (kind: string, language: string, template: MailText): Promise<unknown> => request("PUT", pathOf(`mail/templates/${kind}`, language), template);
export const removeTemplate = (kind: string, language: string): Promise<unknown> => request("DELETE", pathOf(`mail/templates/${kind}`, language));

export const fetchInvitations = (): Promise<Invitation[]> => fetchAll("invitations");
export const invite = (fields: object): Promise<Invitation> => request("POST", "auth/invitations", fields);
export const revokeInvitation = (id: string): Promise<unknown> => request("DELETE", pathOf("invitations", id));
