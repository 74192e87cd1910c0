/** Repeatable random values of every column type, as SQL reads them from a string. */

type Below = (end: number) => number;
type Generator = (below: Below) => string;

/** Returns a function that draws whole numbers from 0 to `end - 1`. */
function seeded(seed: number): Below {
  let state = Math.imul(seed + 1, 0x9e3779b1) >>> 0;
  return (end) => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((state / 2 ** 32) * end);
  };
}

const oneOf = (...choices: (string | Generator)[]): Generator => (below) => {
  const choice = choices[below(choices.length)] ?? "";
  return typeof choice === "string" ? choice : choice(below);
};
const joined = (...parts: (string | Generator)[]): Generator => (below) => parts.map((part) => oneOf(part)(below)).join("");
const repeated = (part: Generator, count_max: number, separator = ""): Generator => (below) => Array.from({ length: below(count_max + 1) }, () => part(below)).join(separator);
const between = (low: number, high: number, width = 1): Generator => (below) => String(low + below(high - low + 1)).padStart(width, "0");

const sign = oneOf("", "-");
const whole = (digits_max: number): Generator => joined(sign, between(1, 8), repeated(between(0, 9), digits_max - 1));
/** The grid does not know the trailing zeros with which a plain `numeric` was written. */
const decimal = (before_max: number, after_max: number): Generator => joined(whole(before_max), ".", repeated(between(0, 9), after_max - 1), between(1, 9));
const float = (exponent_max: number): Generator => oneOf("NaN", "Infinity", "-Infinity", "0", decimal(8, 12), joined(decimal(1, 17), "e", sign, between(0, exponent_max)));
const day = (first: number, last: number): Generator => joined(between(first, last, 4), "-", between(1, 12, 2), "-", between(1, 28, 2));
const second = joined(between(0, 23, 2), ":", between(0, 59, 2), ":", between(0, 59, 2));
const clock = joined(second, oneOf("", ".5", joined(".", between(0, 999_999, 6))));
const moment = (zone: string | Generator): Generator => oneOf("infinity", "-infinity", joined(day(1700, 2240), " ", clock, zone), joined(day(1700, 2240), " ", clock, zone), joined(day(1, 12_000), " ", second), joined(day(1, 900), " ", second, " BC"));
const hex = (length: number): Generator => (below) => Array.from({ length }, () => below(16).toString(16)).join("");
const text = repeated(oneOf("a", "é", "😀", " ", "\t", "\n", "\r", '"', "'", ",", ";", "\\", "=", "-", "#", "[", "}", "007", "null", "\\N", "n/a"), 3);
const string: Generator = (below) => JSON.stringify(text(below));
const jsonScalar = oneOf("null", "true", whole(5), whole(25), decimal(3, 25), string);
const json = oneOf(jsonScalar, joined("[", repeated(jsonScalar, 3, ","), "]"), joined("{", string, ":", jsonScalar, ',"nested":[', jsonScalar, "]}"));

export const MOODS = ["sad", "so so", "null", "-1"];

const SCALARS: Record<string, Generator> = {
  boolean: oneOf("true", "false"),
  smallint: whole(4),
  integer: whole(9),
  bigint: oneOf(whole(19), "9007199254740993", "-9223372036854775808"),
  real: float(30),
  "double precision": float(300),
  "numeric(8, 2)": decimal(5, 2),
  "numeric(38, 18)": decimal(19, 18),
  numeric: oneOf(whole(30), decimal(3, 3), decimal(20, 20)),
  text,
  "varchar(20)": text,
  "char(14)": text,
  bytea: joined("\\x", repeated(hex(2), 90)),
  json,
  jsonb: json,
  date: oneOf("infinity", "-infinity", day(1900, 2100), day(1, 12_000), joined(day(1, 900), " BC")),
  timestamp: moment(""),
  timestamptz: moment(oneOf("+00", "-08", "+05:30")),
  time: oneOf(clock, clock, "24:00:00"),
  interval: joined(oneOf("", joined(whole(2), " months ")), oneOf("", joined(whole(3), " days ")), sign, clock),
  uuid: hex(32),
  tsvector: oneOf("fat:2 cat:3", "a:1A,4 é", "-1"),
  tsquery: oneOf("fat & !cat", "a <-> b:*"),
  regconfig: oneOf("english", "simple"),
  mood: oneOf(...MOODS),
};

function arrayOf(element: Generator): Generator {
  const quoted: Generator = (below) => `"${element(below).replaceAll(/["\\]/g, "\\$&")}"`;
  return joined("{", repeated(oneOf("NULL", quoted, quoted, quoted), 3, ","), "}");
}

const GENERATORS = Object.entries(SCALARS).flatMap(([type, generator]): [string, Generator][] => [[type, generator], [`${type}[]`, arrayOf(generator)]]);

/** A column for each type, and one for its arrays. The enum `mood` must exist. */
export const COLUMNS = GENERATORS.map(([type], at) => ({ name: `${type.replace("[]", "_array").replaceAll(/\W+/g, "_")}_${at}`, type }));

/** Returns the rows for `VALUES`, each with its number and a value or null for each of `COLUMNS`. */
export function randomRows(seed: number, count: number): string {
  const below = seeded(seed);
  const literal = (generator: Generator): string => (below(8) === 0 ? "NULL" : `'${generator(below).replaceAll("'", "''")}'`);
  return Array.from({ length: count }, (_, at) => `(${at + 1}, ${GENERATORS.map(([, generator]) => literal(generator)).join(", ")})`).join(",\n");
}
