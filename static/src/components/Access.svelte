<script lang="ts">
  import { catalog } from "../lib/catalog.svelte";
  import { href } from "../lib/route";
  import { session } from "../lib/session.svelte";
  import Loading from "./Loading.svelte";

  const RIGHTS = [
    ["read", "read"],
    ["write", "write"],
    ["config", "configure"],
  ] as const;
  const rightsOn = (database: string, table: string): string[] =>
    RIGHTS.filter(([right]) => session.may(right, { database, table })).map(([, label]) => label);
</script>

<section class="card" aria-label="Your permissions">
  <header><h2>Your permissions</h2></header>
  {#if catalog.tables.length > 0}
    <div class="scroll-x">
      <table class="table">
        <thead><tr><th>Table</th><th>You may</th></tr></thead>
        <tbody>
          {#each catalog.tables as { db, name, id } (id)}
            <tr>
              <td><a href={href(["tables", db, name])}>{db}.{name}</a></td>
              <td>{#each rightsOn(db, name) as right (right)}<span class="tag">{right}</span> {/each}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </div>
  {:else if !catalog.loaded}
    {#if catalog.failure}<p class="none soft">Unknown: {catalog.failure}</p>{:else}<Loading />{/if}
  {:else}
    <p class="none soft">
      Nothing yet: <strong>{session.user}</strong> has no permission on any table. An admin can grant one, for example with
      <code>r.db("test").grant("{session.user}", &#123;read: true&#125;)</code>.
    </p>
  {/if}
</section>

<style>
  section {
    margin-bottom: var(--space-4);
  }

  .none {
    padding: var(--space-4);
  }
</style>
