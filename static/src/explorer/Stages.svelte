<script lang="ts">
  import type { Document, Json } from "../api/types";
  import Message from "../components/Message.svelte";
  import { camelCase } from "../connect/dialects";
  import { isDocument } from "../lib/values";

  /** The plan of a query. */
  let { plan }: { plan: Document } = $props();

  const listed = (name: string): Document[] => {
    const items = plan[name];
    return Array.isArray(items) ? items.filter(isDocument) : [];
  };
  const methodOf = (term: Json | undefined): string => (term === "FUNCALL" ? "do" : camelCase(String(term).toLowerCase()));
  const stages = $derived(listed("stages").filter(({ term }) => term !== "DB"));
  const reads = $derived(listed("reads"));
  const rewrites = $derived(Array.isArray(plan["rewrites"]) ? plan["rewrites"] : []);
</script>

{#if rewrites.length > 0}
  <ul aria-label="Rewrites">
    {#each rewrites as rewrite, index (index)}
      <li>
        <span class="tag">rewritten</span>
        <span class="soft"><Message text={String(rewrite)} /></span>
      </li>
    {/each}
  </ul>
{/if}
{#if stages.length > 0}
  <ol aria-label="Steps">
    {#each stages as stage, index (index)}
      <li>
        <span class="step figures">{index + 1}</span>
        <code>{methodOf(stage["term"])}</code>
        <span class="soft"><Message text={String(stage["does"] ?? "")} /></span>
      </li>
    {/each}
  </ol>
{/if}
<!-- The steps already describe a single read. -->
{#if reads.length > 1 || reads.some((read) => "within" in read)}
  <ul aria-label="Tables">
    {#each reads as read, index (index)}
      <li>
        <code>{read["table"]}</code>
        <span class="soft"><Message text={String(read["does"] ?? "")} /></span>
        {#if "within" in read}<span class="soft">(in the function of <code>{methodOf(read["within"])}</code>)</span>{/if}
      </li>
    {/each}
  </ul>
{/if}

<style>
  ol,
  ul {
    border: 1px solid var(--line);
    border-radius: var(--radius-large);
  }

  li {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: var(--space-1) var(--space-3);
    padding: var(--space-2) var(--space-3);
    border-bottom: 1px solid var(--line);
  }

  li:last-child {
    border-bottom: 0;
  }

  .step {
    color: var(--ink-faint);
  }

  code {
    color: var(--code-term);
  }
</style>
