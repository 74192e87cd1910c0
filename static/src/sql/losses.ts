/** Line comments, the three forms of strings, quoted names, words, the start of a comment, and other characters. */
const TOKEN = /--[^\n\r]*|e'(?:[^'\\]|\\[^]|'')*'|'[^']*'|(\$(?:[\p{L}_][\p{L}\d_]*)?\$)[^]*?\1|(?:"[^"]*")+|[\p{L}\d_][\p{L}\d_$]*|\/\*|\S/giu;
const DROPS = /^(?:truncate|drop (?:(?:user |shared |stream )?table|schema|database|namespace)) /;
const ALWAYS = /^(?:true|(\d+) = \1)(?: returning .*)?$/;
const SHOWN_LENGTH = 120;

interface Word {
  /** In lower case. */
  text: string;
  start: number;
  /** The number of parentheses around it. */
  depth: number;
}

/** Returns the statements that empty or drop whole tables, as they are written. */
export function sqlLossesOf(sql: string): string[] {
  return statementsOf(sql).filter(deletesTable).map((words) => {
    const last = words.at(-1);
    const text = sql.slice(words[0]?.start, last && last.start + last.text.length);
    return text.length > SHOWN_LENGTH ? `${text.slice(0, SHOWN_LENGTH)}…` : text;
  });
}

const joined = (words: Word[]): string => words.map(({ text }) => text).join(" ");

function deletesTable(words: Word[]): boolean {
  if (words[0]?.text === "explain" && !words.some(({ text }) => /^analy[sz]e$/.test(text))) return false;
  const isWrapped = joined(words.slice(0, 2)) === "execute as";
  return words.some(({ text, depth }, at) => {
    if ((at === 0 || isWrapped) && DROPS.test(joined(words.slice(at, at + 4)))) return true;
    if (text !== "delete" || words[at + 1]?.text !== "from") return false;
    const end = words.findIndex((word, index) => index > at && word.depth < depth);
    const clauses = words.slice(at, end < 0 ? undefined : end);
    const where = clauses.findIndex((word) => word.text === "where" && word.depth === depth);
    return where < 0 || ALWAYS.test(joined(clauses.slice(where + 1).filter((word) => !"()".includes(word.text))));
  });
}

function statementsOf(sql: string): Word[][] {
  const statements: Word[][] = [[]];
  const pattern = new RegExp(TOKEN);
  let depth = 0;
  for (let match = pattern.exec(sql); match; match = pattern.exec(sql)) {
    const text = match[0].toLowerCase();
    if (text === ")") depth -= 1;
    if (text === "/*") pattern.lastIndex = endOfComment(sql, match.index);
    else if (text === ";") statements.push([]);
    else if (!text.startsWith("--")) statements.at(-1)?.push({ text, start: match.index, depth });
    if (text === "(") depth += 1;
  }
  return statements;
}

/** Comments can be nested. */
function endOfComment(sql: string, start: number): number {
  let depth = 0;
  for (const match of sql.slice(start).matchAll(/\/\*|\*\//g)) {
    depth += match[0] === "/*" ? 1 : -1;
    if (depth === 0) return start + match.index + 2;
  }
  return sql.length;
}
