/** Functions that tell whether a visible form has changes that are not saved. */
const forms = new Set<() => boolean>();

/** Whether any form has changes that are not saved. */
export const hasUnsaved = (): boolean => [...forms].some((isDirty) => isDirty());

addEventListener("beforeunload", (event) => {
  if (hasUnsaved()) event.preventDefault();
});

/** Asks before the page is left while `isDirty` is true. Must be called during the initialisation of a component. */
export function guardUnsaved(isDirty: () => boolean): void {
  $effect(() => {
    forms.add(isDirty);
    return () => forms.delete(isDirty);
  });
}

/** Whether the page can be left. If there are unsaved changes, the user decides. */
export function confirmLeaving(): boolean {
  return !hasUnsaved() || confirm("Leave this page and discard your changes?");
}
