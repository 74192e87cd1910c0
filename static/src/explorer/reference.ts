/** What the ReQL reference says about a term, in Markdown. `tests/reference` generates `reference.json`. */
export interface Explanation {
  /** Paragraphs and lists. */
  text: readonly string[];
  /** The name, the default and the meaning of each option. */
  options: readonly (readonly string[])[];
  /** Queries with their results. */
  example: string;
}

/** A piece of a line, with the name of the element that shows it. */
export interface Span {
  tag: "span" | "code" | "strong" | "em";
  text: string;
}

/** Returns the explanation of a term. The first call loads all of them. There is none if that fails. */
export async function explanationOf(term: string): Promise<Explanation | undefined> {
  try {
    const all: Partial<Record<string, Explanation>> = (await import("./reference.json")).default;
    return Object.hasOwn(all, term) ? all[term] : undefined;
  } catch {
    return undefined;
  }
}

/** The items of a list, or a paragraph as one line. */
export function linesOf(block: string): string[] {
  return block.split(/\n(?=\* )/).map((line) => line.replaceAll("\n", " ").replace(/^\* /, "• "));
}

/** Divides a line of Markdown at code and emphasis. Only the text of a link is kept. */
export function spansOf(line: string): Span[] {
  const withoutLinks = line.replace(/`[^`]*`|\[([^\]]*)\]\([^)]*\)/g, (whole, label?: string) => label ?? whole);
  return withoutLinks
    .split(/(`[^`]*`|\*\*.+?\*\*|\*[^*]+\*)/)
    .filter((piece) => piece !== "")
    .map((piece): Span => {
      if (piece.startsWith("`")) return { tag: "code", text: piece.slice(1, -1) };
      if (piece.startsWith("**")) return { tag: "strong", text: piece.slice(2, -2).replaceAll("`", "") };
      if (piece.startsWith("*")) return { tag: "em", text: piece.slice(1, -1) };
      return { tag: "span", text: piece };
    });
}
