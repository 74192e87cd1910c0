/** Numbers that a write brings along do not advance an identity, which would later draw them again. */
import { run, write } from "../api/client";
import { reql, tableQuery } from "../api/reql";
import type { Json } from "../api/types";
import { fetchLanguage, runDefinition } from "../design/server";
import { advanceIdentity } from "../design/sql";
import { catalog } from "../lib/catalog.svelte";
import type { DeclaredColumn } from "./declarations";
import type { TableName } from "./edits";

export const identitiesOf = (place: TableName): DeclaredColumn[] => catalog.declarations(place).columns?.filter(({ identity }) => identity) ?? [];

/** Makes the identities of a table continue after their highest stored numbers. It never lowers one. */
export async function advanceIdentities(place: TableName): Promise<void> {
  for (const column of identitiesOf(place)) {
    if ((await fetchLanguage(place.database)) === "SQL") await runDefinition(advanceIdentity(place, column.name, column.start ?? 1), place.database);
    else await raiseStart(place, column);
  }
}

async function raiseStart(place: TableName, { name, start = 1 }: DeclaredColumn): Promise<void> {
  const table = tableQuery(place.database, place.table);
  const highest = await run<Json>(reql`${table}(${name}).max().default(0)`);
  if (typeof highest !== "number" || highest < start) return;

  const raised = reql`column => r.branch(column("name").eq(${name}), column.merge({start: ${highest + 1}}), column)`;
  await write(reql`${table}.config().update(config => ({columns: config("columns").map(${raised})}))`);
  await catalog.load();
}
