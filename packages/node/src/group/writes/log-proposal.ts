import { NO_SESSION, decode, encodeInto, encodedSize } from "@raftkv/fsm";
import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import type { LogIndex, Proposal, Term } from "raft-ts";
import type { RequestRefusal } from "../../base/refusals.js";

/** A command on its way into the log. It ends by exactly one call of `applied` or `refused`. */
export interface LogProposal extends Proposal {
  bytes: number;
  command: Command;
  readonly envelope: Envelope;
  /** Monotonic milliseconds after which nobody waits for the answer any more. */
  readonly expiresAtMs: number;
  /** A member passed it on for a client, which may send its next write to any other member. */
  readonly isPassedOn?: boolean;
  /** Of the entry, once it is appended; 0 before. */
  term: Term;
  index: LogIndex;
  applied(result: CommandResult): void;
  refused(refusal: RequestRefusal): void;
}

/**
 * Replaces a write's command with a copy. Its keys and values are views of the frame that they arrived in, so a write that
 * has to wait would otherwise keep the whole frame in memory.
 */
export function detachFromFrame(write: { command: Command }): void {
  const copy = new Uint8Array(encodedSize(write.command, NO_SESSION));
  encodeInto(write.command, NO_SESSION, 0, copy, 0);
  write.command = decode(copy).command;
}
