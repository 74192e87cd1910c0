<script module lang="ts">
  import world from "world-atlas/countries-50m.json?url";
  import { projectLine } from "./projection";
  import { ringsOf } from "./world";

  let outlines: Promise<Path2D> | undefined;

  /** The borders of countries as one path, loaded once. */
  async function fetchOutlines(): Promise<Path2D> {
    const topology = await (await fetch(world)).json();
    const path = new Path2D();
    for (const ring of ringsOf(topology)) {
      projectLine(ring).forEach(([x, y], at) => (at === 0 ? path.moveTo(x, y) : path.lineTo(x, y)));
      path.closePath();
    }
    return path;
  }
</script>

<script lang="ts">
  import Maximize from "@lucide/svelte/icons/maximize";
  import Minus from "@lucide/svelte/icons/minus";
  import Plus from "@lucide/svelte/icons/plus";
  import type { Json } from "../api/types";
  import Omissions from "../components/Omissions.svelte";
  import { colourOf } from "../lib/colours";
  import { formatCount, plural } from "../lib/format";
  import { theme } from "../lib/theme.svelte";
  import { distance, fit, zoom, type Point, type View } from "./projection";
  import { drawingOf, type Shape } from "./shapes";

  interface Props {
    rows: readonly Json[];
    /** A sentence about the rows of the table or result that are not in `rows`. */
    missing: string | null;
    onopen?: (row: number) => void;
  }

  let { rows, missing, onopen }: Props = $props();

  const STEP = 1.6;
  const PAN_PX = 80;
  const REACH_PX = 9;

  let canvas: HTMLCanvasElement;
  let width_px = $state(0);
  let height_px = $state(0);
  let moved = $state.raw<View | null>(null);
  let borders = $state.raw<Path2D | null>(null);
  let near = $state.raw<{ shape: Shape; at: Point } | null>(null);
  let bordersFailed = $state(false);
  const { shapes, placeless, invalid, excess } = $derived(drawingOf(rows));
  const notes = $derived([
    missing,
    excess > 0 ? `Only the first ${formatCount(shapes.length)} of ${formatCount(shapes.length + excess)} places are shown.` : null,
    placeless > 0 ? `Left out: ${formatCount(placeless)} of ${plural(rows.length, "row")} without a place.` : null,
    invalid > 0 ? `Left out: ${plural(invalid, "place")} without valid longitudes and latitudes.` : null,
    bordersFailed ? "The borders of the countries could not be loaded." : null,
  ]);
  const points = $derived(shapes.flatMap(({ rings }) => rings.flat()));
  /** The westernmost and the easternmost position of all shapes. */
  const extent = $derived(points.reduce<[number, number]>(([west, east], [x]) => [Math.min(west, x), Math.max(east, x)], [Infinity, -Infinity]));
  const fitted = $derived(fit(points, width_px, height_px));
  const view = $derived(moved ?? fitted);

  outlines ??= fetchOutlines();
  outlines.then((path) => (borders = path), () => ([outlines, bordersFailed] = [undefined, true]));

  const toPixels = ([x, y]: Point): Point => [
    (x - view.centre[0]) * view.world_px + width_px / 2,
    (y - view.centre[1]) * view.world_px + height_px / 2,
  ];

  $effect(() => {
    void theme.dark;
    const pen = canvas.getContext("2d");
    if (!pen || width_px === 0 || height_px === 0) return;
    const ratio = devicePixelRatio;
    canvas.width = width_px * ratio;
    canvas.height = height_px * ratio;
    const colour = (name: string): string => colourOf(canvas.parentElement ?? canvas, name);
    const [left, top] = toPixels([0, 0]);
    // Repeat the world to the east and west. Shapes that cross the date line extend into the next copy.
    const copies: number[] = [];
    for (let west_px = (left % view.world_px) - 2 * view.world_px; west_px < width_px + view.world_px; west_px += view.world_px) copies.push(west_px);
    for (const west_px of copies) {
      if (west_px > width_px || west_px + view.world_px < 0) continue;
      pen.setTransform(view.world_px * ratio, 0, 0, view.world_px * ratio, west_px * ratio, top * ratio);
      if (borders) {
        pen.fillStyle = colour("--land");
        pen.strokeStyle = colour("--line-strong");
        pen.lineWidth = 0.8 / view.world_px;
        pen.fill(borders);
        pen.stroke(borders);
      }
    }
    pen.fillStyle = pen.strokeStyle = colour("--accent");
    for (const west_px of copies) {
      if (west_px + extent[0] * view.world_px > width_px + REACH_PX || west_px + extent[1] * view.world_px < -REACH_PX) continue;
      pen.setTransform(view.world_px * ratio, 0, 0, view.world_px * ratio, west_px * ratio, top * ratio);
      for (const shape of shapes) drawShape(pen, shape, 1 / view.world_px);
    }
  });

  function drawShape(pen: CanvasRenderingContext2D, { kind, rings }: Shape, pixel: number): void {
    if (kind === "point") {
      pen.globalAlpha = shapes.length > 500 ? 0.5 : 0.85;
      for (const [x, y] of rings.flat()) {
        pen.beginPath();
        pen.arc(x, y, (shapes.length > 500 ? 3 : 5) * pixel, 0, 2 * Math.PI);
        pen.fill();
      }
      pen.globalAlpha = 1;
      return;
    }
    const path = pathOf(rings);
    pen.lineWidth = 2 * pixel;
    if (kind === "area") {
      pen.globalAlpha = 0.25;
      pen.fill(path, "evenodd");
      pen.globalAlpha = 1;
    }
    pen.stroke(path);
  }

  function pathOf(rings: Point[][]): Path2D {
    const path = new Path2D();
    for (const ring of rings) ring.forEach(([x, y], at) => (at === 0 ? path.moveTo(x, y) : path.lineTo(x, y)));
    return path;
  }

  const fromMiddle = (event: MouseEvent): Point => {
    const box = canvas.getBoundingClientRect();
    return [event.clientX - box.left - width_px / 2, event.clientY - box.top - height_px / 2];
  };

  /** Returns the shape at the pointer, or the nearest point. */
  function shapeAt([dx, dy]: Point): Shape | null {
    const x = (((view.centre[0] + dx / view.world_px) % 1) + 1) % 1;
    const y = view.centre[1] + dy / view.world_px;
    let nearest: Shape | null = null;
    let least_px = REACH_PX;
    for (const shape of shapes) {
      for (const ring of shape.kind === "area" ? [] : shape.rings) {
        const away_px = distance([x, y], ring) * view.world_px;
        if (away_px <= least_px) [nearest, least_px] = [shape, away_px];
      }
    }
    const pen = canvas.getContext("2d");
    const covers = ({ kind, rings }: Shape): boolean => {
      pen?.resetTransform();
      if (!pen || kind !== "area") return false;
      const path = pathOf(rings);
      // An area that crosses the date line extends into the next copy of the world.
      return [x, x - 1, x + 1].some((at) => pen.isPointInPath(path, at, y, "evenodd"));
    };
    return nearest ?? shapes.findLast(covers) ?? null;
  }

  function zoomBy(factor: number, at: Point = [0, 0]): void {
    moved = zoom(view, factor, at, Math.min(width_px, 800, fitted.world_px));
  }

  function pan(dx_px: number, dy_px: number): void {
    const [x, y] = view.centre;
    moved = { ...view, centre: [(x - dx_px / view.world_px + 1) % 1, Math.min(Math.max(y - dy_px / view.world_px, 0), 1)] };
  }

  let drag: { x: number; y: number; far: boolean } | null = null;

  function pointerMoved(event: PointerEvent): void {
    if (!drag) {
      const shape = shapeAt(fromMiddle(event));
      near = shape ? { shape, at: fromMiddle(event) } : null;
      return;
    }
    const [dx, dy] = [event.clientX - drag.x, event.clientY - drag.y];
    if (!drag.far && Math.hypot(dx, dy) < 4) return;
    near = null;
    pan(dx, dy);
    drag = { x: event.clientX, y: event.clientY, far: true };
  }

  function pointerUp(event: PointerEvent): void {
    const shape = drag?.far ? null : shapeAt(fromMiddle(event));
    drag = null;
    if (shape) onopen?.(shape.row);
  }

  function pressed(event: KeyboardEvent): void {
    const acts: Record<string, () => void> = {
      ArrowLeft: () => pan(PAN_PX, 0),
      ArrowRight: () => pan(-PAN_PX, 0),
      ArrowUp: () => pan(0, PAN_PX),
      ArrowDown: () => pan(0, -PAN_PX),
      "+": () => zoomBy(STEP),
      "-": () => zoomBy(1 / STEP),
      "0": () => (moved = null),
    };
    const act = acts[event.key];
    if (!act || event.ctrlKey || event.metaKey) return;
    event.preventDefault();
    act();
  }
</script>

<div class="frame">
  <Omissions {notes} />
  <div class="map" bind:clientWidth={width_px} bind:clientHeight={height_px}>
    <!-- svelte-ignore a11y_no_noninteractive_tabindex -->
    <!-- svelte-ignore a11y_no_noninteractive_element_interactions -->
    <div
      class="sheet"
      tabindex="0"
      role="application"
      aria-busy={borders === null && !bordersFailed}
      aria-label="Map of {plural(shapes.length, 'place')}. Arrow keys move it, + and - zoom."
      onkeydown={pressed}
      onwheel={(event) => (event.preventDefault(), zoomBy(Math.exp(-event.deltaY / 400), fromMiddle(event)))}
      onpointerdown={(event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        drag = { x: event.clientX, y: event.clientY, far: false };
      }}
      onpointermove={pointerMoved}
      onpointerup={pointerUp}
      onpointerleave={() => (near = null)}
    >
      <canvas bind:this={canvas}></canvas>
    </div>
    {#if near}<span class="tip" style:left="{near.at[0] + width_px / 2 + 12}px" style:top="{near.at[1] + height_px / 2 + 12}px">{near.shape.label}</span>{/if}
    <div class="tools">
      <button class="button icon" type="button" aria-label="Zoom in" title="Zoom in (+)" onclick={() => zoomBy(STEP)}><Plus /></button>
      <button class="button icon" type="button" aria-label="Zoom out" title="Zoom out (-)" onclick={() => zoomBy(1 / STEP)}><Minus /></button>
      <button class="button icon" type="button" aria-label="Show all places" title="Show all places (0)" onclick={() => (moved = null)}><Maximize /></button>
    </div>
  </div>
</div>

<style>
  .frame {
    display: flex;
    flex-direction: column;
    height: 100%;
  }

  .map {
    --land: light-dark(#fbfbfd, #26262c);

    position: relative;
    flex: 1;
    min-height: 120px;
    background: light-dark(#dfe7f0, #121419);
    overflow: hidden;
  }

  .sheet {
    position: absolute;
    inset: 0;
    cursor: grab;
    touch-action: none;
  }

  .sheet:focus-visible {
    outline-offset: -2px;
  }

  canvas {
    width: 100%;
    height: 100%;
  }

  .tip {
    position: absolute;
    max-width: 260px;
    padding: 3px 8px;
    border-radius: var(--radius);
    background: var(--ink);
    color: var(--surface);
    font-size: var(--text-small);
    pointer-events: none;
  }

  .tools {
    position: absolute;
    top: var(--space-3);
    right: var(--space-3);
    display: grid;
    gap: var(--space-1);
  }
</style>
