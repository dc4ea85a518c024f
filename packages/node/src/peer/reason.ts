import { WORDING } from "@raftkv/protocol";

/** This is a peer's reason to refuse this node. A newer peer may send a code that this version does not know. */
export interface Reason {
  readonly code: string;
  readonly message: string;
  /** The peer knows this incarnation as a clone, counts another incarnation as this member (R41), or waits for its backup (B10). */
  readonly cause: "clone" | "otherRun" | "backupHold" | null;
  /** The peer's cluster, if it refuses this node for belonging to another. */
  readonly otherClusterId: string | null;
}

/** Decodes the facts that a refusal carries only in its words. No other code reads those words. */
export function decodeReason({ code, message }: Pick<Reason, "code" | "message">): Reason {
  let cause: Reason["cause"] = null;
  if (message.includes(WORDING.runsFromCopy)) cause = "clone";
  else if (message.includes(WORDING.otherRun)) cause = "otherRun";
  else if (message.endsWith(WORDING.backupHold)) cause = "backupHold";
  return { code, message, cause, otherClusterId: WORDING.otherCluster.exec(message)?.[1] ?? null };
}
