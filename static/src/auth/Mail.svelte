<script lang="ts">
  import { fetchMail } from "../api/auth";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { formatCount, formatMoment } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { splitLinks } from "./mail";
  import TestMail from "./TestMail.svelte";

  const PERIOD_MS = 3000;

  const mail = new Poll(fetchMail, PERIOD_MS);
  let testing = $state(false);
</script>

<PollFailure poll={mail} what="the state of the mail" />
{#if mail.loading}<Loading />{/if}
{#if mail.value}
  {@const { mode, from, waiting, sent, refused, error, items = [] } = mail.value}
  <div class="stack">
    <section class="card" aria-label="Delivery">
      <header>
        <h2>Delivery</h2>
        {#if mode === "off"}<span class="tag">off</span>
        {:else if mode === "dev"}<span class="tag accent">development</span>
        {:else if error}<span class="tag bad">failing</span>
        {:else}<span class="tag good">SMTP</span>{/if}
      </header>
      <div class="stack body">
        {#if mode === "off"}
          <p class="soft">
            This server sends no mail, so users can neither verify their addresses nor reset their passwords by themselves. Start it with
            <code>--smtp-url</code> and <code>--mail-from</code>, or with <code>--dev-mode</code> to read the mails here.
          </p>
        {:else if mode === "dev"}
          <p class="soft">Mails are not sent. They appear below until the server stops. To send them, start it with <code>--smtp-url</code> and <code>--mail-from</code>.</p>
        {/if}
        {#if error}<Failure error="Mail cannot be sent at present. {error}" />{/if}
        {#if mode === "smtp" || waiting > 0}
          <dl class="figures">
            {#if from}<dt>Sender</dt><dd>{from}</dd>{/if}
            <dt>Waiting</dt><dd>{formatCount(waiting)}</dd>
            <dt>Sent</dt><dd>{formatCount(sent)}</dd>
            <dt>Refused</dt><dd>{formatCount(refused)}</dd>
          </dl>
        {/if}
        {#if mode !== "off"}<div><button class="button" type="button" onclick={() => (testing = true)}>Send a test mail</button></div>{/if}
      </div>
    </section>
    {#each items as { to, subject, text, sent_at }}
      <article class="card">
        <header>
          <h2>{subject}</h2>
          <span class="soft to">to {to}</span>
          <time class="soft" datetime={sent_at}>{formatMoment(new Date(sent_at))}</time>
        </header>
        <p class="body text">{#each splitLinks(text.trimEnd()) as part}{#if part.isLink}<a href={part.text} target="_blank" rel="noreferrer">{part.text}</a>{:else}{part.text}{/if}{/each}</p>
      </article>
    {:else}
      {#if mode === "dev"}<p class="card empty soft">No mails yet.</p>{/if}
    {/each}
  </div>
{/if}
{#if testing}<TestMail onclose={() => (testing = false)} />{/if}

<style>
  .card {
    min-width: 0;
    overflow-wrap: anywhere;
  }

  .body {
    padding: var(--space-4);
  }

  code {
    white-space: nowrap;
  }

  dl {
    display: grid;
    grid-template-columns: auto 1fr;
    gap: var(--space-1) var(--space-4);
  }

  dt {
    color: var(--ink-soft);
  }

  article > header {
    flex-wrap: wrap;
    row-gap: 0;
    padding-block: var(--space-2);
  }

  .to {
    flex: 1 1 auto;
  }

  .text {
    white-space: pre-wrap;
  }

  a {
    text-decoration: underline;
  }

  .empty {
    padding: var(--space-6);
    text-align: center;
  }
</style>
