import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import { logIndex, term } from "raft-ts";
import type { LogIndex, Term } from "raft-ts";
import { performance } from "@raftkv/base/timers";
import type { Permitted } from "../../scheduling/byte-budget.js";
import type { DurationHistogram } from "../../base/duration-histogram.js";
import type { LogProposal } from "./log-proposal.js";
import type { RequestRefusal } from "../../base/refusals.js";

/** Receives the outcome of a write, and passes it on to the client. */
export interface WriteOrigin {
  applied(requestId: number, result: CommandResult): void;
  refused(requestId: number, refusal: RequestRefusal): void;
}

/** The part of `WriteAdmission` that a write calls back. `give` returns the write's bytes to the budget. */
interface Admitting {
  readonly budget: { give(proposal: ClientProposal): void };
  propose(proposal: ClientProposal): void;
}

export interface ClientProposalOptions {
  /** The size of the log entry, including its header. */
  readonly bytes: number;
  readonly command: Command;
  /** The write's session and sequence number, or `NO_SESSION`. */
  readonly envelope: Envelope;
  readonly requestId: number;
  readonly origin: WriteOrigin;
  /** The client's deadline, in monotonic milliseconds. */
  readonly expiresAtMs: number;
  readonly admission: Admitting;
  /** The arrival time in monotonic milliseconds. The write's latency is recorded in `took`. */
  readonly beganMs: number;
  readonly took: DurationHistogram;
}

/** A client's write from admission to reply. Its bytes are returned to the write budget before the reply (C2, C3). */
export class ClientProposal implements LogProposal, Permitted {
  /** `bytes` and `command` change if `CalendarGate` adds a timestamp to the command. */
  bytes: number;
  command: Command;
  readonly envelope: Envelope;
  readonly requestId: number;
  readonly origin: WriteOrigin;
  readonly expiresAtMs: number;
  /** The write budget sets this while the write's bytes count against it. */
  permitted = false;
  /** The entry's term and index. Both are 0 until it is appended. */
  term: Term = term(0);
  index: LogIndex = logIndex(0);
  readonly #admission: Admitting;
  readonly #beganMs: number;
  readonly #took: DurationHistogram;

  constructor(options: ClientProposalOptions) {
    this.bytes = options.bytes;
    this.command = options.command;
    this.envelope = options.envelope;
    this.requestId = options.requestId;
    this.origin = options.origin;
    this.expiresAtMs = options.expiresAtMs;
    this.#admission = options.admission;
    this.#beganMs = options.beganMs;
    this.#took = options.took;
  }

  /** Called when the write budget has capacity for this write. */
  proceed(): void {
    this.#admission.propose(this);
  }

  applied(result: CommandResult): void {
    this.#admission.budget.give(this);
    this.#took.observe(performance.now() - this.#beganMs);
    this.origin.applied(this.requestId, result);
  }

  refused(refusal: RequestRefusal): void {
    this.#admission.budget.give(this);
    this.origin.refused(this.requestId, refusal);
  }
}
