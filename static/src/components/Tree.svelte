<script lang="ts">
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import type { Json } from "../api/types";
  import { flatten, turn } from "../lib/tree";
  import { rowWindow, scrollToRow } from "../lib/window";

  /** `first` is the number of values on earlier pages. */
  let { values, label, first = 0 }: { values: readonly Json[]; label: string; first?: number } = $props();

  const ROW_PX = 24;
  let turned = $state.raw<ReadonlySet<string>>(new Set());
  let scroll_px = $state(0);
  let view_px = $state(400);
  let cursor = $state(0);
  let viewport: HTMLElement;
  const uid = $props.id();
  // Expand a single value; collapse several rows.
  const openDepth = $derived(values.length === 1 ? 2 : values.length <= 5 ? 1 : 0);
  const lines = $derived(flatten(values, { openDepth, turned }));
  const view = $derived(rowWindow(lines.length, ROW_PX, scroll_px, view_px));

  function move(to: number): void {
    cursor = Math.min(Math.max(to, 0), lines.length - 1);
    const scroll = scrollToRow(cursor, lines.length, ROW_PX, scroll_px, view_px);
    if (scroll !== null) viewport.scrollTop = scroll;
  }

  function setOpen(index: number, open: boolean): void {
    const line = lines[index];
    if (line?.branch && line.open !== open) turned = turn(turned, line.path);
  }

  function parentOf(index: number): number {
    const depth = lines[index]?.depth ?? 0;
    for (let at = index - 1; at >= 0; at--) if ((lines[at]?.depth ?? 0) < depth) return at;
    return index;
  }

  function pressed(event: KeyboardEvent): void {
    const line = lines[cursor];
    const page = Math.max(Math.floor(view_px / ROW_PX) - 1, 1);
    const acts: Record<string, () => void> = {
      ArrowDown: () => move(cursor + 1),
      ArrowUp: () => move(cursor - 1),
      PageDown: () => move(cursor + page),
      PageUp: () => move(cursor - page),
      Home: () => move(0),
      End: () => move(lines.length - 1),
      ArrowRight: () => (line?.open ? move(cursor + 1) : setOpen(cursor, true)),
      ArrowLeft: () => (line?.open ? setOpen(cursor, false) : move(parentOf(cursor))),
      Enter: () => setOpen(cursor, !line?.open),
    };
    const act = acts[event.key];
    if (!act) return;
    event.preventDefault();
    act();
  }
</script>

<div
  class="tree"
  role="tree"
  tabindex="0"
  aria-label={label}
  aria-activedescendant={lines.length > 0 && cursor >= view.first && cursor < view.end ? `${uid}-${cursor}` : undefined}
  bind:this={viewport}
  bind:clientHeight={view_px}
  onscroll={() => (scroll_px = viewport.scrollTop)}
  onkeydown={pressed}
>
  <div class="content" role="presentation" style:height="{view.height_px}px">
    <div role="presentation" style:transform="translateY({view.top_px}px)">
      {#each lines.slice(view.first, view.end) as line, at (line.path)}
        {@const index = view.first + at}
        <!-- svelte-ignore a11y_click_events_have_key_events -->
        <div
          id="{uid}-{index}"
          class="line {line.type}"
          class:cursor={cursor === index}
          role="treeitem"
          tabindex="-1"
          aria-level={line.depth + 1}
          aria-expanded={line.branch ? line.open : undefined}
          aria-selected={cursor === index}
          style:padding-left="{12 + line.depth * 18}px"
          onclick={() => {
            cursor = index;
            setOpen(index, !line.open);
          }}
        >
          <span class="arrow" class:open={line.open}>{#if line.branch}<ChevronRight />{/if}</span>
          {#if line.label !== null}<span class="label">{line.depth === 0 ? Number(line.label) + first : line.label}</span>{/if}
          {#if line.branch}
            <span class="summary">{line.type === "array" ? `[${line.text}]` : line.open ? line.size : `{ ${line.text} }`}</span>
          {:else}
            <span class="text">{line.type === "string" ? JSON.stringify(line.text) : line.text}</span>
            {#if line.type === "time" || line.type === "geometry"}<span class="faint">{line.type}</span>{/if}
          {/if}
        </div>
      {/each}
    </div>
  </div>
</div>

<style>
  .tree {
    height: 100%;
    padding: 6px 0;
    overflow: auto;
    font-family: var(--font-code);
    font-size: var(--text-small);
  }

  .tree:focus-visible {
    outline-offset: -2px;
  }

  .line {
    display: flex;
    align-items: center;
    gap: 6px;
    height: 24px;
    padding-right: 12px;
    white-space: pre;
    cursor: default;
  }

  .line:hover {
    background: var(--surface-hover);
  }

  .tree:focus-visible .cursor {
    background: var(--surface-selected);
  }

  .arrow {
    display: grid;
    flex: none;
    place-items: center;
    width: 14px;
    color: var(--ink-faint);
    transition: transform 80ms;
  }

  .arrow.open {
    transform: rotate(90deg);
  }

  .arrow :global(svg) {
    width: 13px;
    height: 13px;
  }

  .label {
    color: var(--code-name);
  }

  .label::after {
    color: var(--ink-faint);
    content: ":";
  }

  .summary {
    overflow: hidden;
    color: var(--ink-faint);
    text-overflow: ellipsis;
  }

  .string .text {
    color: var(--code-string);
  }

  .number .text {
    color: var(--code-number);
  }

  .bool .text,
  .null .text {
    color: var(--code-atom);
  }

  .time .text,
  .binary .text,
  .geometry .text {
    color: var(--code-term);
  }
</style>
