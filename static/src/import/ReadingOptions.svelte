<script lang="ts">
  import { tick } from "svelte";
  import { withOption, withType, type Preview, type Reading } from "./file";

  interface Props {
    reading: Reading;
    /** What was found last; null if the file could not be read yet. */
    preview: Preview | null;
    onchange: (reading: Reading) => void;
  }

  let { reading, preview, onchange }: Props = $props();

  /** The control for a parameter: a list of choices, or else a field. */
  interface Control {
    parameter: string;
    label: string;
    choices?: [value: string, label: string][];
    placeholder?: string;
    isLine?: boolean;
    /** The formats to which it applies; all by default. */
    formats?: string[];
  }

  const TABLES = ["csv", "xlsx"];
  const JSON_FORMATS = ["json", "ndjson"];
  const CONTROLS: Control[] = [
    { parameter: "format", label: "Format", choices: [["csv", "CSV"], ["json", "JSON"], ["ndjson", "NDJSON"], ["geojson", "GeoJSON"], ["xlsx", "Excel workbook"], ["parquet", "Parquet"]] },
    { parameter: "encoding", label: "Encoding", placeholder: "UTF-8, or e.g. iso-8859-2", formats: ["csv", "geojson", ...JSON_FORMATS] },
    { parameter: "fields", label: "Only these fields", placeholder: "all, or e.g. id,name" },
    { parameter: "from_line", label: "Start at line", placeholder: "1", isLine: true },
    { parameter: "sheet", label: "Sheet", placeholder: "its name or number", formats: ["xlsx"] },
    { parameter: "documents", label: "Where the documents are", placeholder: "detected, or e.g. data.items", formats: JSON_FORMATS },
    { parameter: "key_field", label: "Field for the keys of a map", placeholder: "the primary key", formats: JSON_FORMATS },
    { parameter: "delimiter", label: "Separator", placeholder: "detected, or e.g. ; \\t none", formats: ["csv"] },
    { parameter: "header_line", label: "Line of the column names", isLine: true, formats: TABLES },
    { parameter: "decimal", label: "Decimal mark", choices: [["point", "point: 1,234.5"], ["comma", "comma: 1.234,5"]], formats: TABLES },
    { parameter: "dates", label: "Order in dates", choices: [["day-first", "day first"], ["month-first", "month first"]], formats: TABLES },
    { parameter: "custom_header", label: "Own column names", placeholder: "e.g. id,name,price", formats: TABLES },
  ];
  const SWITCHES: Control[] = [
    { parameter: "no_header", label: "The first line contains values", formats: TABLES },
    { parameter: "no_quotes", label: "Quotes are ordinary characters", formats: ["csv"] },
    { parameter: "all_rows", label: "Also import units, totals and comments", formats: TABLES },
    { parameter: "text_marks", label: "Remove the apostrophes that guard formulas", formats: ["csv"] },
    { parameter: "as_written", label: "Keep wrappers and MongoDB’s types as they are written", formats: JSON_FORMATS },
  ];
  const TYPES = ["auto", "string", "number", "bool", "time", "json"];

  let areOptionsOpen = $state(false);
  let areTypesOpen = $state(false);
  let options: HTMLElement;
  const format = $derived(reading.options["format"] ?? preview?.format);
  const columns = $derived(format && TABLES.includes(format) ? preview?.columns : undefined);
  const applies = ({ formats }: Control): boolean => !format || !formats || formats.includes(format);
  const set = (parameter: string, value: string): void => onchange(withOption(reading, parameter, value));

  /** Shows the control for a parameter, and puts the cursor into it. */
  export async function focus(parameter: string): Promise<void> {
    areOptionsOpen = true;
    await tick();
    options.querySelector<HTMLElement>(`[name="${CSS.escape(parameter)}"]`)?.focus();
  }

  /** Enter applies a field. It must not start the import before the user has seen the effect. */
  function onkeydown(event: KeyboardEvent & { currentTarget: HTMLInputElement }): void {
    if (event.key !== "Enter") return;
    event.preventDefault();
    set(event.currentTarget.name, event.currentTarget.value);
  }
</script>

<details bind:open={areOptionsOpen} bind:this={options}>
  <summary>How the file is read</summary>
  <div class="controls">
    {#each CONTROLS.filter(applies) as { parameter, label, choices, placeholder = "detected", isLine } (parameter)}
      {@const value = reading.options[parameter] ?? ""}
      <label class="field"><span>{label}</span>
        {#if choices}
          <select class="input" name={parameter} {value} onchange={(event) => set(parameter, event.currentTarget.value)}>
            <option value="">detected</option>
            {#each choices as [choice, text] (choice)}<option value={choice}>{text}</option>{/each}
          </select>
        {:else}
          <input class="input" name={parameter} type={isLine ? "number" : "text"} min={isLine ? 1 : undefined} {value} {placeholder} spellcheck="false" {onkeydown} onchange={(event) => set(parameter, event.currentTarget.value)} />
        {/if}
      </label>
    {/each}
    {#each SWITCHES.filter(applies) as { parameter, label } (parameter)}
      <label class="row switch">
        <input type="checkbox" name={parameter} checked={parameter in reading.options} onchange={(event) => set(parameter, event.currentTarget.checked ? "true" : "")} />{label}
      </label>
    {/each}
  </div>
</details>
{#if columns && columns.length > 0}
  <details bind:open={areTypesOpen}>
    <summary>Types of the columns</summary>
    <div class="controls types">
      {#each areTypesOpen ? columns : [] as { name, type } (name)}
        <label class="row"><span class="name">{name}</span>
          <select class="input" value={reading.types.get(name) ?? "auto"} onchange={(event) => onchange(withType(reading, name, event.currentTarget.value))}>
            {#each TYPES as choice (choice)}
              <option value={choice}>{choice !== "auto" ? choice : reading.types.has(name) ? "detected" : `${type} (detected)`}</option>
            {/each}
          </select>
        </label>
      {/each}
    </div>
  </details>
{/if}

<style>
  .controls {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(230px, 1fr));
    gap: var(--space-2) var(--space-4);
    padding-top: var(--space-2);
  }

  .switch {
    grid-column: 1 / -1;
  }

  .name {
    flex: 1;
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }

  .types select {
    width: 170px;
  }

  summary {
    cursor: pointer;
  }
</style>
