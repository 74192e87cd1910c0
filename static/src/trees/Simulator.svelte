<script lang="ts">
  import Play from "@lucide/svelte/icons/play";
  import { messageOf } from "../api/client";
  import { simulate, type Attempt, type Operation, type Verdict } from "../api/trees";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import type { Place } from "./findings";
  import { parseQuery, parseTreeAuth, parseValue } from "./inputs";
  import { tidyPath } from "./paths";
  import Trace from "./Trace.svelte";
  import ValueField from "./ValueField.svelte";

  interface Props {
    namespace: string;
    /** The text in the editor. */
    rules: string;
    isDraft: boolean;
    onjump: (place: Place) => void;
  }

  let { namespace, rules, isDraft, onjump }: Props = $props();

  const OPERATIONS: [Operation, string][] = [["read", "Read"], ["put", "Set"], ["patch", "Update"]];

  let operation = $state<Operation>("read");
  let path = $state("/");
  let auth = $state("");
  let value = $state("");
  let query = $state("");
  let outcome = $state.raw<{ attempt: Attempt; verdict: Verdict } | null>(null);
  let failure = $state<string | null>(null);
  let busy = $state(false);

  function attemptOf(): Attempt {
    const details = operation !== "read" ? { value: parseValue(value) } : query.trim() === "" ? {} : { query: parseQuery(query) };
    return { operation, path: tidyPath(path), auth: parseTreeAuth(auth), rules, ...details };
  }

  async function submit(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (busy) return;
    [busy, outcome, failure] = [true, null, null];
    try {
      const attempt = attemptOf();
      outcome = { attempt, verdict: await simulate(namespace, attempt) };
    } catch (error) {
      failure = messageOf(error);
    } finally {
      busy = false;
    }
  }
</script>

<section class="card" aria-label="Try the rules">
  <header><h2>Try the rules</h2></header>
  <form class="stack body" onsubmit={submit}>
    <div>
      <div class="segments" role="group" aria-label="Operation">
        {#each OPERATIONS as [name, label] (name)}<button type="button" aria-pressed={operation === name} onclick={() => (operation = name)}>{label}</button>{/each}
      </div>
    </div>
    <label class="field"><span>Path</span><input class="input code" bind:value={path} autocapitalize="none" autocomplete="off" spellcheck="false" /></label>
    <label class="field">
      <span>User</span>
      <input class="input code" bind:value={auth} placeholder={'A uid, or {"uid": "ann", "admin": true}'} autocapitalize="none" autocomplete="off" spellcheck="false" />
      <small>Leave it empty for a visitor who is not logged in.</small>
    </label>
    {#if operation === "read"}
      <label class="field">
        <span>Query</span>
        <input class="input code" bind:value={query} placeholder={'orderBy="$key"&limitToFirst=10'} autocapitalize="none" autocomplete="off" spellcheck="false" />
        <small>Optional, for rules that use <code>query</code>.</small>
      </label>
    {:else}
      <ValueField bind:value height_px={110} />
    {/if}
    <div class="row">
      <button class="button" type="submit" aria-disabled={busy}><Play />Try</button>
      <p class="soft">It uses the real data{isDraft ? " and your unsaved rules" : ""}, and changes nothing.</p>
    </div>
    <Failure error={failure} />
  </form>
  <div aria-live="polite">
    {#if busy}<Loading />{/if}
    {#if outcome}<Trace {...outcome} isCurrent={outcome.attempt.rules === rules} {onjump} />{/if}
  </div>
</section>
