const EXCERPT_CHARACTERS = 220;
/** How much text comes before the first word that was found. */
const LEAD_CHARACTERS = 60;

export interface Piece {
  text: string;
  isFound: boolean;
}

/** Removes the marks of Markdown that would disturb in one line of text. */
export function plain(markdown: string): string {
  return markdown
    .replace(/^\s*(?:```.*|\|[-:| ]+\||\* )|<!--[^]*?-->|<\/?(?:kbd|sup|br)>/gm, "")
    .replace(/!?\[([^\]]*)\]\([^)]*\)/g, "$1")
    .replace(/`|\*\*|^\| | \|$/gm, "")
    .replace(/\*(\p{L}[^*\n]*)\*/gu, "$1")
    .replaceAll(" | ", " · ")
    .replace(/\s+/g, " ")
    .trim();
}

/** Returns the text around the first of the words in a passage, divided into those words and the rest. */
export function excerpt(markdown: string, words: string): Piece[] {
  const text = plain(markdown);
  // Words such as "a" would be marked everywhere, so they count only if there are no others.
  const wanted = words.match(/[\p{L}\p{N}_]{3,}/gu) ?? words.match(/[\p{L}\p{N}_]+/gu) ?? [];
  const pattern = new RegExp(`(?<![\\p{L}\\p{N}])(${wanted.join("|") || "(?!)"})`, "iu");

  const found = text.search(pattern);
  const start = found > LEAD_CHARACTERS ? text.lastIndexOf(" ", found - LEAD_CHARACTERS) + 1 : 0;
  const end = text.indexOf(" ", start + EXCERPT_CHARACTERS);
  const shown = (start > 0 ? "… " : "") + (end < 0 ? text.slice(start) : `${text.slice(start, end)} …`);

  // `split` puts what the group has matched at the odd positions.
  return shown.split(pattern).map((piece, index) => ({ text: piece, isFound: index % 2 === 1 }));
}
