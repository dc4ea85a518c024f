import { STREAMS_FORMAT, formatOf } from "@raftkv/fsm";
import { performance } from "@raftkv/protocol/timers";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { overloaded, unavailable } from "../../base/refusals.js";
import { readableData } from "../../group/serving.js";
import type { ServingGroup } from "../../group/serving.js";

/** The members of a new cluster tell their formats within this time, even on a busy machine. */
const WAIT_MS_MAX = 4_000;
/** Writes that wait hold no permit yet, so they have a bound of their own (C2). */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;

const NOT_UPGRADED: RequestRefusal = {
  code: "NOT_UPGRADED",
  message: `it needs log format ${STREAMS_FORMAT}, which comes into force once every member is upgraded and connected to the leader`,
};

interface Waiting {
  readonly proposal: LogProposal;
  readonly untilMs: number;
}

/**
 * Keeps commands out of the log that a member might not understand (F10). A new cluster raises its format in its first moments, so such a
 * command waits for a while before it is refused.
 */
export class FormatGate {
  readonly #serving: () => ServingGroup | null;
  readonly #admit: (proposal: LogProposal) => void;
  /** In the order of arrival. */
  #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /** The format never falls. */
  #isOpen = false;

  constructor(serving: () => ServingGroup | null, admit: (proposal: LogProposal) => void) {
    this.#serving = serving;
    this.#admit = admit;
  }

  /** Admits the proposal now or later, or refuses it. */
  pass(proposal: LogProposal): void {
    if (this.#isOpen || (formatOf(proposal.command) < STREAMS_FORMAT && (proposal.envelope.user ?? 0) === 0))
      this.#admit(proposal);
    else if (this.#waitingBytes > WAITING_BYTES_MAX)
      proposal.refused(overloaded("too many writes wait for the log's format"));
    else {
      const nowMs = performance.now();
      // The refusal must reach the client before its deadline.
      const untilMs = nowMs + Math.min(WAIT_MS_MAX, 0.8 * (proposal.expiresAtMs - nowMs));
      this.#waiting.push({ proposal, untilMs });
      this.#waitingBytes += proposal.bytes;
      this.tick(nowMs);
    }
  }

  tick(nowMs: number): void {
    if (this.#isOpen) return;
    const serving = this.#serving();
    const data = readableData(serving);
    this.#isOpen = data !== null && data.machine.settings.logFormat >= STREAMS_FORMAT;
    // Admission refuses at a node that does not lead, and names the leader.
    if (this.#isOpen || serving?.group.leads === false)
      for (const { proposal } of this.#take(() => true)) this.#admit(proposal);
    else if (data === null) this.#refuse(() => true, unavailable("this node has no data to write to"));
    else if (this.#waiting.length > 0) this.#refuseHopeless(data.group.formatOfAll, nowMs);
  }

  /** A raise that every member can follow is waited for until the deadline, and an older member is not waited for at all. */
  #refuseHopeless(formatOfAll: number | null, nowMs: number): void {
    if (formatOfAll === null) this.#refuse(({ untilMs }) => untilMs <= nowMs, NOT_UPGRADED);
    else if (formatOfAll < STREAMS_FORMAT) this.#refuse(() => true, NOT_UPGRADED);
    else
      this.#refuse(
        ({ proposal }) => proposal.expiresAtMs <= nowMs,
        unavailable("the log's format is being raised"),
      );
  }

  #refuse(which: (waiting: Waiting) => boolean, refusal: RequestRefusal): void {
    for (const { proposal } of this.#take(which)) proposal.refused(refusal);
  }

  #take(which: (waiting: Waiting) => boolean): Waiting[] {
    const taken = this.#waiting.filter(which);
    if (taken.length > 0) this.#waiting = this.#waiting.filter((waiting) => !which(waiting));
    for (const { proposal } of taken) this.#waitingBytes -= proposal.bytes;
    return taken;
  }
}
