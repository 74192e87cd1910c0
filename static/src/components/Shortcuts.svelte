<script lang="ts">
  import { COMMAND_KEY as command } from "../lib/keys";
  import Dialog from "./Dialog.svelte";

  let { pages, onclose }: { pages: { label: string; key: string }[]; onclose: () => void } = $props();

  const groups = $derived([
    { title: "Pages", keys: [[`${command} K`, "Go to a page, a table or a query"] as const, ...pages.map(({ label, key }) => [`g ${key}`, label] as const)] },
    {
      title: "Explorer",
      keys: [
        [`${command} Enter`, "Run the query, or the selected part of it"],
        ["Esc", "Abort it"],
        [`${command} Space`, "Complete"],
        [`${command} S`, "Save the query"],
        [`${command} /`, "Comment"],
        ["Alt T", "New tab"],
        ["Alt W", "Close the tab"],
      ] as const,
    },
    {
      title: "Rows",
      keys: [
        ["Arrows, Page, Home, End", "Move"],
        ["Shift and a move", "Select a range of cells"],
        [`${command} A`, "Select all cells"],
        ["Enter", "Edit the cell"],
        ["A letter or digit", "Replace the value"],
        ["Tab", "Save the cell, and go to the next"],
        ["Shift Enter", "Open the document"],
        ["Alt F", "Show only this value"],
        ["Alt X", "Exclude this value"],
        ["Alt O", "Sort by the column"],
        ["Alt M", "Menu of the column"],
        [`${command} C`, "Copy the selected cells"],
        [`${command} V`, "Paste a value or a block of cells"],
        [">", "Go to the referenced row"],
        ["<", "Go to the referring rows"],
        ["Space", "Select the row"],
        ["Alt N", "New document"],
        ["Delete", "Delete the selected documents"],
        [`${command} Z`, "Undo"],
        [`${command} Shift Z`, "Redo"],
      ] as const,
    },
    {
      title: "Trees",
      keys: [
        ["Arrows, Space", "Move, open and close"],
        ["Enter", "Edit the node"],
        ["n", "Add a node"],
        ["Delete", "Delete the node"],
      ] as const,
    },
  ]);
</script>

<Dialog title="Keyboard shortcuts" {onclose}>
  <div class="groups">
    {#each groups as group (group.title)}
      <section>
        <h3>{group.title}</h3>
        <dl>
          {#each group.keys as [keys, meaning] (keys)}
            <div>
              <dt>{#each keys.split(" ") as key (key)}<kbd>{key}</kbd>{/each}</dt>
              <dd>{meaning}</dd>
            </div>
          {/each}
        </dl>
      </section>
    {/each}
  </div>
</Dialog>

<style>
  .groups {
    display: grid;
    grid-template-columns: 1fr;
    gap: var(--space-4);
  }

  h3 {
    margin-bottom: var(--space-1);
    color: var(--ink-soft);
    font-size: var(--text-small);
    font-weight: 600;
  }

  dl div {
    display: flex;
    justify-content: space-between;
    gap: var(--space-4);
    padding: 3px 0;
  }

  dt {
    display: flex;
    flex-wrap: wrap;
    order: 2;
    gap: 3px;
    justify-content: flex-end;
  }
</style>
