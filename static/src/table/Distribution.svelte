<script lang="ts">
  import { printCondition, type Condition } from "../grid/conditions";
  import { formatShare } from "../lib/format";
  import type { FieldSummary } from "./schema";

  /** The values of a field as bars, each a link to its documents. */
  let { field, linkTo }: { field: FieldSummary; linkTo: (...conditions: Condition[]) => string } = $props();

  const highest = $derived(Math.max(...field.bins.map(({ share }) => share)));
</script>

{#if field.bins.length > 0 && field.range}
  <div class="row">
    <div class="bins">
      {#each field.bins as { from, to, share }, at (at)}
        {@const conditions = [{ path: field.path, operator: "ge", value: from }, { path: field.path, operator: "lt", value: to }] satisfies Condition[]}
        {@const label = `${conditions.map((condition) => printCondition(condition)).join(" and ")}: ${formatShare(share)}`}
        {#if share > 0}<a href={linkTo(...conditions)} title={label} aria-label={label}><span style:height="{(share / highest) * 100}%"></span></a>{:else}<i></i>{/if}
      {/each}
    </div>
    <span class="figures soft">{field.range.join(" – ")}</span>
  </div>
{:else if field.values.length > 0}
  {#each field.values as { value, text, share }, at (at)}
    <a class="value" href={linkTo({ path: field.path, operator: "eq", value })} title={text} style:--share="{share * 100}%">{text || "(empty)"} · {formatShare(share)}</a>
  {/each}
  {#if field.hasMoreValues}<span class="soft">and others</span>{/if}
{:else if field.range}<span class="figures">{[...new Set(field.range)].join(" – ")}</span>
{:else if field.unique}<span class="soft">all different</span>{/if}

<style>
  .row {
    flex-wrap: wrap;
  }

  .bins {
    display: grid;
    flex: none;
    grid-auto-columns: 1fr;
    grid-auto-flow: column;
    gap: 2px;
    width: 260px;
    border-bottom: 1px solid var(--line-strong);
  }

  .bins a {
    display: flex;
    align-items: end;
    height: 32px;
  }

  .bins a:hover {
    background: var(--surface-selected);
  }

  .bins span {
    flex: 1;
    min-height: 2px;
    border-radius: 2px 2px 0 0;
    background: var(--accent);
  }

  .value {
    display: inline-block;
    max-width: 260px;
    margin: 2px 4px 2px 0;
    padding: 2px 8px 4px;
    overflow: hidden;
    border-radius: 4px;
    background: linear-gradient(var(--accent), var(--accent)) 0 100% / var(--share) 3px no-repeat var(--tag);
    color: var(--ink);
    font-size: var(--text-small);
    text-overflow: ellipsis;
    vertical-align: middle;
    white-space: nowrap;
  }
</style>
