<script lang="ts">
  import { messageOf } from "../api/client";
  import { isUnknown } from "../api/outcome";
  import { PhotonError, UNREACHABLE } from "../api/sdk";
  import type { Document } from "../api/types";
  import Dialog from "../components/Dialog.svelte";
  import Failure from "../components/Failure.svelte";
  import { plural } from "../lib/format";
  import { COMMAND_KEY } from "../lib/keys";
  import { toasts } from "../lib/toasts.svelte";
  import { equalJson } from "../lib/values";
  import { editing } from "../table/editing.svelte";
  import { rereadAll } from "../table/storing";
  import { parseCells } from "../text";
  import { copiedCells } from "./actions";
  import { checkSize, checkUnchanged, editsOfBlock, fillRange, KeyChange, type Block } from "./pasting";
  import type { Range } from "./range";
  import type { TableRows } from "./rows.svelte";

  /** Pastes the clipboard into the grid, from the selected cell on. */
  interface Props {
    rows: TableRows;
    /** The visible columns. */
    columns: string[];
    /** The selected cells. */
    range: Range;
  }

  let { rows, columns, range }: Props = $props();

  /** A block that would add documents. `obstacle` says why it cannot overwrite those that it covers. */
  let question = $state.raw<{ block: Block; covered: Document[]; obstacle: string | null } | null>(null);
  let failure = $state.raw<unknown>(null);
  /** The last write, while it is unknown whether it was stored. */
  let unanswered: { block: Block; covered: Document[] } | null = null;
  /** Whether the failure is that of the connection, and not of the cells. */
  let isRepeatable = $state(false);
  let lastAct = async (): Promise<void> => {};
  let isBusy = false;

  function onpaste(event: ClipboardEvent): void {
    const focused = document.activeElement;
    const isInGrid = rows.count > 0 ? focused?.closest("[role=grid]") : !focused?.closest("input, textarea, [contenteditable]");
    if (!isInGrid || document.querySelector("dialog[open]") || !event.clipboardData?.types.includes("text/plain")) return;
    event.preventDefault();
    const text = event.clipboardData.getData("text/plain");
    void attempt(() => paste(text));
  }

  /** For devices without a keyboard. */
  export async function fromClipboard(): Promise<void> {
    const text = await navigator.clipboard?.readText().catch(() => undefined);
    if (text === undefined) toasts.fail(`This browser does not let the page read the clipboard. Press ${COMMAND_KEY} V instead.`);
    else await attempt(() => paste(text));
  }

  async function attempt(act: () => Promise<void>): Promise<void> {
    if (isBusy || rows.loading) return void toasts.fail("Nothing was pasted, because the grid is still busy.");
    [isBusy, question, failure, lastAct] = [true, null, null, act];
    try {
      await act();
    } catch (error) {
      isRepeatable = isUnknown(error) || (error instanceof PhotonError && error.kind === UNREACHABLE);
      failure = isUnknown(error) || (isRepeatable && unanswered) ? error : `${messageOf(error)} Nothing was pasted.`;
    }
    isBusy = false;
  }

  async function paste(text: string): Promise<void> {
    if (columns.length === 0) throw new Error("The table has no columns yet. Import a file instead.");
    const copied = copiedCells(text) ?? parseCells(text);
    const cells = rows.count > 0 ? fillRange(copied, range) : copied;
    const targets = columns.slice(rows.count > 0 ? range.left : 0);
    const kinds = new Map(targets.map((column) => [column, rows.kindOf(column)]));
    const block = { cells, table: rows.table, columns: targets, kinds };
    checkSize(block);
    const covered = await rows.range(range.top, cells.length);
    try {
      editsOfBlock(block, covered);
    } catch (error) {
      if (!(error instanceof KeyChange) || copied.flat().length === 1) throw error;
      question = { block, covered, obstacle: error.message };
      return;
    }
    if (covered.length < cells.length) question = { block, covered, obstacle: null };
    else await write(block, covered);
  }

  async function write(block: Block, covered: Document[]): Promise<void> {
    const { place } = rows;
    const isRepeated = equalJson(unanswered?.block.cells, block.cells) && equalJson(unanswered?.covered, covered);
    const wasStored = (await editing.settle(place)) !== null;
    unanswered = null;
    if (isRepeated && wasStored) return;

    const current = covered.length > 0 ? checkUnchanged(block, covered, await rereadAll(place, covered)) : [];
    const edits = editsOfBlock(block, current);
    if (edits.length === 0) return void toasts.say("The cells have these values already.");
    try {
      await editing.make({ label: `Pasted into ${plural(edits.length, "document")} of ${place.table}.`, place, edits });
    } catch (error) {
      if (!isUnknown(error)) throw error;
      unanswered = { block, covered };
      // The rows may have moved by now, so the repetition must not look at the selection again.
      lastAct = () => write(block, covered);
      throw error;
    }
  }

  function answer(overwrites: boolean): void {
    if (!question) return;
    const { block, covered } = question;
    void attempt(() => write(block, overwrites ? covered : []));
  }
</script>

<svelte:document {onpaste} />

{#if question}
  {@const count = question.block.cells.length}
  {@const overwritten = question.covered.length}
  <Dialog title="Paste {plural(count, 'row')}?" onclose={() => (question = null)}>
    <p>{question.obstacle ?? (overwritten > 0 ? `The block goes ${plural(count - overwritten, "row")} beyond the last one.` : "Each row becomes a new document.")}</p>
    {#snippet footer()}
      <button class="button" type="button" onclick={() => (question = null)}>Cancel</button>
      {#if overwritten > 0 && !question?.obstacle}<button class="button" type="button" onclick={() => answer(true)}>Overwrite {overwritten} and add {count - overwritten}</button>{/if}
      <button class="button primary" type="button" onclick={() => answer(false)}>Add {plural(count, "document")}</button>
    {/snippet}
  </Dialog>
{/if}
{#if failure}
  <Dialog title={isUnknown(failure) ? "Either all cells were pasted, or none" : "Cannot paste"} onclose={() => (failure = null)}>
    <Failure error={failure} />
    {#snippet footer()}
      <button class="button" type="button" onclick={() => (failure = null)}>Close</button>
      {#if isRepeatable}<button class="button primary" type="button" onclick={() => attempt(lastAct)}>Try again</button>{/if}
    {/snippet}
  </Dialog>
{/if}
