const MARGIN_PX = 8;

/** Puts the top left corner of a fixed element at a point, or as near as the window allows. */
export function placeAt(element: HTMLElement, { x, y }: { x: number; y: number }): void {
  element.style.left = `${Math.max(Math.min(x, innerWidth - element.offsetWidth - MARGIN_PX), MARGIN_PX)}px`;
  element.style.top = `${Math.max(Math.min(y, innerHeight - element.offsetHeight - MARGIN_PX), MARGIN_PX)}px`;
}

/** Opens a dialog. The browser does not return the focus if the dialog is removed from the page, so the result does. */
export function openModal(dialog: HTMLDialogElement): () => void {
  const before = document.activeElement;
  dialog.showModal();
  return () => {
    dialog.close();
    if (before instanceof HTMLElement && before.isConnected) before.focus({ preventScroll: true });
  };
}

/** Moves the focus through the items of a menu with the arrow keys. */
export function stepThroughMenu(event: KeyboardEvent & { currentTarget: HTMLElement }): void {
  const items = [...event.currentTarget.querySelectorAll<HTMLElement>("[role=menuitem]")];
  const step = event.key === "ArrowDown" ? 1 : event.key === "ArrowUp" ? -1 : 0;
  if (step === 0) return;
  event.preventDefault();
  items[(items.indexOf(document.activeElement as HTMLElement) + step + items.length) % items.length]?.focus();
}
