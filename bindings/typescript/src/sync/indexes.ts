/** The indexes of the server, as far as a replica can evaluate their functions. */

import type { Json } from "../connection.js";
import { misuse } from "../error.js";
import { TERMS as T } from "../terms.js";
import { isTerm, MAKE_ARRAY, type Wire } from "../wire.js";
import { type DeclaredType, elementOf, hasArrays, hasIntervals, hasLongDecimals, hasLongNumbers, hasUntraced, measured } from "./columns.js";
import { ABSENT, bodyOf, compile, fieldNamed, isRow, WRONG_TYPE } from "./expressions.js";
import { typeOf } from "./json.js";
import type { Row, TableFacts } from "./records.js";
import { wireOf } from "./terms.js";

const KEY_TYPES = ["boolean", "number", "string", "ptype TIME", "ptype BINARY"];

export interface Index {
  name: string;
  isMulti: boolean;
  /** That of its values. */
  type: DeclaredType;
  /** Whether it finds intervals by their lengths. The server scans the table for that. */
  isByLength: boolean;
  /** The value of each entry that a row has. */
  valuesOf(row: Row): Json[];
}

export const isKey = (value: Json): boolean => (Array.isArray(value) ? value.every(isKey) : KEY_TYPES.includes(typeOf(value)));

const isField = (wire: Wire | undefined): boolean => isTerm(wire, T.bracket.id, T.getField.id) && isRow(wire[1][0]);

export function indexOf(facts: TableFacts, name: string): Index {
  // Until a server has listed the indexes, each is assumed to contain the field of its name.
  const isPlainField = name === facts.primary_key || !facts.indexes;
  const described = facts.indexes?.find((index) => index.name === name);
  if (!isPlainField && described?.kind !== "ordered") throw misuse(`The replica has no index \`${name}\`. It copies only the ordered indexes of the server whose functions this user may know.`);

  const body = described ? bodyOf(wireOf(JSON.parse(described.function) as Json)) : fieldNamed(name);
  const isMulti = described?.multi ?? false;
  const { type: computed, isMixed } = compile(body, { facts });
  // The server converts no keys for an index whose values may have several spellings.
  const type = isMixed && !hasLongNumbers(computed) && !hasUntraced(computed) ? undefined : computed;
  const isOfFields = isTerm(body, MAKE_ARRAY) ? !isMulti && body[1].length > 1 && body[1].every(isField) : isField(body);
  const isByLength = hasIntervals(type) && name !== facts.primary_key;
  const isUnknown = hasLongNumbers(type) || hasIntervals(type) || hasUntraced(type) || (isMulti && Array.isArray(type));

  // An index that only SQL can evaluate has the function null, and no entries.
  if (body === null || (isUnknown && !isOfFields) || (isByLength && (isMulti || hasArrays(type)))) throw misuse(`A replica cannot use the index \`${name}\`. Use \`filter\`, or ask the server.`);

  // The function of an index sees long numbers as they are stored.
  const expression = compile(body, { facts: { ...facts, columns: [] } });
  const valuesOf = (row: Row): Json[] => {
    try {
      const value = expression.of(row);
      return (isMulti && Array.isArray(value) ? value : [isByLength ? measured(value, type)! : value]).filter(isKey);
    } catch (error) {
      if (error !== ABSENT && error !== WRONG_TYPE) throw error;
      return [];
    }
  };
  return { name, isMulti, type: isMulti && typeof type === "string" ? elementOf(type) : type, isByLength, valuesOf };
}

/** Whether its strings are not in the order of their values. The server then scans the table for a range or an order. */
export const isOutOfOrder = ({ type }: Index): boolean => hasLongDecimals(type) || hasIntervals(type);
