/** The numbers of `numeric` and `bigint` columns, which can have more digits than those of JavaScript. */

import type { Field } from "./json.js";

/** As on the server. They also bound the powers of ten that are computed here. */
const WHOLE_DIGITS_MAX = 131_072;
const SCALE_MAX = 16_383;

/** The number `units / 10^scale`. */
export interface Decimal {
  units: bigint;
  scale: number;
}

/** Reads a number, or a string that spells one. The scale is as small as possible, and may be negative. */
export function decimalOf(value: Field): Decimal | undefined {
  if (typeof value !== "string" && typeof value !== "number") return undefined;
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(String(value)) ?? [];
  const digits = whole + fraction;
  if (digits === "") return undefined;

  let end = digits.length;
  while (digits[end - 1] === "0") end--;
  if (end === 0) return { units: 0n, scale: 0 };

  const scale = end - whole.length - Number(exponent);
  return scale <= SCALE_MAX && end - scale <= WHOLE_DIGITS_MAX ? { units: BigInt(sign + digits.slice(0, end)), scale } : undefined;
}

export const digitsOf = (units: bigint): string => String(units < 0n ? -units : units);

/** The units at another scale. Halves are rounded away from zero. */
export function unitsAt({ units, scale }: Decimal, wanted: number): bigint {
  const factor = 10n ** BigInt(Math.abs(wanted - scale));
  return wanted >= scale ? units * factor : (units + (units < 0n ? -factor : factor) / 2n) / factor;
}

/** The number with exactly `scale` digits after the point. */
export function fixed(decimal: Decimal, scale: number): string {
  const units = unitsAt(decimal, scale);
  const digits = digitsOf(units).padStart(scale + 1, "0");
  return (units < 0n ? "-" : "") + (scale > 0 ? `${digits.slice(0, -scale)}.${digits.slice(-scale)}` : digits);
}

/** A string that sorts like the number. Other values stay. */
export function rankOf(value: Field): Field {
  const decimal = decimalOf(value);
  if (!decimal) return value;
  if (decimal.units === 0n) return "\0b";

  // The exponent has a fixed length. The zero byte puts all numbers before other strings, as in ReQL.
  const digits = digitsOf(decimal.units);
  const magnitude = `${digits.length - decimal.scale + 2 * WHOLE_DIGITS_MAX}${digits}`;
  return decimal.units > 0n ? `\0c${magnitude}` : `\0a${magnitude.replace(/\d/g, (digit) => String(9 - Number(digit)))}~`;
}
