<script lang="ts">
  import { run, write } from "../api/client";
  import { reql, SYSTEM_DATABASE, systemTable } from "../api/reql";
  import type { Document } from "../api/types";
  import Access from "../components/Access.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import PollFailure from "../components/PollFailure.svelte";
  import { Attempt } from "../lib/attempt.svelte";
  import { formatBytes, formatDate, formatSeconds } from "../lib/format";
  import { Poll } from "../lib/poll.svelte";
  import { session } from "../lib/session.svelte";
  import { theme, type ThemeChoice } from "../lib/theme.svelte";
  import { toasts } from "../lib/toasts.svelte";
  import { guardUnsaved } from "../lib/unsaved.svelte";
  import { momentOf } from "../lib/values";
  import SecondFactor from "../users/SecondFactor.svelte";
  import type { ServerStatus } from "./dashboard";

  interface ServerConfig {
    id: string;
    name: string;
    tags: string[];
    cache_size_mb: number | "auto";
  }

  interface Answer {
    /** All servers of the cluster. */
    configs: ServerConfig[];
    /** Those that are connected. */
    statuses: ServerStatus[];
    cluster: { heartbeat_timeout_secs: number };
  }

  const PERIOD_MS = 5000;
  const THEMES: [ThemeChoice, string][] = [["system", "System"], ["light", "Light"], ["dark", "Dark"]];

  const answer = new Poll(
    () =>
      run<Answer>(reql`r.expr({
        configs: ${systemTable("server_config")}.orderBy("name").coerceTo("array"),
        statuses: ${systemTable("server_status")}.coerceTo("array"),
        cluster: ${systemTable("cluster_config")}.nth(0)
      })`),
    PERIOD_MS,
  );

  let name = $state<string | null>(null);
  let tags = $state<string | null>(null);
  const saving = new Attempt();
  const configs = $derived(answer.value?.configs ?? []);
  let chosen = $state<string | null>(null);
  const config = $derived(configs.find(({ id }) => id === (chosen ?? session.server.id)) ?? configs[0]);
  const status = $derived(answer.value?.statuses.find(({ id }) => id === config?.id));
  const started = $derived(momentOf(status?.process.time_started));
  const changed = $derived((name !== null && name !== config?.name) || (tags !== null && tags !== config?.tags.join(", ")));
  guardUnsaved(() => changed);

  const writable = $derived(session.may("write", { database: SYSTEM_DATABASE, table: "server_config" }));

  function choose(id: string): void {
    chosen = id;
    name = tags = null;
    saving.clear();
  }

  async function leave(): Promise<void> {
    try {
      await session.logout();
    } catch (error) {
      toasts.fail(error);
    }
  }

  async function save(event: SubmitEvent): Promise<void> {
    event.preventDefault();
    if (!config) return;
    const row = reql`${systemTable("server_config")}.get(${config.id})`;
    // Only what the user has edited is sent, so that the changes of others stay.
    const edit: Document = {};
    if (name !== null) edit["name"] = name;
    if (tags !== null) edit["tags"] = tags.split(",").map((tag) => tag.trim()).filter(Boolean);

    await saving.run(async () => {
      const { skipped } = await write(reql`${row}.update(${edit})`);
      if (skipped > 0) throw new Error("This server does not belong to the cluster any more.");
      await Promise.all([answer.reload(), session.load()]);
      name = tags = null;
      toasts.say("Saved.");
    });
  }
</script>

<div class="page">
  <header><h1>Settings</h1></header>
  {#if !answer.denied}<PollFailure poll={answer} what="the settings of the server" />{/if}
  <div class="columns">
    {#if answer.loading}
      <div class="card"><Loading /></div>
    {:else if !answer.denied && answer.value}
      <form class="card" onsubmit={save}>
        <header>
          <h2>Server</h2>
          {#if configs.length > 1}
            <span class="spacer"></span>
            <select class="input choice" aria-label="Server" value={config?.id} onchange={(event) => choose(event.currentTarget.value)}>
              {#each configs as { id, name } (id)}<option value={id}>{name}</option>{/each}
            </select>
          {/if}
        </header>
        <div class="stack body">
          <label class="field">
            <span>Name</span>
            <input class="input" required pattern="[A-Za-z0-9_\-]+" spellcheck="false" readonly={!writable} bind:value={() => name ?? config?.name ?? "", (value) => (name = value)} />
          </label>
          <label class="field">
            <span>Tags</span>
            <input class="input" spellcheck="false" readonly={!writable} bind:value={() => tags ?? config?.tags.join(", ") ?? "", (value) => (tags = value)} />
            <small>Separated by commas.</small>
          </label>
          <Failure error={saving.error} />
          {#if writable}<div><button class="button primary" type="submit" disabled={!changed}>Save</button></div>{/if}
        </div>
      </form>
    {/if}

    <section class="card">
      <header><h2>This browser</h2></header>
      <div class="stack body">
        <div class="field">
          <span>Theme</span>
          <div class="segments" role="group" aria-label="Theme">
            {#each THEMES as [choice, label] (choice)}
              <button type="button" aria-pressed={theme.choice === choice} onclick={() => theme.choose(choice)}>{label}</button>
            {/each}
          </div>
        </div>
        <p class="soft">
          You are <strong>{session.user}</strong>.
          {#if session.closable}<button class="button leave" type="button" onclick={leave}>Log out</button>
          {:else}No login is needed while <code>admin</code> has no password. <a href="#/users">Set one</a>{/if}
        </p>
      </div>
    </section>

    {#if session.closable}<SecondFactor />{/if}

    {#if !answer.denied && answer.value}
      <section class="card">
        <header><h2>Process</h2></header>
        {#if status}
          <dl class="body figures">
            <div><dt>Version</dt><dd>{status.process.version}</dd></div>
            <div><dt>Started</dt><dd>{started ? formatDate(started) : ""} ({formatSeconds((Date.now() - (started?.getTime() ?? 0)) / 1000)} ago)</dd></div>
            <div><dt>Process</dt><dd>{status.process.pid} on {status.network.hostname}</dd></div>
            <div><dt>Driver port</dt><dd>{status.network.reql_port}</dd></div>
            <div><dt>HTTP port</dt><dd>{status.network.http_admin_port}</dd></div>
            <div><dt>Addresses</dt><dd>{status.network.canonical_addresses.map(({ host, port }) => `${host}:${port}`).join(", ")}</dd></div>
            <div><dt>Cache</dt><dd>{formatBytes(status.process.cache_size_mb * 1024 * 1024)}{config?.cache_size_mb === "auto" ? ", chosen by the server" : ""}</dd></div>
            <div><dt>Heartbeat timeout</dt><dd>{answer.value?.cluster.heartbeat_timeout_secs} s</dd></div>
            <div><dt>Command line</dt><dd><code>{status.process.argv.join(" ")}</code></dd></div>
          </dl>
          <p class="body soft note">Ports, cache and limits are set on the command line and apply from the next start.</p>
        {:else if config}
          <p class="body soft">{config.name} is not connected.</p>
        {/if}
      </section>
    {/if}
  </div>
  {#if answer.denied}<div class="access"><Access /></div>{/if}
</div>

<style>
  .columns {
    columns: 2 360px;
    column-gap: var(--space-4);
  }

  .columns .card {
    margin-bottom: var(--space-4);
    break-inside: avoid;
  }

  .body {
    padding: var(--space-4);
  }

  .choice {
    width: auto;
  }

  .note {
    padding-top: 0;
  }

  .access {
    margin-top: var(--space-4);
  }

  /* Wider windows have the button beside the name of the user. */
  @media (width >= 760px) {
    .leave {
      display: none;
    }
  }

  .segments {
    align-self: flex-start;
  }

  dl div {
    display: grid;
    grid-template-columns: 130px minmax(0, 1fr);
    gap: var(--space-3);
    padding: 3px 0;
  }

  dt {
    color: var(--ink-soft);
  }

  dd {
    overflow-wrap: anywhere;
  }
</style>
