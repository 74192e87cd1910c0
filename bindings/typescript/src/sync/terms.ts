/** Reads the arguments of terms. A replica refuses what it cannot evaluate, so that no result differs from the server's. */

import type { Json } from "../connection.js";
import { misuse, type PhotonError } from "../error.js";
import { TERMS as T } from "../terms.js";
import { isDocument, mapValues } from "../values.js";
import { isTerm, MAKE_ARRAY, type Term, type Wire } from "../wire.js";

const DATUM = 1;
const NAMES = new Map<number, string>(Object.entries(T).map(([name, { id }]) => [id, `\`${name}\``]));

export function unsupported(wire: Wire | undefined): PhotonError {
  const name = Array.isArray(wire) ? (NAMES.get(wire[0]) ?? "a function") : "this argument";
  return misuse(`A replica cannot evaluate ${name} here. Compute it in JavaScript, or ask the server.`);
}

/** Returns the options of a term, and refuses others. */
export function optionsOf([id, , options = {}]: Term, ...known: string[]): Record<string, Wire | undefined> {
  const other = Object.keys(options).find((name) => !known.includes(name));
  if (other !== undefined) throw misuse(`A replica has no option \`${other}\` for ${NAMES.get(id)}.`);
  return options;
}

/** Returns a value as it is stored. `compute` evaluates the terms within it. */
export function valueOf(wire: Wire | undefined, compute?: (term: Term) => Json): Json {
  if (wire === undefined || typeof wire === "symbol") throw unsupported(wire);
  if (!Array.isArray(wire)) return isDocument(wire) ? mapValues(wire, (field) => valueOf(field, compute)) : wire;
  if (wire[0] === MAKE_ARRAY) return wire[1].map((element) => valueOf(element, compute));
  if (!compute) throw unsupported(wire);
  return compute(wire);
}

/** Converts a term of the server, which leaves out empty arguments, and marks arrays and objects as data. */
export function wireOf(json: Json): Wire {
  if (!Array.isArray(json)) return isDocument(json) ? mapValues(json, wireOf) : json;
  const [id, args = [], options] = json as [number, Json[]?, Record<string, Json>?];
  return id === DATUM ? literalOf(args) : [id, args.map(wireOf), options && mapValues(options, wireOf)];
}

function literalOf(value: Json): Wire {
  if (Array.isArray(value)) return [MAKE_ARRAY, value.map(literalOf)];
  return isDocument(value) ? mapValues(value, literalOf) : value;
}

export function nameOf(wire: Wire | undefined): string {
  if (typeof wire !== "string") throw unsupported(wire);
  return wire;
}

export const isTable = (wire: Wire | undefined): boolean => isTerm(wire, T.table.id) && wire[2] === undefined;
