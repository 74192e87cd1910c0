import type { ErrorBody } from "../api/types";
import { isMark } from "./chain";
import { placeOf, type Place } from "./place";
import { tokenize, type Token } from "./tokens";

/** A query of a script, as the server takes it: after the declarations that it uses. */
export interface Statement {
  text: string;
  /** The parts of the script that `text` consists of. The last one is the query. */
  pieces: Place[];
}

interface Declaration extends Place {
  needs: Declaration[];
}

const SEPARATOR = ";\n";
const DECLARING = new Set(["const", "let", "var"]);

const isOneOf = (token: Token | undefined, marks: string): boolean => token?.kind === "mark" && marks.includes(token.text);
const declares = (token: Token | undefined): boolean => token?.kind === "name" && DECLARING.has(token.text);

/** A line break ends a statement unless the expression continues, as in the server's parser. */
function endsAtLine(script: string, last: Token, next: Token): boolean {
  const isComplete = last.kind === "mark" ? isOneOf(last, ")]}") : !declares(last) && !(last.kind === "name" && last.text === "new");
  return isComplete && next.kind !== "mark" && /[\n\r]/.test(script.slice(last.end, next.start));
}

/** Returns the tokens of each statement, and the names that it assigns outside of any brackets. */
function split(script: string, { from, to }: Place): { tokens: Token[]; assigned: string[] }[] {
  let current: ReturnType<typeof split>[number] = { tokens: [], assigned: [] };
  const all = [current];
  let depth = 0;
  for (const found of tokenize(script.slice(from, to))) {
    const token = { ...found, start: found.start + from, end: found.end + from };
    const last = current.tokens.at(-1);
    const isSemicolon = depth === 0 && isMark(token, ";");
    if (isSemicolon || (depth === 0 && last && endsAtLine(script, last, token))) all.push((current = { tokens: [], assigned: [] }));
    if (!isSemicolon) current.tokens.push(token);
    if (depth === 0 && last && isMark(token, "=")) current.assigned.push(last.text);
    depth += Number(isOneOf(token, "([{")) - Number(isOneOf(token, ")]}"));
  }
  return all.filter(({ tokens }) => tokens.length > 0);
}

/** Returns the queries in a part of a script. They can use the variables that are declared before that part, too. */
export function statementsOf(script: string, part: Place = { from: 0, to: script.length }): Statement[] {
  const variables = new Map<string, Declaration>();
  const statements: Statement[] = [];
  for (const { tokens, assigned } of [...split(script, { from: 0, to: part.from }), ...split(script, part)]) {
    const isUse = ({ kind }: Token, at: number): boolean => kind === "name" && !isMark(tokens[at - 1], ".") && !isOneOf(tokens[at + 1], "=:");
    const needs = tokens.filter(isUse).flatMap(({ text }) => variables.get(text) ?? []);
    const own = { from: tokens[0]?.start ?? 0, to: tokens.at(-1)?.end ?? 0, needs };
    if (declares(tokens[0])) for (const name of assigned) variables.set(name, own);
    else if (own.from >= part.from) statements.push(assemble(script, own));
  }
  return statements;
}

function assemble(script: string, query: Declaration): Statement {
  const needed = new Set([query]);
  for (const { needs } of needed) for (const declaration of needs) needed.add(declaration);
  const pieces = [...needed].map(({ from, to }) => ({ from, to })).sort((left, right) => left.from - right.from);
  return { text: pieces.map(({ from, to }) => script.slice(from, to)).join(SEPARATOR), pieces };
}

/** Returns a part of a script as it is, for the languages whose statements the server separates. */
export function excerptAsStatement(script: string, part: Place = { from: 0, to: script.length }): Statement {
  return { text: script.slice(part.from, part.to), pieces: [part] };
}

/** Returns the names of the variables that a script declares. */
export function variablesOf(script: string): string[] {
  return [...new Set(split(script, { from: 0, to: script.length }).flatMap(({ assigned }) => assigned))];
}

/** Converts the position of an error in a statement to that in the script. */
export function locate(error: ErrorBody, { text, pieces }: Statement, script: string): ErrorBody {
  const place = placeOf(error, text);
  const bytesBefore = (position: number): number => new TextEncoder().encode(script.slice(0, position)).length;
  let begin = 0;
  for (const { from, to } of pieces) {
    if (place && place.from <= begin + to - from) {
      return { ...error, span: { start: bytesBefore(place.from - begin + from), end: bytesBefore(place.to - begin + from) } };
    }
    begin += to - from + SEPARATOR.length;
  }
  return error;
}
