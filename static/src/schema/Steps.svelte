<script lang="ts">
  import Message from "../components/Message.svelte";
  import { plural } from "../lib/format";
  import type { Plan } from "./api";

  let { plan, folder, isDatabase }: { plan: Plan; folder: string; isDatabase: boolean } = $props();

  const losses = $derived(plan.steps.filter((step) => step.destroys !== null).length);
  const command = $derived(`photondb schema apply ${/^\w[\w.-]*$/.test(folder) ? folder : "FOLDER"}${losses > 0 ? " --allow-data-loss" : ""}`);
</script>

<section class="card" aria-label="Differences">
  <header>
    <h2>Compared with {folder}</h2>
    {#if plan.steps.length === 0}
      <span class="tag good">no differences</span>
    {:else}
      <span class="tag">{plural(plan.steps.length, "step")}</span>
      {#if losses > 0}<span class="tag bad">loses data</span>{/if}
    {/if}
  </header>
  <p class="soft summary">
    The folder describes {isDatabase ? "the tables of " : ""}{plan.databases.join(", ")}.
    {#if plan.steps.length === 0}The server has this schema.
    {:else if isDatabase}<code>photondb schema apply</code> needs the folder above it, which may describe more. For these tables, it takes these steps:
    {:else}<code>{command}</code> takes these steps:{/if}
  </p>
  {#if plan.steps.length > 0}
    <ol>
      {#each plan.steps as step, position (position)}
        <li>
          <div class="head">
            <span>
              <strong>{step.target}</strong>:
              <Message text={step.action} />
            </span>
            {#if step.cost !== "immediate"}<span class="tag">{step.cost}</span>{/if}
            {#if step.place}<code class="soft place">{step.place}</code>{/if}
          </div>
          {#if step.destroys}<p class="notice"><Message text="Destroys {step.destroys}." /></p>{/if}
          {#each step.details as line, index (index)}
            <code class="line" class:added={line.startsWith("+")} class:removed={line.startsWith("-")}>{line}</code>
          {/each}
        </li>
      {/each}
    </ol>
  {/if}
</section>

<style>
  section {
    min-width: 0;
    overflow-wrap: anywhere;
  }

  section > header,
  .head {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-2);
    align-items: center;
  }

  .summary,
  li {
    padding: var(--space-3) var(--space-4);
  }

  ol {
    margin: 0;
    padding: 0;
    list-style: none;
  }

  li {
    display: grid;
    gap: var(--space-1);
    border-top: 1px solid var(--line);
  }

  .place {
    margin-left: auto;
  }

  .line {
    padding: 2px var(--space-2);
    border-radius: var(--radius);
    white-space: pre-wrap;
  }

  .added {
    background: var(--good-soft);
  }

  .removed {
    background: var(--bad-soft);
  }
</style>
