<script lang="ts">
  import { encodingSamples } from "./encodings";

  interface Props {
    file: File;
    chosen: string | undefined;
    onchoose: (encoding: string) => void;
  }

  let { file, chosen, onchoose }: Props = $props();

  /** The server explains a file that cannot be read. */
  const samples = $derived(encodingSamples(file).catch(() => []));
</script>

{#await samples then found}
  {#if found.length > 0}
    <fieldset>
      <legend>Choose the encoding in which the text looks right</legend>
      <div class="choices">
        {#each found as { name, languages, text } (name)}
          <label class="row" title={name}>
            <input type="radio" name="encoding-choice" value={name} checked={name === chosen} onchange={() => onchoose(name)} />
            <bdi>{text}</bdi>
            <span class="soft">{languages}</span>
          </label>
        {/each}
      </div>
    </fieldset>
  {/if}
{/await}

<style>
  fieldset {
    min-width: 0;
    margin: 0;
    padding: 0;
    border: 0;
  }

  legend {
    padding: 0 0 var(--space-2);
  }

  .choices {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(260px, 1fr));
    gap: var(--space-2) var(--space-4);
  }

  bdi {
    overflow: hidden;
    font-weight: 600;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  span {
    flex: none;
  }
</style>
