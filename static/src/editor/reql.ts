import { autocompletion, type Completion as Item, type CompletionContext, type CompletionResult } from "@codemirror/autocomplete";
import { setDiagnostics } from "@codemirror/lint";
import type { Extension } from "@codemirror/state";
import { type EditorView, hoverTooltip } from "@codemirror/view";
import type { ErrorBody } from "../api/types";
import { complete, writtenName, type Knowledge, type Proposal } from "../explorer/completion";
import { tableAt } from "../explorer/context";
import { placeOf } from "../explorer/place";
import { explanationOf, linesOf, spansOf } from "../explorer/reference";

/** Completion, and the documentation of a term under the pointer. */
export function reqlSupport(knowledge: () => Knowledge): Extension {
  return [
    autocompletion({ override: [(context) => propose(context, knowledge())], icons: false, activateOnTypingDelay: 60 }),
    hoverTooltip(async (view, position) => {
      const word = view.state.wordAt(position);
      const name = word ? view.state.sliceDoc(word.from, word.to) : "";
      const isCall = word !== null && word.from > 0 && view.state.sliceDoc(word.from - 1, word.from) === ".";
      const term = isCall ? knowledge().terms.find((other) => writtenName(other) === name) : undefined;
      if (!term || !word) return null;
      const dom = await termInfo(term.signature, term.doc, term.name);
      return { pos: word.from, end: word.to, above: true, create: () => ({ dom }) };
    }),
  ];
}

/** Marks the position of an error, or removes the mark. */
export function markError(view: EditorView, error: ErrorBody | null): void {
  const place = error ? placeOf(error, view.state.doc.toString()) : null;
  const marks = error && place ? [{ ...place, severity: "error" as const, message: error.message }] : [];
  view.dispatch(setDiagnostics(view.state, marks));
}

async function propose(context: CompletionContext, knowledge: Knowledge): Promise<CompletionResult | null> {
  const text = context.state.doc.toString();
  const { database, table } = tableAt(text, context.pos);
  const asked = table ?? knowledge.thisTable;
  if (asked) await knowledge.prepare?.(database ?? knowledge.defaultDatabase, asked);
  const found = complete(text, context.pos, knowledge);
  if (!found) return null;
  return { from: found.from, options: found.proposals.map(item), validFor: /^[\w$-]*$/ };
}

const BOOSTS: Partial<Record<Proposal["kind"], number>> = { option: 2, field: 1 };

function item(proposal: Proposal): Item {
  const made: Item = { label: proposal.label, type: proposal.kind, boost: proposal.first ? 1 : (BOOSTS[proposal.kind] ?? 0) };
  if (proposal.detail && proposal.kind !== "term") made.detail = proposal.detail;
  if (proposal.insert !== undefined) made.apply = proposal.insert;
  const { term, doc } = proposal;
  if (term !== undefined && proposal.kind === "option") made.info = () => optionInfo(term, proposal.label);
  else if (doc) made.info = () => termInfo(proposal.detail ?? proposal.label, doc, term);
  return made;
}

/** The signature and the summary, followed by what the reference says about the term. */
async function termInfo(signature: string, summary: string, term?: string): Promise<HTMLElement> {
  const explanation = term === undefined ? undefined : await explanationOf(term);
  const { text = [], options = [], example = "" } = explanation ?? {};
  const element = docElement(signature, [summary, ...text.flatMap(linesOf), ...options.map(optionLine)]);
  if (example !== "") element.append(part("pre", example));
  return element;
}

async function optionInfo(term: string, name: string): Promise<HTMLElement | null> {
  const option = (await explanationOf(term))?.options.find(([other]) => other === name);
  return option ? docElement(term, [optionLine(option)]) : null;
}

function optionLine([name, fallback, meaning]: readonly string[]): string {
  return `**${name}** (default: ${fallback}): ${meaning}.`;
}

function docElement(title: string, lines: readonly string[]): HTMLElement {
  const element = document.createElement("div");
  element.className = "cm-doc";
  // A long text scrolls, which must be possible with the keyboard.
  element.tabIndex = 0;
  element.append(part("b", title));
  for (const line of lines) {
    element.appendChild(document.createElement("p")).append(...spansOf(line).map(({ tag, text }) => part(tag, text)));
  }
  return element;
}

function part(name: string, text: string): HTMLElement {
  const element = document.createElement(name);
  element.textContent = text;
  return element;
}
