// Supports protocols written for 0.2.0, which check the leader lease themselves and reply from within `run`.
import type { ReadNeed } from "../../auth/authorize.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { ServingData } from "../../group/serving.js";
import type { ReadContext } from "./read-path.js";

type Data = Pick<ServingData, "store" | "machine">;

/** @deprecated A `Read` does not check the lease. */
export interface ReadLeave {
  holds(): boolean;
}

/** @deprecated Use `Read`. */
export interface LentRead {
  readonly needs?: ReadNeed;
  readonly linearizable: boolean;
  readonly deadlineMs: number;
  readonly isLarge: boolean;
  /** Reads, then replies if `leave.holds()` is true. Returns the reply's approximate size, or null to be run again. */
  run(data: Data, leave: ReadLeave): number | null | Promise<number | null>;
  refused(refusal: RequestRefusal): void;
}

/** Adapts a `LentRead` to `Read`. A read that has already replied is not rerun if the lease then expires. */
export function adaptLentRead(read: LentRead, readAgain: () => void) {
  let answeredBytes: number | null = null;
  const note = (bytes: number | null): number | null => (answeredBytes = bytes);
  return {
    get needs() {
      return read.needs;
    },
    linearizable: read.linearizable,
    deadlineMs: read.deadlineMs,
    isLarge: read.isLarge,
    run(data: Data, context?: ReadContext): number | null | Promise<number | null> {
      if (answeredBytes !== null) return answeredBytes;
      const outcome = read.run(data, { holds: () => context?.permit.isValid() === true });
      return outcome === null || typeof outcome === "number"
        ? note(outcome)
        : Promise.resolve(outcome).then(note);
    },
    send(bytes: number | null): number {
      if (bytes === null) readAgain();
      return bytes ?? 0;
    },
    refused(refusal: RequestRefusal): void {
      if (answeredBytes === null) read.refused(refusal);
    },
  };
}
