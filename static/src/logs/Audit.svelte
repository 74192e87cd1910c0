<script lang="ts">
  import { run } from "../api/client";
  import { reql, systemTable } from "../api/reql";
  import type { Json } from "../api/types";
  import { fetchIsAlone } from "../cluster/membership";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Poll } from "../lib/poll.svelte";
  import LogTable from "./LogTable.svelte";

  /** A row of the table `audit_log`. */
  interface AuditEvent {
    id: string;
    time: Json;
    event: string;
    server: string;
    user: string;
    client_address: string;
    message: string;
  }

  const PERIOD_MS = 5000;
  const FAILED_LOGIN = "failed_login";

  let search = $state("");
  let isAlone = $state<boolean>();
  void fetchIsAlone().then((answer) => (isAlone = answer));

  // Each server has ids of its own, so they only order the events of one moment.
  const events = new Poll(() => run<AuditEvent[]>(reql`${systemTable("audit_log")}.orderBy(r.desc("time"), r.desc("id"))`), PERIOD_MS);
  const lines = $derived(
    (events.value ?? [])
      .map((event) => ({
        id: event.id,
        time: event.time,
        tag: event.event.replaceAll("_", " "),
        tone: event.event === FAILED_LOGIN ? ("warn" as const) : ("" as const),
        text: event.message,
        server: event.server,
        author: `${event.user} from ${event.client_address}`,
      }))
      .filter((line) => `${line.server} ${line.tag} ${line.author} ${line.text}`.toLowerCase().includes(search.toLowerCase())),
  );
</script>

<PollFailure poll={events} what="the audit log" />
{#if events.loading}
  <Loading />
{:else if !events.denied && events.value}
  {#if isAlone}<p class="notice info">A server without a cluster keeps this log in memory, so events from before its last start are missing.</p>{/if}
  {#if events.value.length === 0}
    <p class="card empty soft">No events. If the server runs with the option <code>--audit-log</code>, changes of users, permissions and tables appear here, and failed logins.</p>
  {:else}
    <LogTable {lines} kind="Event" authored isAlone={isAlone ?? true} nothing="No event matches." bind:search searchLabel="Find in the audit log" />
  {/if}
{/if}

<style>
  .notice {
    margin-bottom: var(--space-3);
  }

  .empty {
    padding: var(--space-6);
    text-align: center;
  }
</style>
