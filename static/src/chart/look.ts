/** What all charts have in common. */
import type uPlot from "uplot";
import { colourOf } from "../lib/colours";
import { formatMark } from "../lib/format";

/** The library and the current theme. */
export interface Look {
  library: typeof uPlot;
  /** Returns the colour of a CSS property. */
  colour: (property: string) => string;
  axis: uPlot.Axis;
}

/** The options of a chart, except for its size. */
export type Drawing = Omit<uPlot.Options, "width" | "height">;

/** The height of a horizontal axis with its labels. */
export const AXIS_PX = 26;
/** The approximate width of a digit on an axis. */
const DIGIT_PX = 7;
/** Distances between labels for counts and years, which have no fractions. */
const WHOLE_STEPS = Array.from({ length: 22 }, (_, power) => [1, 2, 5].map((digit) => digit * 10 ** power)).flat();

export function lookOf(library: typeof uPlot, host: HTMLElement): Look {
  const colour = (property: string): string => colourOf(host, property);
  const font = `11px ${getComputedStyle(host).fontFamily}`;
  const axis = { stroke: colour("--ink-faint"), font, labelFont: `600 ${font}`, ticks: { show: false }, grid: { stroke: colour("--line"), width: 1 } };
  return { library, colour, axis };
}

/** The width of a vertical axis. */
export function widthOfLabels(_: uPlot, labels: string[] | null): number {
  return (Math.max(...(labels ?? []).map(({ length }) => length), 2) + 3) * DIGIT_PX;
}

export const areWhole = (values: readonly number[]): boolean => values.every((value) => Number.isSafeInteger(value));

/** The labels of an axis for numbers. */
export function numberAxis({ isWhole }: { isWhole: boolean }): uPlot.Axis {
  return { values: (_, marks) => marks.map(formatMark), ...(isWhole && { incrs: WHOLE_STEPS }) };
}
