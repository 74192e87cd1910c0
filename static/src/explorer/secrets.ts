/** Signs of a password: the word itself, the options of `r.http` for credentials, and a login in a URL. */
const SIGNS = [/passw/i, /\bhttp\s*\([^]*\b(?:auth|header)\b/, /:\/\/[^/\s]*@/];

/** Whether the text of a query may contain a password, so that the browser must not store it. */
export function mayContainPassword(text: string): boolean {
  return SIGNS.some((sign) => sign.test(text));
}
