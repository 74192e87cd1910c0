import type { Document, Json } from "../api/types";
import { numberFrom } from "../document/fields";

const LATITUDE = /\blat(?:itude)?\b/;
const LONGITUDE = /\b(?:longitude|long?|lng)\b/;

/** Returns a point for each pair of fields such as `lat` and `lng`, or `pickupLatitude` and `pickupLongitude`. */
export function pointsIn(document: Document): Document[] {
  const longitudes = degreesIn(document, LONGITUDE);
  if (longitudes.size === 0) return [];
  return [...degreesIn(document, LATITUDE)].flatMap(([rest, latitude]) => {
    const longitude = longitudes.get(rest);
    return longitude === undefined ? [] : [{ type: "Point", coordinates: [longitude, latitude] }];
  });
}

/** Returns the numbers of the fields whose names contain a word, by the rest of their names. */
function degreesIn(document: Document, word: RegExp): Map<string, number> {
  const found = new Map<string, number>();
  for (const [name, value] of Object.entries(document)) {
    if (!/l(?:at|on|ng)/i.test(name)) continue;
    const words = name.replaceAll(/(?<=[a-z])(?=[A-Z\d])|_/g, " ").toLowerCase();
    const degrees = word.test(words) ? numberOf(value) : null;
    if (degrees !== null) found.set(words.replace(word, ""), degrees);
  }
  return found;
}

const numberOf = (value: Json): number | null => (typeof value === "number" ? value : typeof value === "string" ? numberFrom(value) : null);
