/** A part of a mail's text. */
export interface TextPart {
  text: string;
  isLink: boolean;
}

/** Splits a text into its `http` and `https` URLs and what lies between them. Other schemes could run code, and stay text. */
export function splitLinks(text: string): TextPart[] {
  const parts = text.split(/(?<!\S)(https?:\/\/\S+)/i).map((part, index) => ({ text: part, isLink: index % 2 === 1 && URL.canParse(part) }));
  return parts.filter((part) => part.text !== "");
}
