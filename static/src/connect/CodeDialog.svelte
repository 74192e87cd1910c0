<script lang="ts">
  import { ask, fetchTerms } from "../api/client";
  import type { Json } from "../api/types";
  import Dialog from "../components/Dialog.svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import type { DriverLanguage } from "./dialects";
  import Example from "./Example.svelte";
  import { INSTALLING, translate } from "./program";
  import { POSTGRES_PORT, SQL_INSTALLING, sqlProgramOf } from "./sql";
  import { currentTarget } from "./target";

  interface Props {
    language: DriverLanguage;
    /** The queries in ReQL, or one text of SQL. */
    queries: string[] | string;
    database: string;
    onclose: () => void;
  }

  let { language, queries, database, onclose }: Props = $props();

  const isSql = $derived(typeof queries === "string");
  const target = $derived(currentTarget(database));

  async function write(): Promise<string> {
    if (queries.length === 0) throw new Error("Write a query first.");
    if (typeof queries === "string") return sqlProgramOf(language, target, queries);
    const parsed: Json[] = [];
    for (const query of queries) parsed.push((await ask<{ term: Json }>("parse", { query })).term);
    return translate(language, target, parsed, await fetchTerms());
  }
</script>

<Dialog title="Copy as {language}" side {onclose}>
  {#await write()}
    <Loading />
  {:then code}
    <div class="stack">
      <p>A program that runs as {target.user}, with {isSql ? "PostgreSQL" : "RethinkDB"}'s driver: <code>{(isSql ? SQL_INSTALLING : INSTALLING)[language]}</code></p>
      {#if isSql && !target.ports["postgres"]}<p class="notice warn"><span>Its port is closed. Restart the server with <code>--postgres-port {POSTGRES_PORT}</code>.</span></p>{/if}
      <Example {code} />
    </div>
  {:catch error}
    <Failure {error} />
  {/await}
</Dialog>
