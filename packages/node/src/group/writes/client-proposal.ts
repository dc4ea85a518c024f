import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import { logIndex, term } from "raft-ts";
import type { LogIndex, Term } from "raft-ts";
import { performance } from "@raftkv/protocol/timers";
import type { Permitted } from "../../pace/byte-budget.js";
import type { DurationHistogram } from "../../base/duration-histogram.js";
import type { LogProposal } from "./log-proposal.js";
import type { RequestRefusal } from "../../base/refusals.js";

/** Where the answer of a write goes. */
export interface WriteOrigin {
  applied(requestId: number, result: CommandResult): void;
  refused(requestId: number, refusal: RequestRefusal): void;
}

export interface ClientProposalOptions {
  /** As an entry: header and command. */
  readonly bytes: number;
  readonly command: Command;
  /** The session that the write belongs to, and its number there; `NO_SESSION` for none. */
  readonly envelope: Envelope;
  readonly requestId: number;
  readonly origin: WriteOrigin;
  /** Monotonic milliseconds after which nobody waits for the answer any more. */
  readonly expiresAtMs: number;
  readonly budget: { give(proposal: ClientProposal): void };
  /** When it came, on the monotonic clock, and what is told how long it took. */
  readonly beganMs: number;
  readonly took: DurationHistogram;
}

/**
 * A client's write, from its admission to its answer. One object for its whole life, of one shape. Its permit is given
 * back before the client is told (C2, C3).
 */
export class ClientProposal implements LogProposal, Permitted {
  bytes: number;
  command: Command;
  readonly envelope: Envelope;
  readonly requestId: number;
  readonly origin: WriteOrigin;
  readonly expiresAtMs: number;
  permitted = false;
  term: Term = term(0);
  index: LogIndex = logIndex(0);
  readonly #budget: { give(proposal: ClientProposal): void };
  readonly #beganMs: number;
  readonly #took: DurationHistogram;

  constructor(options: ClientProposalOptions) {
    this.bytes = options.bytes;
    this.command = options.command;
    this.envelope = options.envelope;
    this.requestId = options.requestId;
    this.origin = options.origin;
    this.expiresAtMs = options.expiresAtMs;
    this.#budget = options.budget;
    this.#beganMs = options.beganMs;
    this.#took = options.took;
  }

  get needsLeader(): true {
    return true;
  }

  applied(result: CommandResult): void {
    this.#budget.give(this);
    this.#took.observe(performance.now() - this.#beganMs);
    this.origin.applied(this.requestId, result);
  }

  refused(refusal: RequestRefusal): void {
    this.#budget.give(this);
    this.origin.refused(this.requestId, refusal);
  }
}
