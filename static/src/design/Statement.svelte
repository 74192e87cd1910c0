<script lang="ts">
  import Copy from "@lucide/svelte/icons/copy";
  import { copyText } from "../lib/clipboard";
  import { toasts } from "../lib/toasts.svelte";
  import type { Language } from "./changes";

  /** Shows what a form will run, or why there is nothing yet. */
  let { language, text, problems = [] }: { language: Language; text: string; problems?: string[] } = $props();

  const copy = (): Promise<unknown> => copyText(text).then(() => toasts.say("Copied the statement."), (error: unknown) => toasts.fail(error));
</script>

<div role="group" aria-label="Statement">
  <div class="row">
    <h2>Statement</h2>
    <span class="tag">{language}</span>
    <span class="spacer"></span>
    {#if text}<button class="button quiet icon" type="button" aria-label="Copy the statement" title="Copy" onclick={copy}><Copy /></button>{/if}
  </div>
  {#if text}<pre>{text}</pre>{/if}
  <div role="status">
    {#if problems.length > 0}<ul class="notice warn">{#each problems as problem (problem)}<li>{problem}</li>{/each}</ul>
    {:else if !text}<p class="soft">Nothing has changed.</p>{/if}
  </div>
</div>

<style>
  .row {
    min-height: var(--control-height);
  }

  pre {
    margin: 0;
    padding: var(--space-3);
    border-radius: var(--radius);
    background: var(--surface-sunken);
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }

  ul {
    flex-direction: column;
    gap: 0;
  }
</style>
