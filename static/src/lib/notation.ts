import type { Document, Json } from "../api/types";
import { equalJson, isDocument, printTime, typeOf } from "./values";

/**
 * Documents as text to read and edit: JSON, in which times, geometry and binary data are
 * written as ReQL writes them, for example `r.ISO8601("2026-01-31T12:00:00.000+01:00")`.
 * `printOwn` can give any part of the value another text.
 */
export function printNotation(value: Json, indent = "", printOwn?: (part: Json) => string | null): string {
  const call = printOwn?.(value) ?? printCall(value);
  if (call !== null) return call;
  const inner = `${indent}  `;
  if (Array.isArray(value)) {
    if (value.length === 0) return "[]";
    return `[\n${value.map((item) => inner + printNotation(item, inner, printOwn)).join(",\n")}\n${indent}]`;
  }
  if (!isDocument(value)) return JSON.stringify(value);
  const fields = Object.entries(value);
  if (fields.length === 0) return "{}";
  const lines = fields.map(([name, field]) => `${inner}${JSON.stringify(name)}: ${printNotation(field, inner, printOwn)}`);
  return `{\n${lines.join(",\n")}\n${indent}}`;
}

/** Writes a special value as a ReQL call. Returns null if there is no call that reproduces it exactly. */
function printCall(value: Json): string | null {
  if (!isDocument(value)) return null;
  const text = callOf(value);
  if (text === null) return null;
  try {
    return equalJson(parseNotation(text), value) ? text : null;
  } catch {
    return null;
  }
}

function callOf(value: Document): string | null {
  switch (typeOf(value)) {
    case "time":
      return `r.ISO8601("${printTime(value).replace(" ", "T").replace(/Z$/, "+00:00")}")`;
    case "binary":
      return binaryCall(String(value["data"] ?? ""));
    case "geometry":
      return geometryCall(value);
    default:
      return null;
  }
}

function binaryCall(data: string): string {
  const text = textOf(data);
  return text === null ? `Buffer.from(${JSON.stringify(data)}, "base64")` : `r.binary(${JSON.stringify(text)})`;
}

/** Returns binary data as text, or null if it is not readable text. */
export function textOf(data: string): string | null {
  try {
    const bytes = Uint8Array.from(atob(data), (character) => character.charCodeAt(0));
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return /^[^\p{Cc}\p{Cn}\p{Co}]*$/u.test(text.replaceAll(/[\n\r\t]/g, "")) ? text : null;
  } catch {
    return null;
  }
}

function geometryCall(value: Document): string | null {
  const points = (list: Json): string => (list as Json[]).map((point) => JSON.stringify(point)).join(", ");
  const coordinates = value["coordinates"];
  if (!Array.isArray(coordinates)) return null;
  switch (value["type"]) {
    case "Point":
      return `r.point(${coordinates.join(", ")})`;
    case "LineString":
      return `r.line(${points(coordinates)})`;
    case "Polygon":
      // Omit the last point, which repeats the first. `r.polygon` closes the ring.
      if (coordinates.length === 1) return `r.polygon(${points((coordinates[0] as Json[]).slice(0, -1))})`;
      return `r.geojson(${JSON.stringify({ type: "Polygon", coordinates })})`;
    default:
      return null;
  }
}

/** A syntax error with its position, counted in characters from 0. */
export class NotationError extends Error {
  constructor(
    message: string,
    readonly position: number,
  ) {
    super(message);
  }
}

/** Returns the value for the text of a number within a field of the outermost object, or throws an error that says why there is none. */
type NumberReader = (text: string, field: string | undefined) => Json;

export function parseNotation(text: string, readNumber: NumberReader = Number): Json {
  const reader = new Reader(text, readNumber);
  const value = reader.value();
  reader.end();
  return value;
}

const SPACE = /\s*/y;
const NUMBER = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const STRING = /"(?:[^"\\\u0000-\u001f]|\\.)*"/y;
/** As in queries, such a name of a field needs no quotes. */
const NAME = /[A-Za-z_$][\w$]*/y;
const WORD = /[A-Za-z_$][\w$]*(?:\.[A-Za-z_$][\w$]*)*/y;
const WORDS: Record<string, Json> = { true: true, false: false, null: null };

class Reader {
  #at = 0;
  /** The names of the fields around the position. */
  #path: string[] = [];
  #isInCall = false;

  constructor(
    readonly text: string,
    readonly readNumber: NumberReader,
  ) {}

  value(): Json {
    const start = this.#next();
    const mark = this.text[start];
    if (mark === "{") return this.#object();
    if (mark === "[") return this.#list("]");
    if (mark === '"') return this.#string();
    const number = this.#match(NUMBER);
    if (number !== null) return this.#number(number, start);
    const word = this.#match(WORD);
    if (word === null) throw this.#expected("a value");
    if (Object.hasOwn(WORDS, word)) return WORDS[word] ?? null;
    const call = Object.hasOwn(CALLS, word) ? CALLS[word] : undefined;
    if (!call) throw new NotationError(`\`${word}\` is not supported here. Supported are ${Object.keys(CALLS).join(", ")}.`, start);
    if (this.text[this.#next()] !== "(") throw this.#expected("“(”");
    this.#isInCall = true;
    const value = call(this.#list(")"));
    this.#isInCall = false;
    if (typeof value === "string") throw new NotationError(value, start);
    return value;
  }

  end(): void {
    if (this.#next() < this.text.length) throw this.#expected("the end of the text");
  }

  #number(text: string, start: number): Json {
    try {
      return this.#isInCall ? Number(text) : this.readNumber(text, this.#path[0]);
    } catch (error) {
      throw new NotationError((error as Error).message, start);
    }
  }

  #object(): Document {
    const fields: [string, Json][] = [];
    this.#at += 1;
    while (this.text[this.#next()] !== "}") {
      if (fields.length > 0) this.#comma("}");
      const name = this.text[this.#next()] === '"' ? this.#string() : this.#match(NAME);
      if (name === null) throw this.#expected("a name");
      if (this.text[this.#next()] !== ":") throw this.#expected("“:”");
      this.#at += 1;
      this.#path.push(name);
      fields.push([name, this.value()]);
      this.#path.pop();
    }
    this.#at += 1;
    return Object.fromEntries(fields);
  }

  #list(end: string): Json[] {
    const items: Json[] = [];
    this.#at += 1;
    while (this.text[this.#next()] !== end) {
      if (items.length > 0) this.#comma(end);
      items.push(this.value());
    }
    this.#at += 1;
    return items;
  }

  #comma(end: string): void {
    if (this.text[this.#at] !== ",") throw this.#expected(`“,” or “${end}”`);
    this.#at += 1;
  }

  #string(): string {
    const start = this.#at;
    const text = this.#match(STRING);
    if (text === null) throw new NotationError("this string is not closed in its line", start);
    try {
      return JSON.parse(text) as string;
    } catch {
      throw new NotationError("this string has an unknown escape", start);
    }
  }

  /** Returns the position of the next character that is not a space. */
  #next(): number {
    this.#match(SPACE);
    return this.#at;
  }

  #match(pattern: RegExp): string | null {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.text)?.[0] ?? null;
    this.#at += found?.length ?? 0;
    return found;
  }

  #expected(what: string): NotationError {
    const at = this.#next();
    const line = this.text.slice(0, at).split("\n").length;
    const found = at < this.text.length ? `found “${this.text[at]}”` : "the text ends";
    return new NotationError(`expected ${what} in line ${line}, but ${found}`, at);
  }
}

/** Converts the arguments of a call to a value. Throws if they are invalid. */
type Call = (parameters: Json[]) => Document | string;

const CALLS: Record<string, Call> = {
  "r.ISO8601": ([text]) => timeOf(text),
  "r.epochTime": ([seconds]) =>
    typeof seconds === "number" ? { $reql_type$: "TIME", epoch_time: seconds, timezone: "+00:00" } : "r.epochTime takes seconds since 1970.",
  "r.point": (parameters) => (isPoint(parameters) ? geometry("Point", parameters) : "r.point takes a longitude and a latitude in degrees."),
  "r.line": (points) =>
    points.length >= 2 && points.every(isPoint) ? geometry("LineString", points) : "r.line takes two points or more, each as [longitude, latitude].",
  "r.polygon": (points) =>
    points.length >= 3 && points.every(isPoint) ? geometry("Polygon", [closed(points)]) : "r.polygon takes three points or more, each as [longitude, latitude].",
  "r.geojson": ([value]) =>
    isDocument(value) && typeof value["type"] === "string" ? { ...value, $reql_type$: "GEOMETRY" } : "r.geojson takes an object with a type and coordinates.",
  "r.binary": ([text]) => (typeof text === "string" ? { $reql_type$: "BINARY", data: base64(text) } : "r.binary takes a string."),
  "Buffer.from": ([data, encoding]) =>
    typeof data === "string" && encoding === "base64" && /^[A-Za-z0-9+/]*={0,2}$/.test(data) && data.length % 4 === 0
      ? { $reql_type$: "BINARY", data }
      : 'Buffer.from takes base64: Buffer.from("aGk=", "base64").',
};

const TIME = /^([+-]?\d{4,6}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(Z|[+-]\d\d:?\d\d)$/;

function timeOf(text: Json | undefined): Document | string {
  const [, date = "", time = "", zone = ""] = TIME.exec(typeof text === "string" ? text : "") ?? [];
  const timezone = zone === "Z" ? "+00:00" : zone.replace(/^(...)(\d\d)$/, "$1:$2");
  const moment_ms = Date.parse(`${date}T${time}${timezone}`);
  if (Number.isNaN(moment_ms)) return 'r.ISO8601 takes a date, a time and a time zone: r.ISO8601("2026-01-31T12:00:00+01:00").';
  const rest_us = Number(/\.\d{3}(\d{1,3})/.exec(time)?.[1]?.padEnd(3, "0") ?? 0);
  return { $reql_type$: "TIME", epoch_time: rest_us === 0 ? moment_ms / 1000 : (moment_ms * 1000 + rest_us) / 1e6, timezone };
}

function isPoint(value: Json): boolean {
  return Array.isArray(value) && value.length === 2 && value.every((part) => typeof part === "number");
}

function closed(points: Json[]): Json[] {
  return equalJson(points[0], points.at(-1)) ? points : [...points, points[0] ?? null];
}

function geometry(type: string, coordinates: Json): Document {
  return { $reql_type$: "GEOMETRY", type, coordinates };
}

function base64(text: string): string {
  let bytes = "";
  for (const byte of new TextEncoder().encode(text)) bytes += String.fromCharCode(byte);
  return btoa(bytes);
}
