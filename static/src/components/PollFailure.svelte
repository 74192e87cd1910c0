<script lang="ts">
  import Lock from "@lucide/svelte/icons/lock";
  import { reql, SYSTEM_DATABASE } from "../api/reql";
  import { formatMoment } from "../lib/format";
  import type { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import Message from "./Message.svelte";

  /** `what` describes the data, as a continuation of "may not read". */
  let { poll, what }: { poll: Poll<unknown>; what: string } = $props();

  async function retry(): Promise<void> {
    await session.load();
    await poll.refresh();
  }

  const grant = $derived(reql`r.db(${SYSTEM_DATABASE}).grant(${session.user}, {read: true})`.text);
</script>

{#if poll.denied}
  <section class="card denied" aria-label="No permission">
    <Lock />
    <div>
      <h2>You do not have permission to see this</h2>
      <p class="soft">User <strong>{session.user}</strong> may not read {what}. An administrator can allow it on the page Users, or with:</p>
      <code>{grant}</code>
      <button class="button" type="button" onclick={retry}>Try again</button>
    </div>
  </section>
{:else if poll.failure}
  <p class="notice" class:precedes-stale={poll.stale} role="alert">
    <Message text={poll.answered ? `${poll.failure} The last update was at ${formatMoment(poll.answered)}.` : poll.failure} />
  </p>
{/if}

<style>
  .denied {
    display: flex;
    gap: var(--space-3);
    padding: var(--space-4);
  }

  .denied > :global(svg) {
    flex: none;
    width: 18px;
    height: 18px;
    margin-top: 2px;
    color: var(--ink-soft);
  }

  .denied > div {
    display: grid;
    gap: var(--space-2);
    justify-items: start;
    min-width: 0;
  }

  code {
    overflow-wrap: anywhere;
  }

  .notice {
    margin-bottom: var(--space-4);
  }
</style>
