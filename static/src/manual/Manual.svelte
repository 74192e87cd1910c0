<script lang="ts">
  import Search from "@lucide/svelte/icons/search";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { router } from "../lib/router.svelte";
  import { fetchPage, search } from "./api";
  import Article from "./Article.svelte";
  import Found from "./Found.svelte";
  import { INDEX } from "./parts";

  /** When the user leaves, the route changes before this component ends. */
  const isCurrent = $derived(router.page === "manual");
  const name = $derived(router.route.path.slice(1).join("/") || INDEX);
  const anchor = $derived(router.route.parameters.get("at"));
  const words = $derived(router.route.parameters.get("search") ?? "");
  let typed = $derived(words);

  function submit(event: SubmitEvent): void {
    event.preventDefault();
    if (typed.trim()) router.go(["manual"], { search: typed.trim() });
  }
</script>

<div class="manual">
  <header>
    <h1>Manual</h1>
    <a href="#/manual">Contents</a>
    <form role="search" onsubmit={submit}>
      <input class="input" type="search" aria-label="Search the manual" placeholder="Search" bind:value={typed} />
      <button class="button icon" type="submit" aria-label="Search" title="Search"><Search /></button>
    </form>
  </header>

  {#if isCurrent && words}
    {#await search(words)}
      <Loading text="Searching…" />
    {:then passages}
      <Found {words} {passages} />
    {:catch error}
      <Failure {error} />
    {/await}
  {:else if isCurrent}
    <!-- Without the key, the previous text would appear under the new name until the answer has arrived. -->
    {#key name}
      {#await fetchPage(name)}
        <Loading />
      {:then markdown}
        <Article {name} {markdown} {anchor} />
      {:catch error}
        <Failure {error} />
      {/await}
    {/key}
  {/if}
</div>

<style>
  .manual {
    max-width: 920px;
    margin: 0 auto;
    padding: 0 var(--space-5) var(--space-6);
  }

  header {
    position: sticky;
    top: 0;
    z-index: 1;
    display: flex;
    align-items: center;
    gap: var(--space-3);
    margin-bottom: var(--space-4);
    padding: var(--space-3) 0;
    border-bottom: 1px solid var(--line);
    background: var(--page);
  }

  form {
    display: flex;
    flex: 0 1 340px;
    gap: var(--space-1);
    min-width: 0;
    margin-left: auto;
  }

  input {
    flex: 1;
    width: 0;
  }

  @media (width < 760px) {
    .manual {
      padding-inline: var(--space-3);
    }
  }
</style>
