import { messageOf } from "../api/client";
import { isUnknown } from "../api/outcome";

export interface Toast {
  id: number;
  kind: "done" | "failed" | "unknown";
  text: string;
  action?: { label: string; run: () => void };
}

const SHOWN_MS = 7_000;
const SHOWN_MAX = 4;

/** Short notifications in a corner. */
class Toasts {
  list = $state.raw<Toast[]>([]);
  #nextId = 1;

  /** Returns the id with which the message can be removed. */
  say(text: string, action?: Toast["action"]): number {
    return this.#add({ id: this.#nextId++, kind: "done", text, ...(action ? { action } : {}) });
  }

  /** `before` says what has been done nevertheless. */
  fail(error: unknown, before?: string, action?: Toast["action"]): number {
    const text = before ? `${before} ${messageOf(error)}` : messageOf(error);
    return this.#add({ id: this.#nextId++, kind: isUnknown(error) ? "unknown" : "failed", text, ...(action ? { action } : {}) });
  }

  dismiss(id: number): void {
    this.list = this.list.filter((toast) => toast.id !== id);
  }

  #add(toast: Toast): number {
    this.list = [...this.list, toast].slice(-SHOWN_MAX);
    // An unknown outcome leaves the user something to check, so it stays until it is dismissed.
    if (toast.kind !== "unknown") setTimeout(() => this.dismiss(toast.id), SHOWN_MS);
    return toast.id;
  }
}

export const toasts = new Toasts();
