import { Marked, Renderer, type Tokens, type TokenizerAndRendererExtension } from "marked";
import { manualAddress } from "./address";

/** Keeps the anchors of headings apart from the ids of the interface. */
export const ID_PREFIX = "manual-";
/** Makes the paths of the sources into URLs, which resolve relative links. */
const SOURCES = "file:///";
const DOCS = "/docs/";

const ENTITIES: Record<string, string> = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;" };
const escaped = (text: string): string => text.replace(/[&<>"]/g, (character) => ENTITIES[character] ?? "");

/** The only HTML that takes effect: a few tags without attributes. Comments are left out. */
const HARMLESS_HTML: TokenizerAndRendererExtension = {
  name: "harmless",
  level: "inline",
  tokenizer(source) {
    const raw = /^(?:<\/?(?:kbd|sup|br)>|<!--.*?-->)/s.exec(source)?.[0];
    return raw === undefined ? undefined : { type: "harmless", raw };
  },
  renderer: ({ raw }) => (raw.startsWith("<!--") ? "" : raw),
};

/** The anchor that GitHub gives a heading. One that repeats gets a number. */
function unusedAnchor(heading: string, used: Set<string>): string {
  const plain = heading.toLowerCase().replaceAll(" ", "-").replace(/[^\p{L}\p{N}_-]/gu, "");
  let anchor = plain;
  for (let number = 1; used.has(anchor); number += 1) anchor = `${plain}-${number}`;
  used.add(anchor);
  return anchor;
}

function renderLink(page: string, target: string, label: string): string {
  if (/^https?:\/\//.test(target)) return `<a href="${escaped(target)}" target="_blank" rel="noreferrer">${label}</a>`;
  if (target.includes(":") || target.startsWith("/")) return label;

  const { pathname, hash } = new URL(target, new URL(DOCS + page, SOURCES));
  if (pathname.startsWith(DOCS) && pathname.endsWith(".md")) {
    return `<a href="${escaped(manualAddress(pathname.slice(DOCS.length) + hash))}">${label}</a>`;
  }

  // The server has no other files, so the reader learns where to find this one.
  const path = escaped(pathname.slice(1));
  return `${label} <span class="soft">(${label.includes(path) ? "" : `<code>${path}</code> `}in the sources)</span>`;
}

/** Converts a page of the manual to HTML. No HTML of the page itself takes effect, except `HARMLESS_HTML`. */
export function render(page: string, markdown: string): string {
  const anchors = new Set<string>();
  const marked = new Marked({
    extensions: [HARMLESS_HTML],
    // Without these tokens, HTML is text, which gets escaped.
    tokenizer: { html: () => undefined, tag: () => undefined },
    renderer: {
      heading({ depth, text, tokens }) {
        // The first level belongs to the page of the interface.
        const tag = `h${Math.min(depth + 1, 6)}`;
        return `<${tag} id="${ID_PREFIX}${unusedAnchor(text, anchors)}" tabindex="-1">${this.parser.parseInline(tokens)}</${tag}>`;
      },
      link({ href, tokens }) {
        return renderLink(page, href, this.parser.parseInline(tokens));
      },
      image: ({ text }) => `<span class="faint">(Picture not included: ${escaped(text)})</span>`,
      // What may scroll sideways must be reachable with the keyboard.
      code: ({ text, lang }) => `<pre tabindex="0"${lang === "output" ? ' class="output"' : ""}><code>${escaped(text)}</code></pre>`,
      table(token: Tokens.Table) {
        return `<div class="scroll-x" tabindex="0">${Renderer.prototype.table.call(this, token)}</div>`;
      },
      tablecell(cell) {
        // An empty heading would name nothing for a screen reader.
        return Renderer.prototype.tablecell.call(this, { ...cell, header: cell.header && cell.text !== "" });
      },
    },
  });
  return marked.parse(markdown, { async: false });
}
