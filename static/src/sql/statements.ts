/** Line comments, plain strings, quoted names, the starts of other strings and of comments, words, and other characters. */
const TOKEN = /--[^\n\r]*|'[^']*'?|"[^"]*"?|`[^`]*`?|[eE]'|\$(?!\d)[\w\u0080-\uffff]*\$|\/\*|(?=\S)[\w\u0080-\uffff][\w$\u0080-\uffff]*|\S/g;
const READING = new Set(["select", "with", "table", "values", "(", "show", "set", "use"]);
const WRITING = new Set(["into", "update", "delete", "write", "transaction_read_only"]);

export interface Word {
  /** In lower case. */
  text: string;
  start: number;
  end: number;
  /** The number of parentheses around it. */
  depth: number;
}

/** Returns the words of each statement. A string or a comment that is not closed takes the rest of the text. */
export function sqlStatementsOf(sql: string): Word[][] {
  const statements: Word[][] = [[]];
  const pattern = new RegExp(TOKEN);
  let depth = 0;
  for (let match = pattern.exec(sql); match; match = pattern.exec(sql)) {
    const end = endOfToken(sql, match[0], pattern.lastIndex);
    const text = sql.slice(match.index, end).toLowerCase();
    pattern.lastIndex = end;
    if (text === ")") depth -= 1;
    if (text === ";") statements.push([]);
    else if (!/^(?:--|\/\*)/.test(text)) statements.at(-1)?.push({ text, start: match.index, end, depth });
    if (text === "(") depth += 1;
  }
  return statements.filter((words) => words.length > 0);
}

/** Whether statements appear to only read. They may still call functions that write. */
export function onlyReads(sql: string): boolean {
  return sqlStatementsOf(sql).every((words) => READING.has(words[0]?.text ?? "") && !words.some(({ text }) => WRITING.has(text)));
}

/** `from` is the position behind the `opening` of the token, which is all of it for most. */
function endOfToken(sql: string, opening: string, from: number): number {
  if (opening === "/*") return endOfNested(sql, from, /\/\*|\*\//g, "*/");
  if (/^e'$/i.test(opening)) return endOfNested(sql, from, /\\[^]|''?/g, "'");
  if (!/^\$[^]/.test(opening)) return from;
  const closing = sql.indexOf(opening, from);
  return closing < 0 ? sql.length : closing + opening.length;
}

/** Finds the end of a comment, which can contain others, or of a string with escapes. */
function endOfNested(sql: string, from: number, marks: RegExp, closing: string): number {
  let depth = 1;
  for (const { 0: mark, index } of sql.slice(from).matchAll(marks)) {
    depth += Number(mark === "/*") - Number(mark === closing);
    if (depth === 0) return from + index + mark.length;
  }
  return sql.length;
}
