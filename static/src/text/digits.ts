/** Numbers as texts, with more digits than a double has. */
import type { Json } from "../api/types";

/** JavaScript's numbers keep so many digits. A `numeric` that may have more is stored as a text. */
export const NUMBER_DIGITS_MAX = 15;
/** The exponent is short, because its zeros are written out. */
const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,3}))?$/i;

/** Writes a number in any notation without an exponent or needless zeros. Null for other texts. */
export function plainDigits(text: string): string | null {
  const parts = DECIMAL.exec(text.trim());
  if (!parts) return null;

  const [, prefix, before = "", after = "", exponent = "0"] = parts;
  const [whole, decimals] = splitDigits(before + after, before.length + Number(exponent));
  const sign = prefix === "-" && (whole !== "0" || decimals !== "") ? "-" : "";
  return sign + whole + (decimals && `.${decimals}`);
}

/** Returns a number in any notation as a number, or as its digits if that would round it. Null for other values. */
export function exactNumber(value: Json): string | number | null {
  const digits = typeof value === "object" || !Number.isFinite(Number(value)) ? null : plainDigits(String(value));
  if (digits === null) return null;
  return digits.replaceAll(/\D/g, "").length <= NUMBER_DIGITS_MAX ? Number(digits) : digits;
}

/** Whether the nearest double is written with the same digits. */
export function fitsDouble(text: string): boolean {
  const digits = plainDigits(text);
  return digits !== null && digits === plainDigits(String(Number(text)));
}

/** Returns the digits before and after a point, which may lie outside of them, without needless zeros. */
function splitDigits(digits: string, point: number): [string, string] {
  const at = Math.max(point, 1);
  const padded = ("0".repeat(at - point) + digits).padEnd(at, "0");
  return [padded.slice(0, at).replace(/^0+(?=\d)/, ""), padded.slice(at).replace(/0+$/, "")];
}
