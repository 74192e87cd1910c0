<script lang="ts">
  import type { Document } from "../api/types";
  import { quoted } from "../connect/clients";
  import Example from "../connect/Example.svelte";
  import { EXAMPLE_CLIENTS, exampleOf, OPERATIONS, WRITES, type ExampleClient, type Operation } from "../connect/examples";
  import { INSTALLING } from "../connect/program";
  import { exampleTableOf } from "../connect/sample";
  import { currentTarget } from "../connect/target";
  import type { TableInfo } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { recall, remember } from "../lib/storage";

  /** Examples of how programs read and write a table. */
  let { info, sample }: { info: TableInfo; sample: Document[] } = $props();

  const ABOUT: Record<ExampleClient, string> = {
    HTTP: "Documents as resources. The routes are described at /api/openapi.json.",
    TypeScript: "The SDK, for browsers and Node.js.",
    Python: `RethinkDB's driver: ${INSTALLING.Python}`,
    JavaScript: `RethinkDB's driver for Node.js: ${INSTALLING.JavaScript}`,
    SQL: "For the clients of PostgreSQL, and for the explorer. It needs a server that was built with SQL.",
    GraphQL: "For any client of GraphQL, and for the explorer.",
  };

  let client = $state<ExampleClient>(EXAMPLE_CLIENTS.find((name) => name === recall<string>("client", "")) ?? "HTTP");
  let operation = $state<Operation>("List");
  const target = $derived(currentTarget(info.db));
  const table = $derived(exampleTableOf(info, sample));
  const operations = $derived(OPERATIONS.filter((name) => !info.view || !WRITES.includes(name)));
  const code = $derived(exampleOf(client, operation, table, target));
  const types = $derived.by(() => {
    const driver = target.ports["driver"];
    if (!driver || (client !== "TypeScript" && client !== "Python")) return null;
    const command = `photondb types --connect ${quoted(`${target.address.hostname}:${driver.port}`)} ${quoted(`${info.db}.${info.name}`)}`;
    return client === "Python" ? `${command} --language python > schema.py` : `${command} > schema.ts`;
  });

  function choose(next: ExampleClient): void {
    client = next;
    remember("client", next);
  }
</script>

<div class="page stack">
  <div class="choices">
    <div class="segments" role="group" aria-label="Client">
      {#each EXAMPLE_CLIENTS as name (name)}<button type="button" aria-pressed={client === name} onclick={() => choose(name)}>{name}</button>{/each}
    </div>
    <div class="segments" role="group" aria-label="Operation">
      {#each operations as name (name)}<button type="button" aria-pressed={operation === name} onclick={() => (operation = name)}>{name}</button>{/each}
    </div>
  </div>
  <section class="card stack" aria-label="Example">
    <p>{ABOUT[client]}{#if client === "GraphQL"}{" "}Its address is <code>{new URL(`api/graphql/${info.db}`, target.address).href}</code>.{/if}</p>
    {#if client === "GraphQL" && !info.graphql}
      <p class="notice info"><span>GraphQL does not serve this table. Switch that on in <a href={href(["tables", info.db, info.name, "settings"])}>Settings</a>.</span></p>
    {:else if code === null}
      <p class="notice info">There is no example of this in {client} for this table. The other clients have one.</p>
    {:else}
      <Example {code} />
      {#if operation !== "List" && operation !== "Follow"}<p class="soft">The key and the values are made up. Replace them with your own.</p>{/if}
    {/if}
    {#if types}<p class="soft">This writes the types of the table: <code>{types}</code></p>{/if}
  </section>
</div>

<style>
  .choices {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-2) var(--space-4);
  }

  .segments {
    flex-wrap: wrap;
  }

  section {
    max-width: 900px;
    padding: var(--space-4);
    overflow-wrap: anywhere;
  }
</style>
