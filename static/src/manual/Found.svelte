<script lang="ts">
  import { manualAddress } from "./address";
  import type { Passage } from "./api";
  import { excerpt, plain } from "./excerpt";

  let { words, passages }: { words: string; passages: Passage[] } = $props();

  $effect(() => document.getElementById("main")?.scrollTo(0, 0));
</script>

<p class="soft" role="status">
  {passages.length > 0 ? `The best matches for “${words}”:` : "The manual has none of these words. The search needs whole words."}
</p>
<ol aria-label="Matches">
  {#each passages as { link, title, heading, text } (link)}
    <li>
      <a href={manualAddress(link)}>{plain(heading === title ? title : `${title} › ${heading}`)}</a>
      <p class="soft">
        {#each excerpt(text, words) as piece, index (index)}{#if piece.isFound}<mark>{piece.text}</mark>{:else}{piece.text}{/if}{/each}
      </p>
    </li>
  {/each}
</ol>

<style>
  li {
    padding: var(--space-3) 0;
    overflow-wrap: anywhere;
  }

  li + li {
    border-top: 1px solid var(--line);
  }

  a {
    font-size: var(--text-large);
    font-weight: 600;
  }

  mark {
    background: var(--warn-soft);
    color: var(--ink);
  }
</style>
