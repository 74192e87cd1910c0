<script lang="ts" module>
  import type { Json } from "../api/types";

  /** A line of a log. */
  export interface LogLine {
    id: string;
    /** The time as a value of ReQL. */
    time: Json;
    tag: string;
    tone: "" | "warn" | "bad";
    text: string;
    server: string;
    /** Who caused it. */
    author?: string;
  }
</script>

<script lang="ts">
  import type { Snippet } from "svelte";
  import { formatMoment } from "../lib/format";
  import { momentOf } from "../lib/values";

  interface Props {
    lines: LogLine[];
    /** What the tags of the lines mean, as a heading. */
    kind: string;
    authored?: boolean;
    /** Whether the server belongs to no cluster, so that lines need not name it. */
    isAlone: boolean;
    /** Shown if there are no lines. */
    nothing: string;
    search: string;
    /** The label of the search field. */
    searchLabel: string;
    /** Further controls beside the search field. */
    controls?: Snippet;
  }

  let { lines, kind, authored = false, isAlone, nothing, search = $bindable(), searchLabel, controls }: Props = $props();
</script>

<div class="row">
  <input class="input search" type="search" placeholder="Find" aria-label={searchLabel} bind:value={search} />
  {@render controls?.()}
</div>

<div class="card scroll-x">
  <table class="table">
    <thead>
      <tr>
        <th>Time</th>
        {#if !isAlone}<th>Server</th>{/if}
        <th>{kind}</th>
        {#if authored}<th>Who</th>{/if}
        <th>Message</th>
      </tr>
    </thead>
    <tbody>
      {#each lines as line (line.id)}
        {@const moment = momentOf(line.time)}
        <tr>
          <td class="time figures faint" title={moment?.toISOString()}>{moment ? formatMoment(moment) : ""}</td>
          {#if !isAlone}<td class="short soft">{line.server}</td>{/if}
          <td class="short"><span class="tag {line.tone}">{line.tag}</span></td>
          {#if authored}<td class="short">{line.author}</td>{/if}
          <td class="message">{line.text}</td>
        </tr>
      {:else}<tr><td colspan={3 + Number(authored) + Number(!isAlone)} class="soft">{nothing}</td></tr>{/each}
    </tbody>
  </table>
</div>

<style>
  .row {
    margin-bottom: var(--space-3);
  }

  .search {
    flex: 1 1 160px;
    max-width: 320px;
  }

  .time,
  .short {
    width: 1px;
    white-space: nowrap;
  }

  .message {
    width: 100%;
    font-family: var(--font-code);
    font-size: var(--text-small);
    overflow-wrap: anywhere;
  }

  /* On a phone the message has the width of the window, below the other cells. */
  @media (width < 760px) {
    tbody tr {
      display: flex;
      flex-wrap: wrap;
      align-items: center;
      padding-block: 4px;
      border-bottom: 1px solid var(--line);
    }

    tbody td {
      padding-block: 2px;
      border: 0;
    }

    tbody .time,
    tbody .short {
      width: auto;
    }

    tbody .message {
      width: 100%;
    }

    thead {
      display: none;
    }
  }
</style>
