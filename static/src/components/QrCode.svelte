<script lang="ts">
  import { encode } from "uqr";

  /** The empty margin that scanners need, in modules. */
  const BORDER = 4;

  let { text, label }: { text: string; label: string } = $props();

  const { size, data } = $derived(encode(text, { border: BORDER, ecc: "M" }));
  const path = $derived(data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : ""))).join(""));
</script>

<!-- Not all scanners read light on dark, so the theme does not apply. -->
<svg viewBox="0 0 {size} {size}" role="img" aria-label={label} shape-rendering="crispEdges">
  <rect width={size} height={size} fill="white" />
  <path d={path} fill="black" />
</svg>

<style>
  svg {
    align-self: center;
    width: 228px;
    height: 228px;
    border-radius: var(--radius);
  }
</style>
