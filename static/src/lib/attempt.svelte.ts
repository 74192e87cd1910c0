import { messageOf } from "../api/client";
import { isUnknown, UNKNOWN } from "../api/outcome";
import { PhotonError } from "../api/sdk";
import type { Json } from "../api/types";
import { equalJson } from "./values";

class Conflict extends Error {}

/**
 * Throws if saving would replace what another user has stored since the form was filled from `base`. `what` continues
 * "Someone else has changed".
 */
export function refuseOverwriting(what: string, { base, stored, wanted }: Record<"base" | "stored" | "wanted", Json | undefined>): void {
  if (!equalJson(stored, base) && !equalJson(stored, wanted)) throw new Conflict(`Someone else has changed ${what} in the meantime.`);
}

/** The state of a form's action, which runs once at a time and ends as done, refused or unknown. */
export class Attempt {
  busy = $state(false);
  /** The error of the last run, for `Failure`. */
  error = $state.raw<unknown>(null);
  /** Whether a run since the last success may have been carried out, although it ended with an error. */
  isInDoubt = $state(false);
  /** Whether the last run ended at `refuseOverwriting`. The form then offers a separate button that overwrites. */
  isConflict = $state(false);

  /** Does the work unless it is running already. Returns whether it is done. */
  async run(work: () => Promise<unknown>): Promise<boolean> {
    if (this.busy) return false;
    this.busy = true;
    this.clear();
    try {
      await work();
      this.isInDoubt = false;
      return true;
    } catch (error) {
      this.error = this.isInDoubt && !isUnknown(error) ? refusedRepetition(error) : error;
      this.isConflict = error instanceof Conflict;
      this.isInDoubt ||= isUnknown(error);
      return false;
    } finally {
      this.busy = false;
    }
  }

  /** Forgets the error. */
  clear(): void {
    this.error = null;
    this.isConflict = false;
  }
}

/** A repetition is often refused because the first attempt has worked: the name is taken, or the table is gone. */
function refusedRepetition(error: unknown): PhotonError {
  return new PhotonError({ kind: UNKNOWN, message: `${messageOf(error)} The attempt that got no answer may have been carried out.` });
}
