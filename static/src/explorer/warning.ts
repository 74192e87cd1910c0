/** What the explorer asks about before it runs a text. */
import type { Operation } from "../api/plan";
import { catalog } from "../lib/catalog.svelte";
import { sqlChangesOf, sqlLossesOf, sqlTargetsOf, type SqlTarget } from "../sql/losses";
import { describeColumnLoss, fetchIndexes } from "../table/dependents";
import { changesOf, emptiedTables, lossesOf } from "./losses";

export interface Warning {
  /** Whole tables that are emptied or dropped. */
  deletions: string[];
  /** Values that are overwritten or removed in all rows of a table. */
  changes: string[];
  /** What follows from these, though the text does not name it. */
  consequences: string[];
}

export const isHarmless = ({ deletions, changes }: Warning): boolean => deletions.length + changes.length === 0;

export function warningOfPlans(plans: readonly Operation[], database: string): Warning {
  const emptied = plans.flatMap((plan) => emptiedTables(plan, database));
  return {
    deletions: plans.flatMap((plan) => lossesOf(plan, database)),
    changes: plans.flatMap((plan) => changesOf(plan, database)),
    consequences: [...new Set(emptied.flatMap(([db = "", table = ""]) => describeCascade(db, table)))],
  };
}

export async function warningOfSql(sql: string, database: string): Promise<Warning> {
  const targets = sqlTargetsOf(sql);
  // Another client may have added keys since the page was opened.
  if (targets.length > 0) await catalog.load();

  const consequences = await Promise.all(targets.map((target) => consequencesOf(target, database)));
  return { deletions: sqlLossesOf(sql), changes: sqlChangesOf(sql), consequences: [...new Set(consequences.flat())] };
}

async function consequencesOf({ schema, table, column }: SqlTarget, usual: string): Promise<string[]> {
  const database = schema === undefined || schema === "public" ? usual : schema;
  const info = catalog.find(database, table);
  if (!info) return [];

  if (column === null) return describeCascade(database, table);
  return describeColumnLoss(info, await fetchIndexes({ database, table }), column);
}

/** Names the tables whose rows go or change with those of a table. */
function describeCascade(database: string, table: string): string[] {
  const others = catalog.dependents(database, table).filter((name) => name !== table);
  return others.length > 0 ? [`This also deletes or changes the referring rows in ${others.join(", ")}.`] : [];
}
