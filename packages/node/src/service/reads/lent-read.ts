// Supports the read interface of raftkv 0.2.0, where a read checks the leader lease itself and replies within `run`.
import { InvariantViolation } from "raft-ts";
import type { ReadNeed } from "../../auth/authorize.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { TIMELESS_PERMIT } from "../../group/reads/pending-reads.js";
import type { ReadPermit } from "../../group/reads/pending-reads.js";
import type { ServingData } from "../../group/serving.js";
import type { ReadContext } from "./read-path.js";

type Data = Pick<ServingData, "store" | "machine">;

/** Lets a `LentRead` check the leader lease. @deprecated Use `Read`, for which the node checks the lease. */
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

const EXPIRED_PERMIT: ReadPermit = { isValid: () => false };

/**
 * Adapts a `LentRead` to `Read`.
 *
 * After `run`, the node checks `context.permit` and repeats the read if the permit has expired. A `LentRead` makes that
 * check itself, inside `run`, so the adapter replaces the permit to match the read's decision. If the read has replied,
 * the new permit never expires. If the read returned null, the new permit is expired, which forces a repeat.
 */
export function adaptLentRead(read: LentRead) {
  return {
    get needs() {
      return read.needs;
    },
    linearizable: read.linearizable,
    deadlineMs: read.deadlineMs,
    isLarge: read.isLarge,
    run(data: Data, context?: ReadContext): number | Promise<number> {
      if (context === undefined) throw new InvariantViolation("a read ran outside the read path");
      const settle = (bytes: number | null): number => {
        context.permit = bytes === null ? EXPIRED_PERMIT : TIMELESS_PERMIT;
        return bytes ?? 0;
      };
      const outcome = read.run(data, { holds: () => context.permit.isValid() });
      return outcome === null || typeof outcome === "number"
        ? settle(outcome)
        : Promise.resolve(outcome).then(settle);
    },
    send: (bytes: number): number => bytes,
    refused: (refusal: RequestRefusal): void => read.refused(refusal),
  };
}
