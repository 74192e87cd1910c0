/** The library that draws all charts. Only `Canvas.svelte` loads this module, when a chart is shown. */
import "uplot/dist/uPlot.min.css";

export { default } from "uplot";
