import { STREAMS_FORMAT, formatOf } from "@raftkv/fsm";
import { performance } from "@raftkv/protocol/timers";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { overloaded, unavailable } from "../../base/refusals.js";
import { readableData } from "../../group/serving.js";
import type { ServingGroup } from "../../group/serving.js";

/** How long a write waits for all members to report their log formats. Even busy members report within this time. */
const WAIT_MS_MAX = 4_000;
/** The limit on the queued writes' total size. They do not count against the node's write budget yet (C2). */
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
 * Keeps a command out of the log if some member might not understand it (F10). Such a command needs a newer log format
 * than the one in effect. A new cluster raises its format shortly after it starts, so the command is queued for a while
 * before it is refused.
 */
export class FormatGate {
  readonly #serving: () => ServingGroup | null;
  readonly #admit: (proposal: LogProposal) => void;
  #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /** Once open, the gate stays open, because the log format never decreases. */
  #isOpen = false;

  constructor(serving: () => ServingGroup | null, admit: (proposal: LogProposal) => void) {
    this.#serving = serving;
    this.#admit = admit;
  }

  pass(proposal: LogProposal): void {
    if (this.#isOpen || (formatOf(proposal.command) < STREAMS_FORMAT && (proposal.envelope.user ?? 0) === 0))
      this.#admit(proposal);
    else if (this.#waitingBytes > WAITING_BYTES_MAX)
      proposal.refused(overloaded("too many writes wait for the log's format"));
    else {
      const nowMs = performance.now();
      // The write waits for at most 80% of its remaining time, so that a refusal reaches the client in time.
      const untilMs = nowMs + Math.min(WAIT_MS_MAX, 0.8 * (proposal.expiresAtMs - nowMs));
      this.#waiting.push({ proposal, untilMs });
      this.#waitingBytes += proposal.bytes;
      this.tick(nowMs);
    }
  }

  get isWaiting(): boolean {
    return this.#waiting.length > 0;
  }

  tick(nowMs: number): void {
    if (this.#isOpen) return;
    const serving = this.#serving();
    const data = readableData(serving);
    this.#isOpen = data !== null && data.machine.settings.logFormat >= STREAMS_FORMAT;
    // A non-leader lets the writes pass, and a later step redirects them to the leader.
    if (this.#isOpen || serving?.group.leads === false)
      for (const { proposal } of this.#take(() => true)) this.#admit(proposal);
    else if (data === null) this.#refuse(() => true, unavailable("this node has no data to write to"));
    else if (this.#waiting.length > 0) this.#refuseHopeless(data.group.formatOfAll, nowMs);
  }

  /**
   * Refuses the writes that should wait no longer. `formatOfAll` is the newest format that all members support.
   * - If it is still unknown (null), a write waits until `untilMs`.
   * - If it is too old, all writes are refused at once.
   * - Otherwise the log's format is about to be raised, and a write waits until its deadline.
   */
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
