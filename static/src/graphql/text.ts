import type { GraphqlError } from "../api/graphql";
import type { ErrorBody } from "../api/types";

/** A field, an argument or a value of an enum. */
export interface Member {
  name: string;
  /** As GraphQL writes it, such as `[Films!]!`. */
  type: string;
  args: Member[];
}

/** The members of each type. */
export type Schema = Map<string, { kind: string; members: Member[] }>;

/** What an open bracket contains. */
interface Scope {
  kind: "document" | "selection" | "input" | "list" | "variables";
  members: Member[];
  /** The member that was named last. In a list, that whose value it is. */
  current?: Member | undefined;
}

const TOKEN = /#.*|"""[^]*?(?:"""|$)|"(?:\\.|[^"\\\n])*"?|\.\.\.|-?\d[\w.+-]*|[$@]?\w+|[^\s,]/g;
const word = (name: string, type = ""): Member => ({ name, type, args: [] });
const DEFINITIONS = [word("query", "Query"), word("mutation", "Mutation"), word("subscription", "Subscription"), word("fragment")];

const tokensOf = (text: string): string[] => (text.match(TOKEN) ?? []).filter((token) => !token.startsWith("#"));
const typeName = (member: Member | undefined): string => member?.type.replaceAll(/\W/g, "") ?? "";

export const isSubscription = (text: string): boolean => hasOperation(text, "subscription");
export const isMutation = (text: string): boolean => hasOperation(text, "mutation");

function hasOperation(text: string, keyword: string): boolean {
  let depth = 0;
  return tokensOf(text).some((token, at, tokens) => {
    depth += Number(token === "{") - Number(token === "}");
    return depth === 0 && token === keyword && (tokens[at - 1] ?? "}") === "}";
  });
}

/** The deletions whose condition is written as empty. */
export const graphqlLossesOf = (text: string): string[] => unconditional(text, "delete").map((name) => `${name} deletes all rows.`);

/** Describes the mutations that change all rows of a table. */
export const graphqlChangesOf = (text: string): string[] => unconditional(text, "update").map((name) => `${name} changes all rows.`);

/** The mutations of a kind with an empty condition. */
function unconditional(text: string, verb: "delete" | "update"): string[] {
  const code = tokensOf(text).filter((token) => !token.startsWith('"')).join(" ");
  return [...code.matchAll(new RegExp(String.raw`\b(${verb}\w+) \([^()]*?\bwhere : \{ \}`, "g"))].map(([, name = ""]) => name);
}

function opened(bracket: string, { kind, current }: Scope, schema: Schema): Scope {
  if (bracket === "(") return { kind: kind === "document" ? "variables" : "input", members: current?.args ?? [] };
  if (bracket === "[") return { kind: kind === "variables" ? kind : "list", members: [], current };
  const type = kind === "document" && !current ? "Query" : typeName(current);
  return { kind: kind === "document" || kind === "selection" ? "selection" : "input", members: schema.get(type)?.members ?? [] };
}

/** What can be written after the beginning of a document. */
export function membersAfter(text: string, schema: Schema): Member[] {
  const outer: Scope[] = [];
  let scope: Scope = { kind: "document", members: DEFINITIONS };
  let previous = "";
  for (const token of tokensOf(text)) {
    if ("{([".includes(token)) {
      outer.push(scope);
      scope = opened(token, scope, schema);
    } else if ("})]".includes(token)) {
      scope = outer.pop() ?? scope;
      if (token === "}" && scope.kind !== "list") scope.current = undefined;
    } else if (previous === "on" && schema.has(token)) {
      scope.current = word(token, token);
    } else {
      scope.current = scope.members.find(({ name }) => name === token) ?? scope.current;
    }
    previous = token;
  }
  const types = (areObjects: boolean): Member[] =>
    [...schema].filter(([name, { kind }]) => (kind === "OBJECT") === areObjects && !name.startsWith("__")).map(([name]) => word(name));
  if (scope.kind === "variables") return previous === ":" || previous === "[" ? types(false) : [];
  if (previous === "on") return types(true);
  if (previous === "...") return [word("on")];
  if (scope.kind === "list" || (scope.kind === "input" && previous === ":")) {
    const type = schema.get(typeName(scope.current));
    if (type?.kind === "ENUM") return type.members;
    return typeName(scope.current) === "Boolean" ? [word("true"), word("false")] : [];
  }
  return scope.kind === "document" && scope.current ? [] : scope.members;
}

/** Converts errors to the form of ReQL's, at the position of the first. */
export function errorBodyOf(errors: GraphqlError[], text: string): ErrorBody {
  const body = { kind: errors[0]?.extensions?.code ?? "Error", message: errors.map(({ message }) => message).join("\n") };
  const at = errors[0]?.locations?.[0];
  if (!at) return body;
  const lines = text.split("\n").slice(0, at.line);
  lines.push([...(lines.pop() ?? "")].slice(0, at.column - 1).join(""));
  return { ...body, position: { ...at, offset: new TextEncoder().encode(lines.join("\n")).length } };
}
