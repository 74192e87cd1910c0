<script lang="ts">
  import { fetchAuthSettings, fetchTemplates, invite } from "../api/auth";
  import FormDialog from "../components/FormDialog.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Poll } from "../lib/poll.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { parseObject } from "./inputs";
  import { offeredLanguages, speaks } from "./mail";

  const PERIOD_MS = 60_000;
  const TAG_LENGTH_MIN = 2;

  let { onsaved, onclose }: { onsaved: () => void; onclose: () => void } = $props();
  let { email, message, language, claims } = $state({ email: "", message: "", language: "", claims: "" });
  let chosenPage = $state<string | undefined>();
  const settings = new Poll(fetchAuthSettings, PERIOD_MS);
  const pages = $derived(settings.value?.redirect_urls ?? []);
  const page = $derived(chosenPage ?? pages[0] ?? "");
  const templates = new Poll(fetchTemplates, PERIOD_MS);
  const lacksLanguage = $derived.by(() => {
    const invitation = templates.value?.find(({ kind }) => kind === "invitation");
    if (!invitation || !settings.value || language.trim().length < TAG_LENGTH_MIN) return false;
    return !speaks(invitation, offeredLanguages(settings.value), language.trim());
  });

  async function send(): Promise<void> {
    await invite({
      email,
      message,
      redirect_uri: page || undefined,
      language: language.trim() || undefined,
      claims: claims.trim() ? parseObject(claims, "The claims") : undefined,
    });
    toasts.say(`Queued an invitation to ${email}.`);
    onsaved();
  }
</script>

<FormDialog title="New invitation" action="Invite" dirty={message !== ""} disabled={settings.loading} onsubmit={send} {onclose}>
  <PollFailure poll={settings} what="the return URLs" />
  <label class="field">
    <span>E-mail address</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" inputmode="email" bind:value={email} required autocapitalize="none" spellcheck="false" autofocus />
    <small>If it has an account, the mail only asks its owner to log in.</small>
  </label>
  <label class="field">
    <span>Link to</span>
    <select class="input" bind:value={() => page, (url) => (chosenPage = url)}>
      {#each pages as url}<option>{url}</option>{/each}
      <option value="">No page, only a code</option>
    </select>
  </label>
  <label class="field"><span>Message</span><input class="input" bind:value={message} maxlength="500" placeholder="optional" /></label>
  <label class="field"><span>Language</span><input class="input" bind:value={language} placeholder="optional, such as de" autocapitalize="none" spellcheck="false" /></label>
  {#if lacksLanguage}<p class="notice warn" role="status">Invitations are not set up in “{language.trim()}”, so this mail will be in another language. Add it under Settings or Templates.</p>{/if}
  <label class="field"><span>Claims</span><input class="input" bind:value={claims} placeholder={'optional, such as {"tenant": 7}'} spellcheck="false" /></label>
</FormDialog>
