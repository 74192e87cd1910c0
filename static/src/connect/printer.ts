import type { Document, Json, Term } from "../api/types";
import { isDocument, typeOf } from "../lib/values";
import { DIALECTS, type Dialect, type DriverLanguage } from "./dialects";

/** A term as drivers send it. */
type WireTerm = [id: number, parts?: Json[], options?: Document];

const DATUM = 1;
const MAKE_ARRAY = 2;
const MAKE_OBJECT = 3;
const VARIABLE = 10;
const FUNCTION = 69;
/** Terms from this number on exist only in PhotonDB. */
const OWN_TERMS_FROM = 1000;

const setOf = (names: string): ReadonlySet<string> => new Set(names.split(" "));

/** Terms that are written as functions of `r`. */
const ON_R = setOf("js http json error random binary db dbCreate dbDrop dbList asc desc literal ISO8601 epochTime now time object args geojson point line polygon circle uuid range branch");
/** Methods that both drivers have as functions of `r`, too. */
const ALSO_ON_R = setOf("table tableCreate tableDrop tableList grant and or add sub mul div eq ne lt le gt ge union");
/** Methods that Python's driver has only on the result of `db` or `table`. */
const ON_TABLES = setOf(
  "table tableCreate tableDrop tableList grant config status wait reconfigure rebalance sync insert get getAll getIntersecting getNearest " +
    "setWriteHook getWriteHook indexCreate indexDrop indexRename indexList indexStatus indexWait",
);
/** Terms to which the drivers cannot pass options. */
const WITHOUT_OPTIONS = setOf("sum avg reduce difference");
/** Terms with options whose last argument is usually an object. */
const TAKES_OBJECT = setOf("filter insert update replace");
const PROPERTIES = setOf(
  "minval maxval monday tuesday wednesday thursday friday saturday sunday january february march april may june july august september october november december",
);

/** Writes terms as code for an official driver. */
export class Printer {
  /** Whether some code needs the `termHelper` of the dialect. */
  usesHelper = false;
  readonly #dialect: Dialect;
  readonly #terms: ReadonlyMap<Json | undefined, Term>;
  /** The numbers of the visible parameters, the outermost first. */
  #scope: Json[] = [];
  /** The position in the scope of the parameter that `r.row` means. */
  #rowParameter = 0;

  constructor(language: DriverLanguage, terms: readonly Term[]) {
    this.#dialect = DIALECTS[language];
    this.#terms = new Map(terms.map((term) => [term.id, term]));
  }

  /** Returns code on which methods of ReQL can be called. */
  query(wire: Json): string {
    return this.#receiver(withoutDatumTerms(wire));
  }

  #receiver(wire: Json): string {
    const isNative = !Array.isArray(wire) || wire[0] === MAKE_ARRAY || wire[0] === MAKE_OBJECT || wire[0] === FUNCTION;
    return isNative ? `r.expr(${this.#value(wire)})` : this.#value(wire);
  }

  #value(wire: Json): string {
    if (wire === null || typeof wire === "boolean") return this.#dialect.constant(wire);
    if (isDocument(wire)) return this.#object(wire);
    if (!Array.isArray(wire)) return JSON.stringify(wire);
    const [id, parts = [], options = {}] = wire as WireTerm;
    if (id === MAKE_ARRAY) return `[${this.#list(parts)}]`;
    if (id === MAKE_OBJECT) return this.#object(options);
    if (id === VARIABLE) return parameterName(this.#scope.lastIndexOf(parts[0] ?? null));
    return id === FUNCTION ? this.#function(parts) : this.#call(id, parts, options);
  }

  #object(fields: Document): string {
    const entries = Object.entries(fields);
    if (typeOf(fields) === "time" && fields["timezone"] === "+00:00") return `r.${this.#dialect.method("epochTime")}(${this.#value(fields["epoch_time"] ?? null)})`;
    // JavaScript's driver loses a field of the first name, and Python's takes the second for its own parameter.
    if (entries.some(([name]) => name === "__proto__" || name === "self")) return `r.object(${this.#list(entries.flat())})`;
    return `{${entries.map(([name, value]) => `${JSON.stringify(name)}: ${this.#value(value)}`).join(", ")}}`;
  }

  #function([parameters, body = null]: Json[]): string {
    const outer = this.#scope;
    const numbers = (parameters as WireTerm)[1] ?? [];
    const outerRow = this.#rowParameter;
    if (numbers.length === 1) this.#rowParameter = outer.length;
    this.#scope = [...outer, ...numbers];
    const code = this.#dialect.lambda(numbers.map((_, at) => parameterName(outer.length + at)), this.#value(body));
    this.#scope = outer;
    this.#rowParameter = outerRow;
    return code;
  }

  #call(id: number, parts: Json[], options: Document): string {
    const name = this.#terms.get(id)?.name ?? "";
    const [first = null, ...rest] = parts;
    if (name === "row") return parameterName(this.#rowParameter);
    if (PROPERTIES.has(name)) return `r.${name}`;
    if (name === "bracket") return this.#dialect.field(this.#receiver(first), this.#list(rest));
    if (name === "binary") return `r.binary(${this.#receiver(first)})`;
    if (name === "do") return `r.do(${this.#list([...rest, first])})`;
    const method = this.#dialect.method(name);
    const form = this.#formOf(id, parts, options);
    if (form === "function") return `r.${method}(${this.#list(parts, options)})`;
    if (form === "method") return `${this.#receiver(first)}.${method}(${this.#list(rest, options)})`;
    this.usesHelper = true;
    return `term(${this.#list([id, [MAKE_ARRAY, parts]], options)})`;
  }

  #formOf(id: number, parts: Json[], options: Document): "function" | "method" | "helper" {
    const term = this.#terms.get(id);
    if (!term || id >= OWN_TERMS_FROM || term.name === "format") return "helper";
    const hasOptions = Object.keys(options).length > 0;
    // JavaScript's driver would take such an argument for options.
    const endsInObject = term.options.length > 0 && isDocument(parts.at(-1)) && !TAKES_OBJECT.has(term.name) && typeOf(parts.at(-1) ?? null) !== "time";
    if (hasOptions ? WITHOUT_OPTIONS.has(term.name) : endsInObject) return "helper";
    if (ON_R.has(term.name)) return "function";
    const receiver = Array.isArray(parts[0]) ? this.#terms.get(parts[0][0])?.name : undefined;
    if (ON_TABLES.has(term.name) ? receiver === "db" || receiver === "table" : parts.length > 0 && receiver !== "args") return "method";
    const hasComputedOwner = ON_TABLES.has(term.name) && parts.length > term.arguments_min;
    return ALSO_ON_R.has(term.name) && !hasComputedOwner ? "function" : "helper";
  }

  #list(parts: Json[], options: Document = {}): string {
    const named = Object.entries(options).map(([name, value]): [string, string] => [name, this.#value(value)]);
    return [...parts.map((part) => this.#value(part)), ...(named.length > 0 ? [this.#dialect.options(named)] : [])].join(", ");
  }
}

/** The server wraps literal arrays and objects in a term, inside of which arrays are plain. Drivers do not. */
function withoutDatumTerms(wire: Json, isLiteral = false): Json {
  const convert = (part: Json): Json => withoutDatumTerms(part, isLiteral);
  if (isDocument(wire)) return Object.fromEntries(Object.entries(wire).map(([name, value]) => [name, convert(value)]));
  if (!Array.isArray(wire)) return wire;
  if (isLiteral) return [MAKE_ARRAY, wire.map(convert)];
  const [id, parts = [], options = {}] = wire as WireTerm;
  return id === DATUM ? withoutDatumTerms(parts, true) : [id, parts.map(convert), convert(options)];
}

const parameterName = (position: number): string => (position === 0 ? "row" : `row${position + 1}`);
