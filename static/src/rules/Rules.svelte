<script lang="ts">
  import { run, write } from "../api/client";
  import { reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import { parseObject } from "../auth/inputs";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Attempt, refuseOverwriting } from "../lib/attempt.svelte";
  import { printNotation } from "../lib/notation";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson } from "../lib/values";
  import type { TableName } from "../table/edits";
  import { TEMPLATES, type Template } from "./templates";
  import TryRules from "./TryRules.svelte";

  let { place }: { place: TableName } = $props();

  const PERIOD_MS = 5000;

  const config = $derived(reql`${tableQuery(place.database, place.table)}.config()`);
  const fetchRules = (): Promise<Document | null> => run(reql`${config}("rules").default(null)`);
  const stored = new Poll(fetchRules, PERIOD_MS);
  const storedText = $derived(stored.value ? printNotation(stored.value) : "");
  /** The text in the editor and the stored rules from which it began; null while the editor shows the stored rules. */
  let draft = $state.raw<{ text: string; base: Document | null } | null>(null);
  let template = $state.raw<Template | null>(null);
  let warnings = $state.raw<string[]>([]);
  const saving = new Attempt();
  let removing = $state(false);
  guardUnsaved(() => draft !== null);

  function edit(text: string): void {
    draft = text === storedText ? null : { text, base: draft ? draft.base : (stored.value ?? null) };
  }

  function begin(chosen: Template): void {
    template = chosen;
    edit(printNotation(chosen.rules(place.database)));
  }

  async function store(rules: Document | null): Promise<void> {
    const summary = await write(rules ? reql`${config}.update({rules: r.literal(${rules})})` : reql`${config}.update({rules: r.literal()})`);
    await stored.reload();
    discard();
    warnings = summary.warnings ?? [];
    toasts.say(rules ? "The rules are saved." : "The rules were removed.");
  }

  function discard(): void {
    [draft, template] = [null, null];
    saving.clear();
  }

  async function save(mode: "check" | "overwrite"): Promise<void> {
    if (!draft) return;
    const { text, base } = draft;
    warnings = [];
    await saving.run(async () => {
      const wanted = parseObject(text, "The rules");
      if (mode === "check") refuseOverwriting("the rules", { base, stored: await fetchRules(), wanted });
      await store(wanted);
    });
  }
</script>

<div class="page">
  <PollFailure poll={stored} what="the rules" />
  {#if stored.loading}<Loading />{/if}
  {#if stored.value !== undefined}
    <div class="forms">
      <section class="card" aria-label="Row rules">
        <header>
          <h2>Row rules</h2>
          {#if stored.value === null}<span class="tag">closed</span>{/if}
        </header>
        <div class="stack body">
          <p class="soft">
            {stored.value === null ? "This table has no rules, so it is closed to" : "They decide which rows are open to"} accounts and to users with the role <code>user</code>.
          </p>
          <div class="row templates" role="group" aria-label="Templates">
            <span class="soft">Start from</span>
            {#each TEMPLATES as other (other.name)}<button class="button" type="button" onclick={() => begin(other)}>{other.name}</button>{/each}
          </div>
          {#if template}<p class="notice info">{template.about}</p>{/if}
          <div class="input area"><CodeEditor bind:value={() => draft?.text ?? storedText, edit} label="Rules as JSON" onrun={() => save("check")} /></div>
          {#if draft && !equalJson(draft.base, stored.value) && !saving.busy && !saving.isConflict && !saving.isInDoubt}<p class="notice warn" role="status">Someone else has changed the rules.</p>{/if}
          <Failure error={saving.error} />
          {#each warnings as warning, index (index)}<p class="notice warn" role="alert"><Message text={warning} /></p>{/each}
          <div class="row">
            <button class="button primary" type="button" aria-disabled={!draft || saving.busy} onclick={() => save("check")}>Save</button>
            {#if saving.isConflict}<button class="button danger" type="button" onclick={() => save("overwrite")}>Overwrite</button>{/if}
            {#if draft}<button class="button" type="button" onclick={discard}>Discard</button>{/if}
            <span class="spacer"></span>
            {#if stored.value}<button class="button danger" type="button" onclick={() => (removing = true)}>Remove</button>{/if}
          </div>
        </div>
      </section>
      {#if session.actsAsOthers}<TryRules {place} dirty={draft !== null} />{/if}
    </div>
  {/if}
</div>
{#if removing}
  <Confirm title="Remove the rules of {place.table}?" action="Remove rules" onconfirm={() => store(null)} onclose={() => (removing = false)}>
    <p>The table is then closed to accounts and to users with the role <code>user</code>. Its rows stay.</p>
  </Confirm>
{/if}

<style>
  .page {
    margin: 0;
  }

  .templates {
    flex-wrap: wrap;
  }

  .area {
    height: 300px;
    padding: 0;
  }
</style>
