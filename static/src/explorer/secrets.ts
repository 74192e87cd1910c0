/** A name with the word, unless its end shows that it is about a password and does not hold one, as `password_changed_at` does. */
const PASSWORD_NAME = /passw(?!ord(?:\w*_(?:at|on)|_?(?:changed|updated|expires|expiry|required|policy|length|attempts)(?:at)?)\b)/i;
/** Where a password can stand: in a string, a number or a comment, or in SQL about a user even without quotes. */
const VALUE = /["'`$#]|\b\d|--|\/[/*]|\b(?:create|alter)\s+(?:user|role)\b/i;
/** Other signs: SQL that sets credentials, the options of `r.http` for them, and a login in a URL. */
const SIGNS = [/\bidentified\s+by\b|\b(?:create|alter)\s+storage\b|\bcredentials\b/i, /\bhttp\s*\([^]*\b(?:auth|header)\b/, /:\/\/[^/\s]*@/];

/** Whether the text of a query may contain a password, so that the browser must not store it. */
export function mayContainPassword(text: string): boolean {
  return (PASSWORD_NAME.test(text) && VALUE.test(text)) || SIGNS.some((sign) => sign.test(text));
}
