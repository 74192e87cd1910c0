<script lang="ts">
  import Download from "@lucide/svelte/icons/download";
  import FolderOpen from "@lucide/svelte/icons/folder-open";
  import { messageOf } from "../api/client";
  import Loading from "../components/Loading.svelte";
  import { plural } from "../lib/format";
  import { session } from "../lib/session.svelte";
  import { downloadAddress, fetchFiles, fetchPlan, type Plan } from "./api";
  import { readFolder } from "./folder";
  import Steps from "./Steps.svelte";

  let picker = $state<HTMLInputElement>();
  let files = $state.raw(session.isAdmin ? fetchFiles() : null);
  let comparison = $state.raw<Promise<{ folder: string; plan: Plan }> | null>(null);

  async function compare(picked: File[]): Promise<{ folder: string; plan: Plan }> {
    const folder = await readFolder(picked);
    return { folder: folder.name, plan: await fetchPlan(folder.files) };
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
        {:then { folder, plan }}
          <Steps {folder} {plan} />
        {:catch error}
          <p class="notice" role="alert">{messageOf(error)}</p>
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
        <p class="notice" role="alert">{messageOf(error)}</p>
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
  .notice {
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
