<script lang="ts">
  import { setDiagnostics } from "@codemirror/lint";
  import type { EditorView } from "@codemirror/view";
  import { checkRules, fetchRules, storeRules, type RulesCheck } from "../api/trees";
  import CodeEditor from "../components/CodeEditor.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import Message from "../components/Message.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Attempt, refuseOverwriting } from "../lib/attempt.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { diagnosticsOf, findingsOf, offsetOf, type Place } from "./findings";
  import Simulator from "./Simulator.svelte";

  let { namespace }: { namespace: string } = $props();

  const PERIOD_MS = 5000;
  const TYPING_PAUSE_MS = 500;

  const stored = new Poll(() => fetchRules(namespace), PERIOD_MS);
  /** The editor has only one kind of line break. */
  const textOf = ({ text }: { text: string }): string => text.replaceAll(/\r\n?/g, "\n");
  const storedText = $derived(stored.value ? textOf(stored.value) : "");
  /** The text in the editor and the stored one from which it began; null while the editor shows the stored rules. */
  let draft = $state.raw<{ text: string; base: string } | null>(null);
  /** The findings for the latest draft that was checked. */
  let checked = $state.raw<(RulesCheck & { text: string }) | null>(null);
  const saving = new Attempt();
  let view = $state.raw<EditorView | null>(null);
  guardUnsaved(() => draft !== null);

  const check = $derived<RulesCheck>(draft && checked ? checked : { error: null, warnings: stored.value?.warnings ?? [] });

  function edit(text: string): void {
    draft = text === storedText ? null : { text, base: draft?.base ?? storedText };
    saving.clear();
    if (!draft) checked = null;
  }

  $effect(() => {
    if (!draft) return;
    const { text } = draft;
    const timer = setTimeout(async () => {
      // Saving reports what keeps the server from answering.
      const answer = await checkRules(namespace, text).catch(() => null);
      if (answer && draft?.text === text) checked = { ...answer, text };
    }, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  });

  $effect(() => {
    // Until a new text is checked, the editor moves the old marks along.
    if (view && (!draft || checked?.text === draft.text)) view.dispatch(setDiagnostics(view.state, diagnosticsOf(view.state.doc, check)));
  });

  function jump(place: Place): void {
    view?.dispatch({ selection: { anchor: offsetOf(view.state.doc, place) }, scrollIntoView: true });
    view?.focus();
  }

  async function save(mode: "check" | "overwrite"): Promise<void> {
    if (!draft) return;
    const { text, base } = draft;
    await saving.run(async () => {
      if (mode === "check") refuseOverwriting("the rules", { base, stored: textOf(await fetchRules(namespace)), wanted: text });
      const answer = await storeRules(namespace, text);
      checked = { ...answer, text };
      if (answer.error) {
        jump(answer.error);
        throw new Error("The rules were not saved, because they have an error.");
      }
      await stored.reload();
      // What was typed meanwhile stays.
      draft = !draft || draft.text === text ? null : { text: draft.text, base: storedText };
      toasts.say("The rules are saved.");
    });
  }
</script>

<PollFailure poll={stored} what="the rules" />
{#if stored.loading}<Loading />{/if}
{#if stored.value}
  <div class="forms">
    <section class="card" aria-label="Rules">
      <header>
        <h2>Rules</h2>
        {#if draft}<span class="tag accent">not saved</span>{/if}
      </header>
      <div class="stack body">
        <p class="soft">A true <code>.read</code> or <code>.write</code> grants everything below it. Administrators, and this page, are not subject to the rules.</p>
        <div class="input area"><CodeEditor bind:value={() => draft?.text ?? storedText, edit} label="Rules as JSON" language="commented json" onrun={() => save("check")} onready={(made) => (view = made)} /></div>
        <ul class="stack findings" aria-label="Errors and warnings" aria-live="polite">
          {#each findingsOf(check) as finding, index (index)}
            <li class="notice" class:warn={finding.severity === "warning"}>
              <p>
                <button type="button" onclick={() => jump(finding)}>{finding.severity === "error" ? "Error" : "Warning"} in line {finding.line}, column {finding.column}</button>: <Message text={finding.message} />
              </p>
            </li>
          {/each}
        </ul>
        {#if draft && draft.base !== storedText && !saving.busy && !saving.isConflict && !saving.isInDoubt}<p class="notice warn" role="status">Someone else has changed the rules.</p>{/if}
        <Failure error={saving.error} />
        <div class="row">
          <button class="button primary" type="button" aria-disabled={!draft || saving.busy} onclick={() => save("check")}>Save</button>
          {#if saving.isConflict}<button class="button danger" type="button" onclick={() => save("overwrite")}>Overwrite</button>{/if}
          {#if draft}<button class="button" type="button" onclick={() => edit(storedText)}>Discard</button>{/if}
        </div>
      </div>
    </section>
    <Simulator {namespace} rules={draft?.text ?? storedText} isDraft={draft !== null} onjump={jump} />
  </div>
{/if}

<style>
  .area {
    height: clamp(260px, 100dvh - 400px, 720px);
    padding: 0;
  }

  .findings {
    gap: var(--space-2);
  }

  .findings:not(:has(li)) {
    margin-top: calc(-1 * var(--space-3));
  }

  .findings button {
    padding: 0;
    border: 0;
    background: none;
    font-weight: 600;
    text-decoration: underline;
    cursor: pointer;
  }
</style>
