<script lang="ts">
  import { fetchMail, sendTestMail, type MailSample } from "../api/auth";
  import FormDialog from "../components/FormDialog.svelte";
  import { toasts } from "../lib/toasts.svelte";

  /** Without a sample, the mail has a fixed text. */
  let { sample, onclose }: { sample?: MailSample; onclose: () => void } = $props();
  let email = $state("");

  async function send(): Promise<void> {
    const { mode } = await fetchMail();
    await sendTestMail(email.trim(), sample);
    toasts.say(mode === "dev" ? "This server sends no mail, so it only appears under Mail." : "The mail server has accepted the mail.");
  }
</script>

<FormDialog title="Test mail" action="Send" onsubmit={send} {onclose}>
  <label class="field">
    <span>E-mail address</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" inputmode="email" bind:value={email} required autocapitalize="none" spellcheck="false" autofocus />
    <small>The mail skips the queue, so a refusal by the mail server appears here.</small>
  </label>
</FormDialog>
