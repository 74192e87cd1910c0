<script lang="ts">
  import Download from "@lucide/svelte/icons/download";
  import FolderOpen from "@lucide/svelte/icons/folder-open";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { plural } from "../lib/format";
  import { session } from "../lib/session.svelte";
  import { downloadAddress, fetchFiles, fetchPlan, type Plan } from "./api";
  import { asDatabase, readFolder } from "./folder";
  import Steps from "./Steps.svelte";

  interface Comparison {
    folder: string;
    /** Whether the folder is that of one database, within the folder of a schema. */
    isDatabase: boolean;
    plan: Plan;
  }

  let picker = $state<HTMLInputElement>();
  let files = $state.raw(session.isAdmin ? fetchFiles() : null);
  let comparison = $state.raw<Promise<Comparison> | null>(null);

  async function compare(picked: File[]): Promise<Comparison> {
    const folder = await readFolder(picked);
    const tables = asDatabase(folder);
    const ofSchema = async (): Promise<Comparison> => ({ folder: folder.name, isDatabase: false, plan: await fetchPlan(folder.files) });
    if (!tables) return ofSchema();

    // Files without a folder below them describe either empty databases, or the tables of one database.
    const ofDatabase = async (): Promise<Comparison> => ({ folder: folder.name, isDatabase: true, plan: await fetchPlan(tables) });
    await catalog.load();
    if (catalog.databases.includes(folder.name) && !(`${folder.name}.toml` in folder.files)) return ofDatabase();
    return ofSchema().catch((error: unknown) => ofDatabase().catch(() => Promise.reject(error)));
  }

  function pick(): void {
    if (!picker?.files?.length) return;
    comparison = compare([...picker.files]);
    files = fetchFiles();

    // Otherwise the browser would not report the same folder again after an edit.
    picker.value = "";
  }
</script>

<div class="page">
  <header>
    <div>
      <h1>Schema</h1>
      <p class="soft">Columns, indexes, rules and all other settings as files, to keep with your code and apply to another server.</p>
    </div>
    <span class="spacer"></span>
    {#if session.isAdmin}
      <div class="actions">
        <a class="button" href={downloadAddress()} download><Download />Export the files</a>
        <button class="button primary" type="button" onclick={() => picker?.click()}><FolderOpen />Compare with a folder</button>
        <input bind:this={picker} type="file" webkitdirectory hidden onchange={pick} />
      </div>
    {/if}
  </header>

  {#if !session.isAdmin}
    <p class="notice info">Only admin and users with the role system may see the schema as files: they contain all rules and permissions.</p>
  {:else}
    <div class="stack">
      {#if comparison}
        {#await comparison}
          <Loading />
        {:then compared}
          <Steps {...compared} />
        {:catch error}
          <Failure {error} />
        {/await}
      {/if}

      {#await files}
        <Loading />
      {:then found}
        {@const entries = Object.entries(found ?? {})}
        <section class="card" aria-label="Files of this server">
          <header>
            <h2>Files of this server</h2>
            <span class="tag">{plural(entries.length, "file")}</span>
          </header>
          {#each entries as [path, text] (path)}
            <details>
              <summary><code>{path}</code></summary>
              {#if text}<pre>{text}</pre>{:else}<p class="soft">This file is empty, because all settings have their defaults.</p>{/if}
            </details>
          {:else}
            <p class="soft empty">The server has no databases yet.</p>
          {/each}
        </section>
      {:catch error}
        <Failure {error} />
      {/await}
    </div>
  {/if}
</div>

<style>
  .actions {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-3);
  }

  section,
  .stack :global(.notice) {
    min-width: 0;
    overflow-wrap: anywhere;
  }

  details + details {
    border-top: 1px solid var(--line);
  }

  summary {
    padding: var(--space-2) var(--space-4);
    cursor: pointer;
  }

  pre,
  details p,
  .empty {
    margin: 0;
    padding: var(--space-3) var(--space-4);
    background: var(--surface-sunken);
  }

  pre {
    font-family: var(--font-code);
    font-size: var(--text-small);
    white-space: pre-wrap;
  }
</style>
