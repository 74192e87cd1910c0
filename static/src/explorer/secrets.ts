/** Signs of a password: the word itself, the options of `r.http` for credentials, a login in a URL, and SQL that sets one. */
const SIGNS = [/passw|\bidentified\s+by\b|\b(?:create|alter)\s+storage\b|\bcredentials\b/i, /\bhttp\s*\([^]*\b(?:auth|header)\b/, /:\/\/[^/\s]*@/];

/** Whether the text of a query may contain a password, so that the browser must not store it. */
export function mayContainPassword(text: string): boolean {
  return SIGNS.some((sign) => sign.test(text));
}
