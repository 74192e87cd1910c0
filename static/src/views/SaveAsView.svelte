<script lang="ts">
  import Layers from "@lucide/svelte/icons/layers";
  import { catalog } from "../lib/catalog.svelte";
  import { session } from "../lib/session.svelte";
  import NewView from "./NewView.svelte";
  import { candidateOf } from "./views";

  /** A query that has not failed, and its default database. */
  let { text, database }: { text: string; database: string } = $props();

  const candidate = $derived(candidateOf(text, database));
  let creating = $state(false);
</script>

{#if candidate && catalog.find(candidate.place.database, candidate.place.table) && session.may("config", candidate.place)}
  <button class="button" type="button" onclick={() => (creating = true)}><Layers />Save as view</button>
  {#if creating}<NewView place={candidate.place} proposal={{ into: "", query: candidate.query }} onclose={() => (creating = false)} />{/if}
{/if}
