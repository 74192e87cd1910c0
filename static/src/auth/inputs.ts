import type { Account } from "../api/auth";
import type { Document } from "../api/types";
import { NotationError, parseNotation } from "../lib/notation";
import { isDocument } from "../lib/values";

/** Parses a JSON object. `what` begins the sentence of an error, such as "The claims". */
export function parseObject(text: string, what: string): Document {
  try {
    const value = parseNotation(text);
    if (isDocument(value)) return value;
  } catch (error) {
    if (!(error instanceof NotationError)) throw error;
    const line = text.slice(0, error.position).split("\n").length;
    throw new Error(`${what} cannot be read${text.includes("\n") ? ` in line ${line}` : ""}: ${error.message}`, { cause: error });
  }
  throw new Error(`${what} must be a JSON object.`);
}

/** Parses what rules see as `auth`: a uid, or an object with `uid` and claims. An empty text is null. */
export function parseAuth(text: string): Document | null {
  const trimmed = text.trim();
  if (trimmed === "") return null;
  if (!trimmed.startsWith("{")) return { uid: trimmed };
  const auth = parseObject(trimmed, "The auth");
  if (!Object.hasOwn(auth, "uid")) throw new Error("The auth needs the field uid, which is null for a visitor.");
  return auth;
}

/** Returns the `auth` of an account's queries. */
export function authOf({ uid, provider, claims, email, email_verified }: Account): Document {
  const verified: Document = email_verified && email ? { email: email.toLowerCase() } : {};
  return { ...verified, ...claims, uid, provider };
}

/** Splits a list whose items are separated by commas or white space. */
export function parseList(text: string): string[] {
  return text.split(/[\s,]+/).filter(Boolean);
}
