export type DriverLanguage = "Python" | "JavaScript";

/** How an official driver writes the parts of a query. All arguments are code, except the names of terms and options. */
export interface Dialect {
  constant(value: boolean | null): string;
  /** Takes the name of the method in JavaScript. */
  method(name: string): string;
  options(options: [string, string][]): string;
  field(owner: string, name: string): string;
  lambda(parameters: string[], body: string): string;
  /** Defines `term(id, arguments, options)`, for what the driver has no method for. */
  termHelper: string;
}

const PYTHON_NAMES = new Map([["and", "and_"], ["or", "or_"], ["not", "not_"], ["ISO8601", "iso8601"]]);

export const camelCase = (name: string): string => name.replaceAll(/_([a-z])/g, (_, letter: string) => letter.toUpperCase());

export const DIALECTS: Record<DriverLanguage, Dialect> = {
  Python: {
    constant: (value) => (value === null ? "None" : value ? "True" : "False"),
    method: (name) => PYTHON_NAMES.get(name) ?? name.replaceAll(/[A-Z]+/g, (letters) => `_${letters.toLowerCase()}`),
    options: (options) => options.map(([name, value]) => `${name}=${value}`).join(", "),
    field: (owner, name) => `${owner}[${name}]`,
    lambda: (parameters, body) => `${`lambda ${parameters.join(", ")}`.trim()}: ${body}`,
    termHelper: `def term(number, arguments, **options):
    """A term or an option that the driver has no method for."""
    fields = {"term_type": number, "statement": "term"}
    return type("Term", (r.ast.RqlTopLevelQuery,), fields)(*arguments, **options)`,
  },
  JavaScript: {
    constant: String,
    method: (name) => name,
    options: (options) => `{${options.map(([name, value]) => `${camelCase(name)}: ${value}`).join(", ")}}`,
    field: (owner, name) => `${owner}(${name})`,
    lambda: (parameters, body) => `(${parameters.join(", ")}) => ${body.startsWith("{") ? `(${body})` : body}`,
    termHelper: `// A term or an option that the driver has no method for.
function term(number, args, options = {}) {
  return Object.assign(r.random(options), {tt: number, st: "term", args: args.map((each) => r.expr(each))});
}`,
  },
};
