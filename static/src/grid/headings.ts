import { columnOf, isNumberType } from "../column/column";
import type { Heading } from "../components/ColumnHead.svelte";
import { primaryColumns, type Declarations } from "../table/declarations";
import { printedField } from "../text";

/** The heads of the declared columns, and that of the primary key. */
export function headingsOf(table: Declarations): Map<string, Heading> {
  const names = [table.primary_key, ...(table.columns ?? []).map(({ name }) => name)];
  return new Map(names.map((name) => [name, headingOf(table, name)]));
}

function headingOf(table: Declarations, name: string): Heading {
  const column = columnOf(table, name);
  return {
    label: name,
    type: column?.label ?? "",
    isNumeric: column && !column.isArray && isNumberType(column.scalar),
    isKey: primaryColumns(table).includes(name),
    print: (value) => printedField(table, name, value),
    files: column?.files,
  };
}
