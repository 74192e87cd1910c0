<script lang="ts">
  import type { Json } from "../api/types";
  import { printNotation } from "../lib/notation";
  import { CHANGED_MEANWHILE } from "./edits";
  import type { TheirChange } from "./merge";

  interface Props {
    /** What the other user has changed; null if the document was deleted. */
    changes: TheirChange[] | null;
    /** Whether the editor has changes, and whether they are valid. */
    edited: boolean;
    valid: boolean;
    onkeep: () => void;
    ondiscard: () => void;
  }

  let { changes, edited, valid, onkeep, ondiscard }: Props = $props();

  const print = (value: Json | undefined): string => (value === undefined ? "(no field)" : printNotation(value));
</script>

<section class="conflict stack" aria-label="Conflict">
  <p class="notice" role="alert">{changes ? CHANGED_MEANWHILE : "Another user has deleted this document in the meantime."}</p>
  {#if changes && changes.length > 0}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <div class="card changes" tabindex="0" role="region" aria-label="Their changes">
      <table class="table">
        <thead><tr><th>Field</th><th>Before</th><th>Now</th></tr></thead>
        <tbody>
          {#each changes as { path, before, theirs, conflicts } (JSON.stringify(path))}
            <tr>
              <td>{path.join(".")}{#if conflicts}{" "}<span class="tag warn">you changed it, too</span>{/if}</td>
              <td><code>{print(before)}</code></td>
              <td><code>{print(theirs)}</code></td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {/if}
  <div class="row">
    {#if !changes}
      <button class="button" type="button" disabled={!valid} onclick={onkeep}>Keep it as a new document</button>
    {:else if edited}
      <button class="button" type="button" disabled={!valid} title="Applies your changes to the current document, which you can then save" onclick={onkeep}>Keep my changes</button>
      <button class="button" type="button" onclick={ondiscard}>Discard my changes</button>
    {:else}
      <button class="button" type="button" onclick={ondiscard}>Show the current document</button>
    {/if}
  </div>
</section>

<style>
  .conflict {
    flex: none;
    margin-bottom: var(--space-3);
  }

  .changes {
    max-height: 30dvh;
    overflow: auto;
  }

  code {
    white-space: pre-wrap;
    overflow-wrap: anywhere;
  }

  .row {
    flex-wrap: wrap;
  }
</style>
