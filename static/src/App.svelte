<script lang="ts">
  import type { Component } from "svelte";
  import Failure from "./components/Failure.svelte";
  import Loading from "./components/Loading.svelte";
  import Shell from "./components/Shell.svelte";
  import Toasts from "./components/Toasts.svelte";
  import { saved } from "./explorer/saved.svelte";
  import { catalog } from "./lib/catalog.svelte";
  import { router } from "./lib/router.svelte";
  import { session } from "./lib/session.svelte";
  import Login from "./pages/Login.svelte";
  import Restricted from "./pages/Restricted.svelte";

  type Page = Promise<{ default: Component }>;
  const PAGES: Record<string, () => Page> = {
    dashboard: () => import("./pages/Dashboard.svelte"),
    explorer: () => import("./pages/Explorer.svelte"),
    tables: () => import("./pages/Tables.svelte"),
    trees: () => import("./pages/Trees.svelte"),
    users: () => import("./pages/Users.svelte"),
    auth: () => import("./pages/Auth.svelte"),
    plugins: () => import("./pages/Plugins.svelte"),
    jobs: () => import("./pages/Jobs.svelte"),
    backups: () => import("./pages/Backups.svelte"),
    schema: () => import("./schema/Schema.svelte"),
    logs: () => import("./pages/Logs.svelte"),
    settings: () => import("./pages/Settings.svelte"),
    manual: () => import("./manual/Manual.svelte"),
  };

  void session.load();

  const name = $derived(Object.hasOwn(PAGES, router.page) ? router.page : "dashboard");
  const page = $derived(PAGES[name]?.());

  $effect(() => {
    if (!session.open || session.isRestricted) return;
    void catalog.load();
    void saved.load();
  });
</script>

{#if session.isRestricted}
  <Restricted />
{:else if session.open}
  <Shell {name}>
    {#await page}
      <Loading />
    {:then loaded}
      {#if loaded}<loaded.default />{/if}
    {:catch}
      <div class="page stack">
        <p>This page could not be loaded. The server may have been updated or restarted.</p>
        <p><button class="button" type="button" onclick={() => location.reload()}>Reload</button></p>
      </div>
    {/await}
  </Shell>
{:else if session.known}
  <Login />
{:else if session.failure}
  <main class="page stack">
    <h1>No response</h1>
    <Failure error={session.failure} />
    <p><button class="button" type="button" onclick={() => session.load()}>Try again</button></p>
  </main>
{:else}
  <main><Loading /></main>
{/if}
<Toasts />
