<script lang="ts">
  import { untrack } from "svelte";
  import { messageOf, run } from "../api/client";
  import Dialog from "../components/Dialog.svelte";
  import Failure from "../components/Failure.svelte";
  import { parseNotation, printNotation } from "../lib/notation";
  import { callQuery, type Callable } from "./plugins";

  let { callable, onclose, oncalled }: { callable: Callable; onclose: () => void; oncalled: () => void } = $props();

  const PLACEHOLDERS: Record<string, string> = { number: "1.5", vector: "[0.1, 0.2]", json: '{"a": 1}', binary: 'r.binary("text")' };

  const id = $props.id();
  const texts = $state(untrack(() => callable.parameters.map(exampleText)));
  let outcome = $state<{ result: string; query: string } | { failure: string } | null>(null);
  let running: AbortController | undefined;

  $effect(() => () => running?.abort());

  function exampleText(type: string, position: number): string {
    const value = callable.examples?.[0]?.arguments[position];
    if (value === undefined) return "";
    return type === "string" && typeof value === "string" ? value : printNotation(value).replace(/\n\s*/g, " ");
  }

  async function call(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    running?.abort();
    const { signal } = (running = new AbortController());
    outcome = null;
    try {
      const values = texts.map((text, position) => (callable.parameters[position] === "string" ? text : parseNotation(text)));
      const query = callQuery(callable, values);
      outcome = { result: printNotation(await run(query, {}, signal)), query: query.text };
    } catch (error) {
      if (signal.aborted) return;
      outcome = { failure: messageOf(error) };
    }
    oncalled();
  }
</script>

<Dialog title="Try {callable.name}" {onclose}>
  <form {id} class="stack" onsubmit={call}>
    {#each callable.parameters as type, position (position)}
      <label class="field">
        <span>Argument {position + 1} ({type})</span>
        <input class="input" bind:value={texts[position]} placeholder={PLACEHOLDERS[type]} required={type !== "string"} autocomplete="off" spellcheck="false" />
      </label>
    {:else}
      <p class="soft">This function has no parameters.</p>
    {/each}
    {#if outcome && "failure" in outcome}
      <Failure error={outcome.failure} />
    {:else if outcome}
      <code class="soft">{outcome.query}</code>
      <output class="code" aria-label="Result">{outcome.result}</output>
    {/if}
  </form>
  {#snippet footer()}
    <button class="button" type="button" onclick={onclose}>Done</button>
    <button class="button primary" type="submit" form={id}>Call</button>
  {/snippet}
</Dialog>

<style>
  code,
  output {
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
</style>
