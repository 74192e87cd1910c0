import { tokenize, type Token } from "./tokens";

/** A call in `r.table("a").count()`. A call without a name, as in `row("field")`, is a `bracket`. */
export interface Link {
  name: string;
  /** The tokens between the parentheses. */
  inside: Token[];
  /** The position in the text after the closing parenthesis. */
  end: number;
}

/** The aggregates that changefeeds and views support. */
export const AGGREGATES: ReadonlySet<string> = new Set(["count", "sum", "avg", "min", "max"]);

export const isMark = (token: Token | undefined, mark: string): boolean => token?.kind === "mark" && token.text === mark;

/** Returns the outermost calls of a query that begins with `r`. Returns none for any other text. */
export function chainOf(text: string): Link[] {
  const tokens = tokenize(text);
  if (isMark(tokens.at(-1), ";")) tokens.pop();
  if (tokens[0]?.kind !== "name" || tokens[0].text !== "r") return [];
  const links: Link[] = [];
  for (let at = 1; at < tokens.length; ) {
    const name = isMark(tokens[at], ".") ? tokens[at + 1]?.text : undefined;
    const opening = name === undefined ? at : at + 2;
    const closing = closingOf(tokens, opening);
    const end = tokens[closing]?.end;
    if (end === undefined) return [];
    links.push({ name: name ?? "bracket", inside: tokens.slice(opening + 1, closing), end });
    at = closing + 1;
  }
  return links;
}

/** Returns the index of the parenthesis that closes the one at `opening`, or -1. */
function closingOf(tokens: readonly Token[], opening: number): number {
  if (!isMark(tokens[opening], "(")) return -1;
  let depth = 0;
  for (let at = opening; at < tokens.length; at += 1) {
    depth += Number(isMark(tokens[at], "(")) - Number(isMark(tokens[at], ")"));
    if (depth === 0) return at;
  }
  return -1;
}

/** Returns the argument of a call if it has only one, and that is a string. */
export function stringOf(link: Link | undefined): string | undefined {
  const [only, ...others] = link?.inside ?? [];
  return only?.kind === "string" && others.length === 0 ? only.text : undefined;
}
