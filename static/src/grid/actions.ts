import ArrowDown from "@lucide/svelte/icons/arrow-down";
import ArrowLeft from "@lucide/svelte/icons/arrow-left";
import ArrowRight from "@lucide/svelte/icons/arrow-right";
import ArrowUp from "@lucide/svelte/icons/arrow-up";
import Copy from "@lucide/svelte/icons/copy";
import EyeOff from "@lucide/svelte/icons/eye-off";
import Funnel from "@lucide/svelte/icons/funnel";
import FunnelX from "@lucide/svelte/icons/funnel-x";
import Pencil from "@lucide/svelte/icons/pencil";
import Pin from "@lucide/svelte/icons/pin";
import type { Component } from "svelte";
import type { Json } from "../api/types";
import { copyText } from "../lib/clipboard";
import { plural } from "../lib/format";
import { toasts } from "../lib/toasts.svelte";
import { printCells, withLineFeeds, type CellText } from "../text";
import { conditionOfCell } from "./conditions";
import { mark, move } from "./layout";
import type { GridSettings } from "./settings.svelte";

export interface Action {
  label: string;
  icon: Component;
  /** The key that runs it in the grid. */
  key?: string;
  run: () => void;
}

let copied: { text: string; cells: CellText[][] } | null = null;

/** Returns the cells that were copied last, if the clipboard still has them. They then stay as they were, whatever they contain. */
export const copiedCells = (clipboard: string): CellText[][] | null => (copied && withLineFeeds(copied.text) === withLineFeeds(clipboard) ? copied.cells : null);

/** Copies one value as it is, and several as a block for spreadsheets. */
export async function copyCells(cells: CellText[][]): Promise<void> {
  const all = cells.flat();
  // An empty clipboard could not be pasted.
  const single = all.length === 1 ? all[0] : null;
  copied = { text: single || printCells(cells), cells };
  await copyText(copied.text);
  toasts.say(all.length === 1 ? "Copied the value." : `Copied ${plural(all.length, "cell")}.`);
}

/** What can be done with a cell. `edit` is null if it cannot be changed. */
export function cellActions(settings: GridSettings, column: string, value: Json | undefined, edit: (() => void) | null, copy: () => void): Action[] {
  const narrow = (keeps: boolean): void => settings.setFilter(settings.narrowed(conditionOfCell(column, value, keeps)));
  return [
    { label: "Only this value", icon: Funnel, key: "Alt f", run: () => narrow(true) },
    { label: "Exclude", icon: FunnelX, key: "Alt x", run: () => narrow(false) },
    ...(edit ? [{ label: "Edit", icon: Pencil, key: "F2", run: edit }] : []),
    copyAction(copy),
  ];
}

export const copyAction = (run: () => void): Action => ({ label: "Copy", icon: Copy, key: "Ctrl c", run });

/** What can be done with a column. `filter` opens the form for a condition on it. */
export function columnActions(settings: GridSettings, column: string, all: string[], visible: string[], filter: () => void): Action[] {
  const { layout, sort } = settings;
  const isPinned = layout.pinned.includes(column);
  const others = sort.filter((key) => key.column !== column);
  const sorting = (label: string, first: typeof sort): Action[] => [
    { label: `${label} ascending`, icon: ArrowUp, run: () => settings.setSort([...first, { column, descending: false }]) },
    { label: `${label} descending`, icon: ArrowDown, run: () => settings.setSort([...first, { column, descending: true }]) },
  ];
  const moving = (label: string, icon: Component, step: number): Action[] => {
    const target = visible[visible.indexOf(column) + step];
    return target === undefined ? [] : [{ label, icon, run: () => settings.setLayout(move(layout, all, column, target)) }];
  };
  return [
    ...sorting("Sort", []),
    ...(others.length > 0 ? sorting("Sort ties", others) : []),
    { label: "Filter…", icon: Funnel, run: filter },
    { label: isPinned ? "Unpin" : "Pin to the left", icon: Pin, run: () => settings.setLayout(mark(layout, "pinned", column, !isPinned)) },
    ...moving("Move left", ArrowLeft, -1),
    ...moving("Move right", ArrowRight, 1),
    { label: "Hide", icon: EyeOff, run: () => settings.setLayout(mark(layout, "hidden", column, true)) },
  ];
}
