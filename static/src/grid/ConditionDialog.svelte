<script lang="ts">
  import type { Document } from "../api/types";
  import { columnOf, elementOf, isJsonType, type Column } from "../column/column";
  import FormDialog from "../components/FormDialog.svelte";
  import type { FieldKind } from "../document/fields";
  import { catalog } from "../lib/catalog.svelte";
  import { printShort, type ValueType } from "../lib/values";
  import { summarize } from "../table/schema";
  import { OPERATORS, printPath, problemOf, takesValue, TYPE_NAMES, type Condition, type FieldPath } from "./conditions";
  import { forField, inputOf, parseInput } from "./input";
  import type { GridSettings } from "./settings.svelte";
  import ValueInput from "./ValueInput.svelte";

  interface Props {
    settings: GridSettings;
    /** Documents whose fields are proposed. */
    sample: readonly Document[];
    /** A condition of the filter to change, or the beginning of a new one. */
    initial: Partial<Condition>;
    onclose: () => void;
  }

  let { settings, sample, initial, onclose }: Props = $props();

  const KINDS: Partial<Record<ValueType, FieldKind>> = { number: "number", bool: "switch", time: "time", object: "code" };
  const id = $props.id();
  // svelte-ignore state_referenced_locally
  const table = catalog.declarations(settings.place);
  // svelte-ignore state_referenced_locally
  const fields = summarize(sample).sort((left, right) => left.path.length - right.path.length);
  // svelte-ignore state_referenced_locally
  const { path: firstPath, operator: firstOperator = "eq", value: firstValue } = initial;

  let name = $state(printPath(firstPath ?? []));
  let operator = $state(firstOperator);
  let type = $state(firstOperator === "type" ? printShort(firstValue ?? null) : "string");
  let input = $state.raw(inputOf(comparedColumn(), firstOperator === "type" ? null : firstValue, kindOfField()));

  /** The declared type of the value to compare with. Null has operators of its own. */
  function comparedColumn(): Column | undefined {
    const column = columnOf(table, name);
    if (!column || isJsonType(column.scalar)) return undefined;
    if (operator !== "contains") return { ...column, isNullable: false };
    return column.isArray ? { ...elementOf(column), isNullable: false } : undefined;
  }

  function setName(text: string): void {
    name = text;
    input = forField(input, comparedColumn(), kindOfField());
  }

  function setOperator(next: typeof operator): void {
    operator = next;
    if (input.column || comparedColumn()) input = forField(input, comparedColumn(), kindOfField());
  }

  function kindOfField(): FieldKind {
    const usual = fields.find(({ path }) => printPath(path) === name)?.types.find((share) => share.type !== "null");
    return KINDS[usual?.type ?? "string"] ?? "text";
  }

  /** A dot selects a nested field, unless a known field has one in its name. */
  function pathOfField(): FieldPath {
    return [firstPath, ...fields.map(({ path }) => path)].find((path) => path && printPath(path) === name) ?? name.split(".");
  }

  async function apply(): Promise<void> {
    const path = pathOfField();
    const problem = problemOf({ path, operator, value: input.column ? input.entry : input.draft.text }, table);
    if (problem) throw new Error(problem);

    const added = { path, operator, value: operator === "type" ? type : takesValue(operator) ? parseInput(input) : null };
    const { conditions, text } = settings.narrowed(added);
    settings.setFilter({ conditions: conditions.filter((condition) => condition !== initial), text });
  }
</script>

<FormDialog title="Show documents where" action="Apply" onsubmit={apply} {onclose}>
  <label class="field">
    <span>Field</span>
    <!-- svelte-ignore a11y_autofocus -->
    <input class="input" list={id} required={!firstPath} autofocus spellcheck="false" autocomplete="off" bind:value={() => name, setName} />
  </label>
  <datalist {id}>{#each fields as field (field)}<option value={printPath(field.path)}></option>{/each}</datalist>
  <select class="input" aria-label="Comparison" bind:value={() => operator, setOperator}>
    {#each Object.entries(OPERATORS) as [value, label] (value)}<option {value}>{label}</option>{/each}
  </select>
  {#if operator === "type"}
    <select class="input" aria-label="Type" bind:value={type}>{#each Object.keys(TYPE_NAMES) as option (option)}<option>{option}</option>{/each}</select>
  {:else if takesValue(operator)}
    <div class="field"><span>Value</span><ValueInput bind:input /></div>
  {/if}
  {#if operator === "contains"}<p class="soft">Finds a part of a text, in upper or lower case, or an item of an array.</p>{/if}
</FormDialog>
