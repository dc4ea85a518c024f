import { NO_SESSION, decode, encodeInto, encodedSize } from "@raftkv/fsm";
import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import type { LogIndex, Proposal, Term } from "raft-ts";
import type { RequestRefusal } from "../../base/refusals.js";

/** A command to append to the log. It ends with exactly one call to either `applied` or `refused`. */
export interface LogProposal extends Proposal {
  bytes: number;
  command: Command;
  readonly envelope: Envelope;
  /** The client's deadline, in monotonic milliseconds. */
  readonly expiresAtMs: number;
  /** Whether another member forwarded the write. Its client may send the next write to any member. */
  readonly isPassedOn?: boolean;
  /** The entry's term and index. Both are 0 until it is appended. */
  term: Term;
  index: LogIndex;
  applied(result: CommandResult): void;
  refused(refusal: RequestRefusal): void;
}

/** Copies a write's command, whose keys and values would otherwise keep their whole network frame in memory. */
export function detachFromFrame(write: { command: Command }): void {
  const copy = new Uint8Array(encodedSize(write.command, NO_SESSION));
  encodeInto(write.command, NO_SESSION, 0, copy, 0);
  write.command = decode(copy).command;
}
