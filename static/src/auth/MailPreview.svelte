<script lang="ts">
  import { previewMail, type MailText } from "../api/auth";
  import { messageOf } from "../api/client";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";

  /** The pause in typing after which the server is asked. */
  const WAIT_MS = 250;

  let { kind, subject, text }: MailText & { kind: string } = $props();
  /** The mail, or why there is none. */
  let outcome = $state.raw<MailText | string | undefined>();

  $effect(() => {
    const sample = { kind, template: { subject, text } };
    let isCurrent = true;
    const timer = setTimeout(async () => {
      const answer = await previewMail(sample).catch(messageOf);
      if (isCurrent) outcome = answer;
    }, WAIT_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  });
</script>

<section class="card" aria-label="Preview">
  <header><h2>Preview</h2><span class="soft">with invented values</span></header>
  <div class="stack body">
    {#if outcome === undefined}
      <Loading />
    {:else if typeof outcome === "string"}
      <Failure error={outcome} />
    {:else}
      <strong dir="auto">{outcome.subject}</strong>
      <p class="text" dir="auto">{outcome.text}</p>
    {/if}
  </div>
</section>

<style>
  .card {
    overflow-wrap: anywhere;
  }

  .text {
    white-space: pre-wrap;
  }
</style>
