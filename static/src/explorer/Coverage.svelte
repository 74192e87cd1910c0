<script lang="ts">
  import { untrack, type Snippet } from "svelte";
  import Loading from "../components/Loading.svelte";
  import { formatCount, plural } from "../lib/format";
  import { ROWS_MAX, type QueryRun } from "./run.svelte";

  interface Props {
    run: QueryRun;
    /** A view of all rows at once. It receives a sentence about the rows that it lacks, or null. */
    children: Snippet<[missing: string | null]>;
  }

  let { run, children }: Props = $props();

  const loading = $derived(run.more && run.rows.length < ROWS_MAX);
  const isCut = $derived(!loading && run.more);
  /** The number of rows of a result that is too long to load; null if it is unknown. */
  let total = $state<number | null>(null);

  $effect(() => {
    void run.rows;
    if (loading) untrack(() => run.fetchMore());
  });

  $effect(() => {
    if (!isCut) return;
    const leaving = new AbortController();
    void run.countAll(leaving.signal).then((count) => (total = leaving.signal.aborted ? null : count));
    return () => leaving.abort();
  });

  const missing = $derived.by(() => {
    const shown = formatCount(run.rows.length);
    const isPart = run.received > run.rows.length;
    if (run.kind === "feed") return isPart ? `Only ${shown} of ${plural(run.received, "message")} are shown.` : null;
    if (run.error || run.interrupted) return `The query did not finish. Only its first ${plural(run.rows.length, "row")} are shown.`;
    const all = run.more ? total : run.received;
    if (all === null) return `Only the first ${shown} rows are shown; the result has more.`;
    return all > run.rows.length ? `Only the first ${shown} of ${formatCount(all)} rows are shown.` : null;
  });
</script>

{#if loading}<Loading text="Loading all rows: {formatCount(run.received)} so far…" />{:else}{@render children(missing)}{/if}
