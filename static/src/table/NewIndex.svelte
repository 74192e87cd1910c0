<script lang="ts">
  import { run, write } from "../api/client";
  import { Query, reql, tableQuery } from "../api/reql";
  import type { Document } from "../api/types";
  import CodeEditor from "../components/CodeEditor.svelte";
  import FormDialog from "../components/FormDialog.svelte";
  import { reqlSupport } from "../editor/reql";
  import { knowledgeOf } from "../explorer/knowledge";
  import { rankColumns } from "../grid/layout";
  import { fieldOf } from "../lib/values";
  import type { TableName } from "./edits";
  import { dimensionsOf, fieldQuery, LANGUAGES, METRICS } from "./indexes";

  let { place, onmade, onclose }: { place: TableName; onmade: () => void; onclose: () => void } = $props();

  const KINDS = {
    field: ["One field", "Finds and sorts documents by the value of a field."],
    fields: ["Several fields", "Finds and sorts documents by a combination of values."],
    text: ["Text search", "Finds documents by the words in their texts, on the tab Search. Numbers are left out."],
    vector: ["Vector search", "Finds similar documents by arrays of numbers, such as embeddings."],
    function: ["Function", "Finds and sorts documents by a value that is computed from them."],
  };
  const SAMPLE_ROWS = 40;

  // svelte-ignore state_referenced_locally
  const table = tableQuery(place.database, place.table);
  let kind = $state<keyof typeof KINDS>("field");
  let name = $state("");
  let field = $state("");
  let text = $state("");
  let ticked = $state<string[]>([]);
  let flags = $state<string[]>([]);
  let language = $state("");
  let metric = $state("cosine");
  let sample = $state.raw<Document[]>([]);

  const known = $derived(rankColumns(sample));
  const texts = $derived(known.filter((option) => sample.some((row) => typeof [fieldOf(row, option)].flat()[0] === "string")));
  const proposed = $derived(kind === "vector" ? known.filter((option) => dimensionsOf(sample, option) !== null) : known);
  const isSearch = $derived(kind === "text" || kind === "vector");
  const hasSeveral = $derived(kind === "text" || kind === "fields");
  const fields = $derived([...(kind === "text" ? ticked : []), ...(hasSeveral ? field.split(",") : [field]).filter((part) => part.trim() !== "")]);
  const usualName = $derived([...fields.map((part) => part.trim()), ...(isSearch ? [kind] : [])].join("_"));
  let dimensions = $derived(dimensionsOf(sample, field));

  // Without a permission to read there is nothing to propose.
  run<Document[]>(reql`${table}.limit(${SAMPLE_ROWS})`).then((rows) => (sample = rows), () => (sample = []));
  const support = reqlSupport(() => ({ ...knowledgeOf(place.database), thisTable: place.table }));

  function functionQuery(): Query {
    if (kind === "function") return new Query(`${text}\n`);
    const parts = new Query(fields.map((part) => fieldQuery(part, known, isSearch ? "row" : "r.row")).join(", "));
    if (kind === "text") return reql`row => ({text: [${parts}]${language ? reql`, language: ${language}` : reql``}})`;
    if (kind === "vector") return reql`row => ({vector: ${parts}, dimensions: ${dimensions}, metric: ${metric}})`;
    return kind === "field" ? parts : reql`[${parts}]`;
  }

  async function create(): Promise<void> {
    if (kind !== "function" && fields.length === 0) throw new Error("Choose at least one field.");
    const options = Object.fromEntries(isSearch ? [] : flags.map((flag) => [flag, true]));
    await write(reql`${table}.indexCreate(${name || usualName}, ${functionQuery()}, ${options})`);
    onmade();
  }
</script>

<FormDialog title="New index on {place.table}" action="Create" dirty={text.trim() !== ""} onsubmit={create} {onclose}>
  <div class="segments" role="group" aria-label="What is indexed">
    {#each Object.entries(KINDS) as [each, [label]] (each)}
      <button type="button" aria-pressed={kind === each} onclick={() => (kind = each as typeof kind)}>{label}</button>
    {/each}
  </div>
  <p class="soft">{KINDS[kind][1]}</p>
  {#if kind === "text" && texts.length > 0}
    <div class="ticks" role="group" aria-label="Texts to search">
      {#each texts as option (option)}<label class="check"><input type="checkbox" value={option} bind:group={ticked} />{option}</label>{/each}
    </div>
  {/if}
  {#if kind === "function"}
    <div class="field">
      <span>Function</span>
      <div class="input area"><CodeEditor bind:value={text} label="Function" language="reql" placeholder={'row => row("name").downcase()'} extensions={support} /></div>
    </div>
  {:else}
    <label class="field">
      <span>{kind === "text" && texts.length > 0 ? "Other fields" : hasSeveral ? "Fields" : "Field"}</span>
      <!-- svelte-ignore a11y_autofocus -->
      <input class="input" bind:value={field} list="index-fields" required={kind !== "text"} spellcheck="false" autofocus />
      <small>{hasSeveral ? `Separated by commas${isSearch ? "" : ", the most important first"}.` : ""} A dot selects a field of an object: address.city.</small>
    </label>
    <datalist id="index-fields">{#each proposed as option (option)}<option value={option}></option>{/each}</datalist>
  {/if}
  {#if kind === "text"}
    <label class="field">
      <span>Language</span>
      <select class="input" bind:value={language}>
        <option value="">None: words match as they are written</option>
        {#each LANGUAGES as option (option)}<option value={option.toLowerCase()}>{option}</option>{/each}
      </select>
      <small>With a language, “creature” also finds “creatures”.</small>
    </label>
  {:else if kind === "vector"}
    <label class="field">
      <span>Dimensions</span>
      <input class="input" type="number" min="1" required bind:value={dimensions} />
      <small>How many numbers each vector has.</small>
    </label>
    <label class="field">
      <span>Distance</span>
      <select class="input" bind:value={metric}>{#each Object.entries(METRICS) as [value, label] (value)}<option {value}>{label}</option>{/each}</select>
    </label>
  {/if}
  <label class="field">
    <span>Name</span>
    <input class="input" bind:value={name} required={kind === "function"} placeholder={usualName} spellcheck="false" />
  </label>
  {#if !isSearch}
    <div class="ticks">
      <label class="check"><input type="checkbox" value="unique" bind:group={flags} />Unique values</label>
      <label class="check"><input type="checkbox" value="multi" bind:group={flags} />Each element of an array (multi)</label>
      <label class="check"><input type="checkbox" value="geo" bind:group={flags} />Places (geo)</label>
    </div>
  {/if}
</FormDialog>

<style>
  .segments {
    flex-wrap: wrap;
  }

  .segments button {
    padding: 0 var(--space-2);
  }

  .area {
    height: 120px;
    padding: 0;
  }

  .ticks {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-2) var(--space-5);
  }
</style>
