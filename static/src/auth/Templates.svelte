<script lang="ts">
  import Plus from "@lucide/svelte/icons/plus";
  import { fetchAuthSettings, fetchTemplates, removeTemplate, storeTemplate, type MailText } from "../api/auth";
  import Confirm from "../components/Confirm.svelte";
  import Failure from "../components/Failure.svelte";
  import FormDialog from "../components/FormDialog.svelte";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Attempt, refuseOverwriting } from "../lib/attempt.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { equalJson } from "../lib/values";
  import { MAIL_KINDS, nameOfLanguage, offeredLanguages, primaryOf } from "./mail";
  import MailPreview from "./MailPreview.svelte";
  import TestMail from "./TestMail.svelte";

  const PERIOD_MS = 30_000;

  const stored = new Poll(async () => ({ kinds: await fetchTemplates(), settings: await fetchAuthSettings() }), PERIOD_MS);
  let kind = $state("reset");
  let language = $state("en");
  let addedLanguages = $state<string[]>([]);
  let typedTag = $state("");
  let dialog = $state<"language" | "test" | "removal" | null>(null);
  /** The edits by kind and language, which stay while another template is shown. */
  const drafts = $state<Record<string, MailText>>({});
  /** The stored templates from which the drafts began. */
  const bases: Record<string, MailText | undefined> = {};
  const saving = new Attempt();
  guardUnsaved(() => Object.keys(drafts).length > 0);

  const kinds = $derived(stored.value?.kinds ?? []);
  const offered = $derived(stored.value ? offeredLanguages(stored.value.settings) : []);
  const languages = $derived([...new Set([language, ...offered, ...addedLanguages, ...kinds.flatMap((each) => Object.keys({ ...each.built_in, ...each.custom }))])].toSorted());

  const place = $derived(`${kind}/${language}`);
  const templates = $derived(kinds.find((each) => each.kind === kind));
  const custom = $derived(templates?.custom[language]);
  const builtIn = $derived(templates?.built_in[primaryOf(language)]);
  const shown = $derived(drafts[place] ?? custom ?? builtIn ?? templates?.built_in["en"]);
  const isInUse = $derived(Boolean(custom) || (Boolean(builtIn) && offered.map(primaryOf).includes(primaryOf(language))));

  // An error belongs to the template that was shown.
  $effect(() => {
    void place;
    saving.clear();
  });

  function edit(change: Partial<MailText>): void {
    if (!drafts[place]) bases[place] = custom;
    drafts[place] = { ...shown!, ...change };
  }

  async function discard(): Promise<void> {
    delete drafts[place];
    saving.clear();
    await stored.reload();
  }

  async function remove(): Promise<void> {
    await removeTemplate(kind, language);
    await stored.reload();
    toasts.say("Removed.");
  }

  async function save(mode: "check" | "overwrite"): Promise<void> {
    const [savedKind, savedLanguage, savedPlace, wanted] = [kind, language, place, { ...shown! }];
    const base = drafts[place] ? bases[place] : custom;
    await saving.run(async () => {
      if (mode === "check") {
        const current = (await fetchTemplates()).find((each) => each.kind === savedKind)?.custom[savedLanguage];
        refuseOverwriting("this template", { base: base && { ...base }, stored: current && { ...current }, wanted });
      }
      await storeTemplate(savedKind, savedLanguage, wanted);
      await stored.reload();

      // What was typed meanwhile stays a draft.
      bases[savedPlace] = wanted;
      if (equalJson({ ...drafts[savedPlace] }, wanted)) delete drafts[savedPlace];
      toasts.say("Saved.");
    });
  }

  async function addLanguage(): Promise<void> {
    language = typedTag.toLowerCase();
    addedLanguages.push(language);
    typedTag = "";
  }
</script>

<PollFailure poll={stored} what="the templates" />
{#if stored.loading}<Loading />{/if}
{#if templates && shown}
  <div class="row choice">
    <select class="input" aria-label="Kind of mail" bind:value={kind}>
      {#each kinds as each (each.kind)}<option value={each.kind}>{MAIL_KINDS[each.kind] ?? each.kind}</option>{/each}
    </select>
    <select class="input" aria-label="Language" bind:value={language}>
      {#each languages as tag (tag)}<option value={tag}>{nameOfLanguage(tag)}</option>{/each}
    </select>
    <button class="button" type="button" onclick={() => (dialog = "language")}><Plus />Language</button>
  </div>
  <div class="forms">
    <form class="card" onsubmit={(event) => (event.preventDefault(), save("check"))}>
      <header>
        <h2>Template</h2>
        {#if drafts[place]}<span class="tag accent">not saved</span>
        {:else if custom}<span class="tag good">your own</span>
        {:else if builtIn}<span class="tag">built in</span>{/if}
      </header>
      <div class="stack body">
        {#if !isInUse}<p class="notice info">Nobody gets this text until you save it{builtIn ? ", or add its language in the settings" : ""}.</p>{/if}
        <label class="field">
          <span>Subject</span>
          <input class="input" dir="auto" required bind:value={() => shown.subject, (subject) => edit({ subject })} />
        </label>
        <label class="field">
          <span>Text</span>
          <textarea class="input" dir="auto" rows="14" required lang={language} bind:value={() => shown.text, (text) => edit({ text })}></textarea>
        </label>
        <p class="soft">
          This mail has <code>{templates.variables.map((name) => `{{${name}}}`).join(" ")}</code>.
          <code>{"{{#app}}…{{/app}}"}</code> is kept if that variable has a value, and <code>{"{{^app}}…{{/app}}"}</code> if it has none.
        </p>
        <Failure error={saving.error} />
        <div class="row">
          <button class="button primary" type="submit" disabled={isInUse && !drafts[place]}>Save</button>
          {#if saving.isConflict}<button class="button danger" type="button" onclick={() => save("overwrite")}>Overwrite</button>{/if}
          <button class="button" type="button" onclick={() => (dialog = "test")}>Send a test mail</button>
          {#if drafts[place]}<button class="button quiet" type="button" onclick={discard}>Discard changes</button>
          {:else if custom}<button class="button quiet" type="button" onclick={() => (dialog = "removal")}>Remove</button>{/if}
        </div>
      </div>
    </form>
    <MailPreview {kind} subject={shown.subject} text={shown.text} />
  </div>

  {#if dialog === "test"}
    <TestMail sample={{ kind, template: shown }} onclose={() => (dialog = null)} />
  {:else if dialog === "removal"}
    <Confirm title="Remove this template?" action="Remove template" onconfirm={remove} onclose={() => (dialog = null)}>
      <p>Its readers then get the built-in text, or another language.</p>
    </Confirm>
  {:else if dialog === "language"}
    <FormDialog title="Another language" action="Add" onsubmit={addLanguage} onclose={() => (dialog = null)}>
      <label class="field">
        <span>Language tag</span>
        <!-- svelte-ignore a11y_autofocus -->
        <input class="input" bind:value={typedTag} required pattern={"[a-zA-Z]{2,3}(-[a-zA-Z0-9]{1,8})*"} autocapitalize="none" spellcheck="false" autofocus />
        <small>Such as sv or pt-BR.</small>
      </label>
    </FormDialog>
  {/if}
{/if}

<style>
  .row {
    flex-wrap: wrap;
  }

  .choice {
    margin-bottom: var(--space-3);
  }

  select {
    width: auto;
    max-width: 100%;
  }

  textarea {
    height: auto;
    padding-block: var(--space-2);
    resize: vertical;
  }
</style>
