/** Makes the characters of a text visible that a line of HTML would hide or merge. */

export interface Piece {
  text: string;
  /** Whether it stands for hidden characters. */
  isMark: boolean;
}

/**
 * Spaces at an end or in a run, and characters without a glyph or with that of a space. Joiners that
 * follow other than ASCII are left alone, because emoji and several scripts need them.
 */
const HIDDEN = /(^ +| {2,}| $|(?! )[\p{Cc}\p{Z}\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]|(?<![^ -~])[\u200c\u200d])/u;
const SYMBOLS = new Map([[" ", "·"], ["\n", "↵"], ["\t", "→"], ["\r", "␍"], ["\u00a0", "⍽"]]);

/** Splits a text into plain pieces and marks. An empty text is one mark. */
export function markHidden(text: string): Piece[] {
  if (text === "") return [{ text: '""', isMark: true }];

  // The pattern captures, so each second part is hidden.
  const pieces = text.split(HIDDEN).map((part, at) => (at % 2 === 0 ? { text: part, isMark: false } : { text: Array.from(part, symbolOf).join(""), isMark: true }));
  return pieces.filter((piece) => piece.text !== "");
}

function symbolOf(character: string): string {
  return SYMBOLS.get(character) ?? `‹${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}›`;
}
