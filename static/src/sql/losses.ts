import { sqlStatementsOf, type Word } from "./statements";

const DROPS = /^(?:truncate|drop (?:(?:user |shared |stream )?table|schema|database|namespace)) /;
const ALWAYS = /^(?:true|(\d+) = \1)(?: returning .*)?$/;
const SHOWN_LENGTH = 120;

/** Returns the statements that empty or drop whole tables, as they are written. */
export function sqlLossesOf(sql: string): string[] {
  return sqlStatementsOf(sql).filter(deletesTable).map((words) => {
    const text = sql.slice(words[0]?.start, words.at(-1)?.end);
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
