import { messageOf } from "../api/client";
import { isUnknown, UNKNOWN } from "../api/outcome";
import { PhotonError } from "../api/sdk";

/** The state of a form's action, which runs once at a time and ends as done, refused or unknown. */
export class Attempt {
  busy = $state(false);
  /** The error of the last run, for `Failure`. */
  error = $state.raw<unknown>(null);
  /** Whether a run since the last success may have been carried out, although it ended with an error. */
  isInDoubt = $state(false);

  /** Does the work unless it is running already. Returns whether it is done. */
  async run(work: () => Promise<unknown>): Promise<boolean> {
    if (this.busy) return false;
    this.busy = true;
    this.error = null;
    try {
      await work();
      this.isInDoubt = false;
      return true;
    } catch (error) {
      this.error = this.isInDoubt && !isUnknown(error) ? refusedRepetition(error) : error;
      this.isInDoubt ||= isUnknown(error);
      return false;
    } finally {
      this.busy = false;
    }
  }
}

/** A repetition is often refused because the first attempt has worked: the name is taken, or the table is gone. */
function refusedRepetition(error: unknown): PhotonError {
  return new PhotonError({ kind: UNKNOWN, message: `${messageOf(error)} The attempt that got no answer may have been carried out.` });
}
