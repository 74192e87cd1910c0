/** Tables with every type of column and kind of index, and random queries on them. A query is a text that is both ReQL and JavaScript. */

import { seeded } from "./support.js";

const time = (seconds: number, timezone = "+00:00") => ({ $reql_type$: "TIME", epoch_time: seconds, timezone });
const bytes = (data: string) => ({ $reql_type$: "BINARY", data });
const uuid = (number: number) => `ABCDEF01-2345-4789-8BCD-${String(number).padStart(12, "0")}`;
const json = JSON.stringify;

const DECIMALS = [9, 10, "100", "10.0", -1.5, "-20", "1e2", 0, 0.1, "2.675", "-0.004"];
const BIGINTS = [9, 10, "10", -3, "9007199254740993", "10000000000000000", "-9007199254740993", "-10000000000000000"];
const TIMES = [time(5), time(86_400, "+02:00"), "2030-01-31T12:00:00.000001Z", "2030-01-31T12:00:00.000002Z", "2030-01-31 14:00:00+02:00", "1969-12-31T23:59:59.5Z"];
const UUIDS = [uuid(1), uuid(1).toLowerCase(), uuid(2).replaceAll("-", ""), uuid(3).toLowerCase()];
const ANYTHING = [0, 1, -2.5, "", "é", "😀", "\uffff", "B", true, [], [1], [1, 1, "x"], [2, null], { x: 1, y: 2 }, { x: "a" }, time(5), bytes("AQ==")];

/** The type of each field, and values that it accepts. */
const FIELDS: Record<string, [type: string | null, values: unknown[]]> = {
  flag: ["boolean", [true, false]],
  small: ["smallint", [0, 1, -7, 32_767]],
  whole: ["integer", [1, 2, 10, -40_000]],
  big: ["bigint", BIGINTS],
  single: ["real", [0.1, 1 / 3, 16_777_217, -2]],
  double: ["double precision", [0.1, 1 / 3, -2, 1e21, "infinity", "-Infinity", "NaN"]],
  price: ["numeric(8, 2)", DECIMALS],
  wide: ["numeric(30, 2)", [...DECIMALS, "12345678901234567890.125"]],
  exact: ["numeric", [...DECIMALS, "0.100000000000000000001"]],
  title: ["text", ["red fox", "Red Fox", "É", "é", "10", "9", ""]],
  short: ["varchar(3)", ["a", "😀😀😀", "a "]],
  padded: ["char(3)", ["a", "a  ", "ab     "]],
  data: ["bytea", [bytes(""), bytes("AQ=="), bytes("/w=="), bytes("A".repeat(120))]],
  document: ["json", ANYTHING],
  parsed: ["jsonb", ANYTHING],
  day: ["date", ["2030-01-31", "1969-12-31", time(86_400), time(79_200, "+02:00"), "Infinity"]],
  local: ["timestamp", [...TIMES, "2030-01-31T12:00", "2030-01-31"]],
  moment: ["timestamptz", TIMES],
  clock: ["time", ["9:30", "09:30:00", "10:00:10.250", "24:00"]],
  span: ["interval", ["P1DT90M", "P1DT1H30M", "P-14M", "P2W", "P10D", "PT336H", "PT-0.50S", "P0D"]],
  token: ["uuid", UUIDS],
  tags: ["text[]", [[], ["a"], ["a", "b", "a"], ["b", null]]],
  costs: ["numeric[]", [[], [9], ["10", 9], [10, null]]],
  bigs: ["bigint[]", [[9], ["10", "9007199254740993"]]],
  tokens: ["uuid[]", [[], UUIDS]],
  free: [null, ANYTHING],
};
const NAMES = Object.keys(FIELDS);
const MISFITS = ["2030-02-30", "25:00", "P", "abcd", 1.5, 1e40, true, [true], {}];

/** The arguments of `indexCreate` besides those on single fields, and the fields whose values make a key. */
const INDEXES: Record<string, [definition: string, fields: string[]]> = {
  pair: ["row => [row('flag'), row('whole')]", ["flag", "whole"]],
  decimal_pair: ["row => [row('flag'), row('exact')]", ["flag", "exact"]],
  span_pair: ["row => [row('flag'), row('span')]", ["flag", "span"]],
  day_pair: ["row => [row('day'), row('title').downcase()]", ["day", "title"]],
  each_token: ["row => row('tokens').default([]), {multi: true}", ["token"]],
  any_day: ["row => row('day').default('2030-01-31')", ["day"]],
  big_pair: ["row => [row('big'), row('title')]", ["big", "title"]],
  each_tag: ["row => row('tags'), {multi: true}", ["short"]],
  each_cost: ["row => row('costs'), {multi: true}", ["exact"]],
  each_free: ["row => row('free'), {multi: true}", ["free"]],
  lower: ["row => row('title').downcase()", ["title"]],
  sum: ["row => row('whole').add(row('small').default(0))", ["whole"]],
  implicit: ["r.row('small').gt(0)", ["flag"]],
  nested: ["row => row('meta')('n')", ["whole"]],
  length: ["row => row('title').count()", ["whole"]],
  once: ["row => row('serial'), {unique: true}", ["whole"]],
  words: ["row => ({text: row('title')})", ["title"]],
  near: ["row => ({vector: row('position'), dimensions: 2})", ["whole"]],
  place: ["row => r.point(row('position')(0), 0), {geo: true}", ["whole"]],
};
const ROWS = 24;

/** The kinds of primary keys: the types of their columns, and the values of a row with some number. */
const KEYS: Record<string, [type: string, value: (number: number) => unknown]>[] = [
  { id: ["numeric", (number) => number * 3] },
  { id: ["uuid", (number) => (number % 2 ? uuid(number) : uuid(number).toLowerCase())] },
  { left: ["bigint", (number) => String(number % 12)], right: ["char(4)", (number) => `${number}${number % 3 ? "" : " "}`] },
  { id: ["integer", (number) => number] },
];

export class RandomQueries {
  readonly primaryKey: string;
  readonly #key: (typeof KEYS)[number];
  readonly #random: (below: number) => number;

  constructor(seed: number) {
    this.#random = seeded(seed);
    this.#key = KEYS[seed % KEYS.length]!;
    this.primaryKey = "id" in this.#key ? "id" : "_key";
  }

  /** The queries that create and fill a table. Like all others, they call it `TABLE`. */
  setup(): string[] {
    const declared = Object.entries({ ...this.#key, ...FIELDS }).filter(([, [type]]) => type);
    const columns = declared.map(([name, [type]]) => ({ name, type, ...(name === "wide" ? { default: 7 } : {}) }));
    const options = { columns, primary_key: this.primaryKey, ...("id" in this.#key ? {} : { key_columns: Object.keys(this.#key) }) };
    const indexes = [...NAMES.map((name) => `'by_${name}', row => row('${name}')`), ...Object.entries(INDEXES).map(([name, [definition]]) => `'${name}', ${definition}`)];
    const rows = Array.from({ length: ROWS }, (_, number) => ({ ...this.#row(number), serial: number, position: [number, 1] }));
    return [`r.tableCreate('TABLE', ${json(options)})`, ...indexes.map((index) => `r.table('TABLE').indexCreate(${index})`), "r.table('TABLE').indexWait()", `r.table('TABLE').insert(${json(rows)})`];
  }

  /** A read whose order is defined. */
  read(): string {
    const last = `'${this.primaryKey}'`;
    const window = () => this.#pick(["", "", ".limit(5)", ".skip(2).limit(9)", `.limit(12).skip(1)${this.#filter()}`, ".skip(3).count()"]);
    const { name, range } = this.#index();
    const ordered = `.orderBy(${last}, {index: ${this.#directed(name)}})`;
    return `r.table('TABLE')${this.#any([
      () => `.get(${this.#keyText()})`,
      () => `${this.#selection()}.count()`,
      () => `${this.#selection()}.orderBy(${last})`,
      () => `${this.#selection()}.orderBy(${last})${window()}`,
      () => `${this.#selection()}.orderBy(${this.#directed(this.#pick(NAMES))}, ${last})${window()}`,
      () => `${ordered}${window()}`,
      () => `${range}${ordered}${window()}`,
      () => `.orderBy({index: ${this.#directed(this.#pick([this.primaryKey, "pair", "by_flag", "by_span", "by_exact", "each_tag"]))}})${window()}`,
    ])}`;
  }

  /** A read of an index that has no order. */
  search(): string {
    const number = this.#random(ROWS) + 0.25;
    return `r.table('TABLE')${this.#pick([
      ".getAll('fox', {index: 'words'}).count()",
      `.getNearest([${number}, 1], {index: 'near', maxResults: 1})('doc')`,
      `.getNearest(r.point(${number}, 0), {index: 'place', maxResults: 1})('doc')`,
    ])}`;
  }

  write(): string {
    const name = this.#pick(NAMES);
    const counted = this.#pick(["small", "big", "single", "price", "wide", "exact"]);
    const number = this.#random(ROWS + 6);
    const one = `.get(${this.#keyText()})`;
    return `r.table('TABLE')${this.#any([
      () => `.insert(${json(this.#row(number))}, {conflict: '${this.#pick(["error", "update", "replace"])}', returnChanges: true})`,
      () => `.insert(${json(this.#row(number))}, {conflict: 'update'})`,
      () => `${one}.update({${name}: ${json(this.#value(name))}}, {returnChanges: true})`,
      () => `${one}.update({${name}: ${this.#pick([...MISFITS.map((value) => json(value)), "r.literal()", "null"])}})`,
      () => `${one}.update(row => ({${counted}: row('${counted}').default(0).${this.#pick(["add(1)", "sub(0.2)", "add(row('exact'))"])}}))`,
      () => `${one}.update(row => ({tokens: row('tokens').default([]).setInsert(${json(this.#value("token"))})}))`,
      () => `${this.#selection()}.orderBy('${this.primaryKey}').limit(3).update({${name}: ${json(this.#value(name))}})`,
      () => `${this.#selection()}.update({meta: {n: ${this.#random(3)}}})`,
      () => `${one}.delete()`,
    ])}`;
  }

  #pick<T>(values: T[]): T {
    return values[this.#random(values.length)]!;
  }

  #any(makers: (() => string)[]): string {
    return this.#pick(makers)();
  }

  #value(name: string): unknown {
    return this.#pick(FIELDS[name]![1]);
  }

  #row(number: number): object {
    const fields = NAMES.filter(() => this.#random(8) > 0).map((name) => [name, this.#random(10) > 0 ? this.#value(name) : null]);
    return Object.fromEntries([...fields, ...Object.entries(this.#key).map(([name, [, value]]) => [name, value(number)])]);
  }

  #keyText(): string {
    const number = this.#random(ROWS + 2);
    const parts = Object.values(this.#key).map(([, value]) => value(number));
    return json(parts.length > 1 ? parts : parts[0]);
  }

  #directed(name: string): string {
    return this.#pick([`'${name}'`, `r.desc('${name}')`]);
  }

  #index(): { name: string; key: () => string; range: string } {
    const field = this.#pick(NAMES);
    const name = this.#pick([`by_${field}`, `by_${field}`, this.#pick([...Object.keys(INDEXES), "title"])]);
    const key = () => {
      const parts = (INDEXES[name]?.[1] ?? [field]).map((part) => this.#value(part));
      return json(parts.length > 1 ? parts : parts[0]);
    };
    const bound = () => this.#pick(["'open'", "'closed'"]);
    return { name, key, range: `.between(${this.#pick([key(), "r.minval"])}, ${this.#pick([key(), "r.maxval"])}, {index: '${name}', leftBound: ${bound()}, rightBound: ${bound()}})` };
  }

  #condition(): string {
    const name = this.#pick(NAMES);
    const compared = `${this.#pick(["eq", "ne", "lt", "le", "gt", "ge"])}(${json(this.#value(name))})`;
    const ordinary = [`row('${name}').${compared}`, `row('${name}').default(${json(this.#value(name))}).${compared}`, `row.hasFields('${name}').not()`];
    const special = [
      "row('tags').default([]).contains('a')",
      `row('tokens').default([]).contains(${json(this.#value("token"))})`,
      `row('tokens').default([]).setDifference([${json(this.#value("token"))}]).eq([])`,
      `r.expr(${json([this.#value(name), this.#value(name)])}).contains(row('${name}'))`,
      `row('${name}').${this.#pick(["eq", "lt"])}(row('${this.#pick([name, ...NAMES])}'))`,
    ];
    return this.#pick([...ordinary, this.#pick(special)]);
  }

  #filter(): string {
    const name = this.#pick(NAMES);
    return `.filter(${this.#any([
      () => json({ [name]: this.#value(name) }),
      () => json({ [name]: this.#pick([null, {}, 10, { x: 1 }]) }),
      () => `row => ${this.#condition()}`,
      () => `row => ${this.#condition()}.${this.#pick(["and", "or"])}(${this.#condition()})`,
    ])})`;
  }

  #selection(): string {
    const { name, key, range } = this.#index();
    const [field, index] = this.#pick([["whole", "by_exact"], ["wide", "by_exact"], ["title", "lower"], [this.primaryKey, this.primaryKey]]);
    return this.#any([
      () => this.#filter(),
      () => this.#filter(),
      () => `.getAll(${key()}, ${key()}, {index: '${name}'})`,
      () => `.getAll(${key()}, {index: '${name}'})${this.#filter()}`,
      () => `.getAll(r.args([${this.#keyText()}, ${this.#keyText()}]))`,
      () => `.getAll(r.args(r.table('TABLE').getAll(true, {index: 'by_flag'}).filter(row => row.hasFields('${field}'))('${field}').coerceTo('array')), {index: '${index}'})`,
      () => `.between(${this.#keyText()}, r.maxval)`,
      () => range,
    ]);
  }
}
