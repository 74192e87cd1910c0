<script lang="ts">
  import { fetchTerms, messageOf, request } from "../api/client";
  import type { Json } from "../api/types";
  import Dialog from "../components/Dialog.svelte";
  import Loading from "../components/Loading.svelte";
  import type { DriverLanguage } from "./dialects";
  import Example from "./Example.svelte";
  import { INSTALLING, translate } from "./program";
  import { currentTarget } from "./target";

  let { language, queries, database, onclose }: { language: DriverLanguage; queries: string[]; database: string; onclose: () => void } = $props();

  const target = $derived(currentTarget(database));

  async function write(): Promise<string> {
    if (queries.length === 0) throw new Error("Write a query first.");
    const parsed: Json[] = [];
    for (const query of queries) parsed.push((await request<{ term: Json }>("POST", "parse", { query })).term);
    return translate(language, target, parsed, await fetchTerms());
  }
</script>

<Dialog title="Copy as {language}" side {onclose}>
  {#await write()}
    <Loading />
  {:then code}
    <div class="stack">
      <p>A program that runs as {target.user}, with RethinkDB's driver: <code>{INSTALLING[language]}</code></p>
      <Example {code} />
    </div>
  {:catch error}
    <p class="notice" role="alert">{messageOf(error)}</p>
  {/await}
</Dialog>
