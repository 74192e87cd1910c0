import { reql, systemTable, type Query } from "../api/reql";
import { fieldOf } from "../lib/values";

/** A row of the table `connections`, in the form in which it is shown. */
export interface Connection {
  id: string;
  protocol: string;
  /** Chosen by the client. */
  name: string | null;
  server: string;
  address: string;
  age_sec: number;
}

/** Which connections are wanted. */
export interface ConnectionFilter {
  /** Null stands for all. */
  protocol: string | null;
  /** A part of the name, the address, the server or the protocol, in any case. */
  text: string;
}

/** The result of `connectionsQuery`. */
export interface Listing {
  /** The number of connections for each protocol, apart for those that match the filter and those that do not. */
  counts: { group: [protocol: string, matches: boolean]; reduction: number }[];
  /** The newest ones that match. */
  rows: Connection[];
}

/** Maximum number of connections in a listing. */
export const ROWS_MAX = 200;

const LABELS: Readonly<Record<string, string>> = { driver: "ReQL driver", http: "HTTP", rpc: "RPC", postgres: "PostgreSQL", resp: "Redis", fluxion: "FluxionDB", tree: "Firebase" };

/** Returns the name of a protocol for people. A program that embeds the server can add others. */
export function labelOf(protocol: string): string {
  return fieldOf(LABELS, protocol) ?? protocol;
}

/** Returns a regular expression that finds a text in any case. */
export function patternOf(text: string): string {
  return `(?i)${text.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&")}`;
}

const ADDRESS = reql`r.branch(row("client_address").match(":"), r.add("[", row("client_address"), "]"), row("client_address")).add(":", row("client_port").coerceTo("string"))`;

function predicateOf({ protocol, text }: ConnectionFilter): Query {
  const hasProtocol = protocol === null ? reql`true` : reql`row("protocol").eq(${protocol})`;
  if (text === "") return reql`row => ${hasProtocol}`;
  const label = reql`r.expr(${LABELS})(row("protocol")).default("")`;
  const line = reql`r.add(row("name").default(""), "\\n", ${ADDRESS}, "\\n", row("server").default(""), "\\n", row("protocol"), "\\n", ${label})`;
  return reql`row => r.and(${hasProtocol}, ${line}.match(${patternOf(text)}).ne(null))`;
}

/** The server filters and counts, so the size of the result does not depend on the number of connections. */
export function connectionsQuery(filter: ConnectionFilter): Query {
  const [table, matches] = [systemTable("connections"), predicateOf(filter)];
  const newest = reql`${table}.filter(${matches}).orderBy(r.desc("time_connected"), "id").limit(${ROWS_MAX})`;
  // The browser's clock may differ from that of the servers.
  const shown = reql`row => row.pluck("id", "protocol", "name", "server").merge({address: ${ADDRESS}, age_sec: r.now().sub(row("time_connected"))})`;
  return reql`r.expr({counts: ${table}.group("protocol", ${matches}).count().ungroup(), rows: ${newest}.map(${shown}).coerceTo("array")})`;
}

/** Adds up the counts of a listing. A chosen protocol stays among the protocols when its last connection ends. */
export function totalsOf({ counts }: Listing, chosen: string | null): { all: number; matching: number; protocols: [string, number][] } {
  const protocols = new Map<string, number>(chosen === null ? [] : [[chosen, 0]]);
  let [all, matching] = [0, 0];
  for (const { group: [protocol, matches], reduction } of counts) {
    protocols.set(protocol, (protocols.get(protocol) ?? 0) + reduction);
    all += reduction;
    if (matches) matching += reduction;
  }
  return { all, matching, protocols: [...protocols].sort(([left], [right]) => labelOf(left).localeCompare(labelOf(right), "en")) };
}
