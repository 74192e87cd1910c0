/** Types of inputs without text, on which shortcuts work. */
const TEXTLESS = ["checkbox", "radio", "button", "submit", "range"];

/** Whether a key press is text input. */
export function isTyping(event: KeyboardEvent): boolean {
  const target = event.composedPath()[0];
  if (target instanceof HTMLInputElement) return !TEXTLESS.includes(target.type);
  return target instanceof HTMLElement && (target.isContentEditable || /^(TEXTAREA|SELECT)$/.test(target.tagName));
}

const isMac = /Mac|iPhone|iPad/.test(navigator.platform);

/** The name of the modifier key for shortcuts on this system. */
export const COMMAND_KEY = isMac ? "⌘" : "Ctrl";

/** The character that a key types. Null for commands and for keys such as F2. */
export function characterOf(event: KeyboardEvent): string | null {
  // Windows reports AltGr as Ctrl and Alt.
  const isModified = (event.altKey || isCommand(event)) && !event.getModifierState("AltGraph");
  return !isModified && /^.$/u.test(event.key) ? event.key : null;
}

/** The letter of a shortcut. With Alt, a Mac reports another character, so there the position of the key counts. */
export function letterOf({ altKey, key, code }: KeyboardEvent): string {
  return (altKey && !/^[ -~]$/.test(key) ? (/^Key(.)$/.exec(code)?.[1] ?? key) : key).toLowerCase();
}

export function isCommand(event: KeyboardEvent): boolean {
  return event.ctrlKey || event.metaKey;
}
