import { countWrites } from "../api/outcome";

const CONTROLS = "button, a[href]";

/**
 * Makes a double click on a button count once if its first click has sent a write, or has brought another button
 * under the pointer. Buttons that only page or zoom can still be clicked quickly.
 */
export function guardDoubleClicks(): void {
  let first: { control: Element | null; writes: number } = { control: null, writes: 0 };

  function onclick(event: MouseEvent): void {
    const control = event.target instanceof Element ? event.target.closest(CONTROLS) : null;
    if (event.detail === 1) first = { control, writes: countWrites() };
    if (event.detail < 2 || !control || !first.control) return;
    if (control === first.control && countWrites() === first.writes) return;
    event.preventDefault();
    event.stopImmediatePropagation();
  }

  addEventListener("click", onclick, { capture: true });
}
