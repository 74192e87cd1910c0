<script lang="ts">
  import ChevronRight from "@lucide/svelte/icons/chevron-right";
  import Fingerprint from "@lucide/svelte/icons/fingerprint-pattern";
  import KeyRound from "@lucide/svelte/icons/key-round";
  import Minus from "@lucide/svelte/icons/minus";
  import Plus from "@lucide/svelte/icons/plus";
  import { flushSync, tick } from "svelte";
  import Failure from "../components/Failure.svelte";
  import Loading from "../components/Loading.svelte";
  import { catalog } from "../lib/catalog.svelte";
  import { plural } from "../lib/format";
  import { isCommand } from "../lib/keys";
  import { router } from "../lib/router.svelte";
  import { graphOf } from "./graph";
  import { layOut, pathOf } from "./layout";
  import TableCard from "./TableCard.svelte";

  let { database }: { database: string } = $props();

  const [ZOOM_MIN, ZOOM_MAX, ZOOM_STEP] = [0.05, 2, 1.25];
  /** Below this, columns cannot be read. */
  const ZOOM_COLUMNS_MIN = 0.5;
  /** Room for a scroll bar, which must not change the layout when it appears. */
  const BAR_PX = 18;

  let onlyKeys = $state(false);
  let zoom = $state(1);
  let width_px = $state(800);
  let viewport = $state<HTMLElement>();
  let active = $state<string | null>(null);
  const uid = $props.id();

  const graph = $derived(graphOf(database, catalog.tables, onlyKeys));
  const layout = $derived(layOut(graph, width_px - BAR_PX));
  const cards = $derived(new Map(graph.cards.map((card) => [card.id, card])));
  const lines = $derived(graph.edges.map((edge, at) => ({ ...edge, path: pathOf(layout.routes[at] ?? []) })));
  const activeLines = $derived(lines.filter(({ from, to }) => from === active || to === active));
  const related = $derived(new Set(activeLines.flatMap(({ from, to }) => [from, to])));

  void catalog.load().then(tick).then(begin);

  function begin(): void {
    // The top left corner of a large diagram may be empty.
    viewport?.querySelector("[data-card]")?.scrollIntoView({ block: "center", inline: "nearest" });
    const wanted = router.route.parameters.get("table");
    if (wanted !== null) show(wanted);
  }

  function show(id: string, takesFocus = true): void {
    if (zoom < ZOOM_COLUMNS_MIN) zoomTo(1);
    const card = [...(viewport?.querySelectorAll<HTMLElement>("[data-card]") ?? [])].find(({ dataset }) => dataset["card"] === id);
    card?.scrollIntoView({ block: "center", inline: "center" });
    if (takesFocus) card?.querySelector("a")?.focus({ preventScroll: true });
    if (card) active = id;
  }

  /** The middle of the view stays where it is. */
  function zoomTo(wanted: number): void {
    if (!viewport) return;
    const { scrollLeft, scrollTop, clientWidth, clientHeight } = viewport;
    const before = zoom;
    flushSync(() => (zoom = Math.min(Math.max(wanted, ZOOM_MIN), ZOOM_MAX)));
    viewport.scrollTo(((scrollLeft + clientWidth / 2) * zoom) / before - clientWidth / 2, ((scrollTop + clientHeight / 2) * zoom) / before - clientHeight / 2);
  }

  function fit(): void {
    if (viewport) zoomTo(Math.min(viewport.clientWidth / layout.width, viewport.clientHeight / layout.height, 1));
  }

  function onkeydown(event: KeyboardEvent): void {
    if (isCommand(event)) return;
    if (event.key === "+" || event.key === "=") zoomTo(zoom * ZOOM_STEP);
    else if (event.key === "-") zoomTo(zoom / ZOOM_STEP);
    else if (event.key === "0") fit();
  }

  /** Fingers scroll by themselves. */
  function onpointerdown(event: PointerEvent & { currentTarget: HTMLElement }): void {
    if (event.pointerType !== "mouse" || event.button !== 0 || (event.target as Element).closest("a, button")) return;
    const sheet = event.currentTarget;
    sheet.setPointerCapture(event.pointerId);
    sheet.onpointermove = ({ movementX, movementY }) => viewport?.scrollBy(-movementX, -movementY);
    sheet.onlostpointercapture = () => (sheet.onpointermove = null);
  }
</script>

{#snippet arrow(id: string)}
  <marker {id} viewBox="0 0 10 10" refX="10" refY="5" markerWidth="9" markerHeight="9" markerUnits="userSpaceOnUse" orient="auto"><path d="M0 0L10 5L0 10z" /></marker>
{/snippet}

<div class="frame" bind:clientWidth={width_px}>
  <header>
    <nav aria-label="Place" class="row"><a href="#/tables">Tables</a><ChevronRight size={14} /></nav>
    <h1>Diagram of {database}</h1>
    <span class="spacer"></span>
    {#if cards.size > 0}
      <div class="tools">
        <select class="input" aria-label="Show a table" onchange={({ currentTarget }) => show(currentTarget.value, false)}>
          <option value="">Show a table…</option>
          {#each cards.keys() as id (id)}<option>{id}</option>{/each}
        </select>
        <label class="check"><input type="checkbox" bind:checked={onlyKeys} />Only keys</label>
        <div class="zoom" role="group" aria-label="Zoom">
          <button class="button quiet icon" type="button" aria-label="Zoom out" title="Zoom out (-)" onclick={() => zoomTo(zoom / ZOOM_STEP)}><Minus /></button>
          <button class="button quiet figures" type="button" title="Actual size" onclick={() => zoomTo(1)}>{Math.round(zoom * 100)} %</button>
          <button class="button quiet icon" type="button" aria-label="Zoom in" title="Zoom in (+)" onclick={() => zoomTo(zoom * ZOOM_STEP)}><Plus /></button>
          <button class="button quiet" type="button" title="Show all tables (0)" onclick={fit}>Fit</button>
        </div>
      </div>
    {/if}
  </header>
  {#if catalog.failure}
    <div class="page"><Failure error={catalog.failure} /></div>
  {:else if !catalog.loaded}
    <Loading />
  {:else if cards.size === 0}
    <div class="page"><p class="notice info">{catalog.databases.includes(database) ? "This database has no tables yet." : `There is no database “${database}”.`}</p></div>
  {:else}
    <!-- svelte-ignore a11y_no_noninteractive_tabindex, a11y_no_noninteractive_element_interactions -->
    <div class="viewport" role="region" aria-label="Diagram" tabindex="0" bind:this={viewport} {onkeydown}>
      <div class="sheet" role="presentation" style:width="{Math.floor(layout.width * zoom)}px" style:height="{Math.floor(layout.height * zoom)}px" {onpointerdown}>
        <div class="drawing" style:scale={zoom}>
          <svg width={layout.width} height={layout.height} aria-hidden="true">
            <g class="lines" class:faded={activeLines.length > 0}>
              {@render arrow(`${uid}-arrow`)}
              {#each lines as { path, label }, at (at)}<path class="line" d={path} marker-end="url(#{uid}-arrow)"><title>{label}</title></path>{/each}
            </g>
            <g class="active">
              {@render arrow(`${uid}-active`)}
              {#each activeLines as { path }, at (at)}<path class="line" d={path} marker-end="url(#{uid}-active)" />{/each}
            </g>
          </svg>
          {#each layout.boxes as [id, box] (id)}
            {@const card = cards.get(id)}
            {#if card}
              <TableCard {card} {box} isFar={zoom < ZOOM_COLUMNS_MIN} emphasis={id === active ? "active" : related.has(id) ? "related" : null} onactive={(isActive) => (active = isActive ? id : active === id ? null : active)} onshow={show} />
            {/if}
          {/each}
        </div>
      </div>
    </div>
    <p class="legend soft">
      <span class="figures">{plural(graph.cards.filter(({ place }) => place.database === database).length, "table")}, {plural(lines.length, "reference")}</span>
      <span><KeyRound size={13} />primary key</span>
      <span><Fingerprint size={13} />unique</span>
      <span><b>bold</b>not null</span>
    </p>
  {/if}
</div>

<style>
  .frame {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  header,
  .tools,
  .legend {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-3);
  }

  header {
    gap: var(--space-2);
    padding: var(--space-3) var(--space-4);
    border-bottom: 1px solid var(--line);
    background: var(--surface);
  }

  nav {
    gap: var(--space-1);
    color: var(--ink-faint);
  }

  h1 {
    overflow-wrap: anywhere;
  }

  select {
    width: 170px;
  }

  .zoom {
    display: flex;
  }

  .viewport {
    flex: 1;
    min-height: 0;
    overflow: auto;
    outline-offset: -2px;
  }

  .sheet {
    min-width: 100%;
    min-height: 100%;
    overflow: clip;
    cursor: grab;
    user-select: none;
  }

  .drawing {
    position: relative;
    transform-origin: 0 0;
  }

  svg {
    position: absolute;
    fill: currentcolor;
  }

  .lines {
    color: var(--ink-faint);
  }

  .faded {
    opacity: 0.35;
  }

  .line {
    fill: none;
    stroke: currentcolor;
    stroke-width: 1.25;
  }

  .active {
    color: var(--accent-ink);
  }

  .active .line {
    stroke-width: 2;
  }

  .legend {
    padding: var(--space-2) var(--space-4);
    border-top: 1px solid var(--line);
    background: var(--surface);
    font-size: var(--text-small);
  }

  .legend span {
    display: flex;
    align-items: center;
    gap: var(--space-1);
  }

  .legend :global(svg) {
    color: var(--warn);
  }

  b {
    color: var(--ink);
    font-weight: 600;
  }
</style>
