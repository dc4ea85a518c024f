import { LOG_FORMAT, LOG_FORMAT_BASE, STREAMS_FORMAT, formatOf } from "@raftkv/fsm";
import { performance } from "@raftkv/base/timers";
import { detachFromFrame } from "../../group/writes/log-proposal.js";
import type { LogProposal } from "../../group/writes/log-proposal.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { overloaded, unavailable } from "../../base/refusals.js";
import { readableData } from "../../group/serving.js";
import type { ServingData, ServingGroup } from "../../group/serving.js";

/** How long a write waits for all members to report their log formats. Even busy members report within this time. */
const WAIT_MS_MAX = 4_000;
/** The limit on the queued writes' total size. They do not count against the node's write budget yet (C2). */
const WAITING_BYTES_MAX = 32 * 1024 * 1024;

interface QueuedWrite {
  readonly proposal: LogProposal;
  readonly format: number;
  readonly untilMs: number;
}

/**
 * Keeps a command out of the log if some member might not understand it (F10). Such a command needs a newer log format
 * than the one in effect. A new cluster raises its format shortly after it starts, so the command is queued for a while
 * before it is refused.
 *
 * A log format is a version number. `LOG_FORMAT_BASE` is the oldest, and `LOG_FORMAT` is the newest that this release
 * knows, so the gate has nothing left to do once that is in force.
 */
export class FormatGate {
  readonly #serving: () => ServingGroup | null;
  readonly #admit: (proposal: LogProposal) => void;
  readonly #queue: QueuedWrite[] = [];
  #waitingBytes = 0;
  /** The log format that is known to be in force. It never decreases. */
  #formatInForce = LOG_FORMAT_BASE;

  constructor(serving: () => ServingGroup | null, admit: (proposal: LogProposal) => void) {
    this.#serving = serving;
    this.#admit = admit;
  }

  pass(proposal: LogProposal): void {
    if (this.#passesAtOnce(proposal)) this.#admit(proposal);
    else if (this.#waitingBytes > WAITING_BYTES_MAX)
      proposal.refused(overloaded("too many writes wait for the log's format"));
    else this.#enqueue(proposal);
  }

  #passesAtOnce(proposal: LogProposal): boolean {
    if (this.#formatInForce >= LOG_FORMAT) return true;
    const format = formatNeededBy(proposal);
    // Only commands of STREAMS_FORMAT or later are ever queued here.
    return format < STREAMS_FORMAT || format <= this.#formatInForce;
  }

  #enqueue(proposal: LogProposal): void {
    const nowMs = performance.now();
    // The write waits for at most 80% of its remaining time, so that a refusal reaches the client in time.
    const untilMs = nowMs + Math.min(WAIT_MS_MAX, 0.8 * (proposal.expiresAtMs - nowMs));
    detachFromFrame(proposal);
    this.#queue.push({ proposal, format: formatNeededBy(proposal), untilMs });
    this.#waitingBytes += proposal.bytes;
    this.tick(nowMs);
  }

  get isWaiting(): boolean {
    return this.#queue.length > 0;
  }

  tick(nowMs: number): void {
    if (this.#formatInForce >= LOG_FORMAT) return;
    const serving = this.#serving();
    const data = readableData(serving);
    this.#formatInForce = Math.max(this.#formatInForce, data?.machine.settings.logFormat ?? LOG_FORMAT_BASE);
    for (const write of this.#queue.splice(0)) {
      const { format, proposal } = write;
      // A non-leader lets the writes pass, and a later step redirects them to the leader.
      const mayPass = format <= this.#formatInForce || serving?.group.leads === false;
      const refusal = mayPass ? null : refusalOf(write, data, nowMs);
      if (!mayPass && refusal === null) {
        this.#queue.push(write);
        continue;
      }
      this.#waitingBytes -= proposal.bytes;
      if (refusal === null) this.#admit(proposal);
      else proposal.refused(refusal);
    }
  }
}

/** A write that names its user needs at least STREAMS_FORMAT, whatever its command is. User 0 is nobody. */
function formatNeededBy({ command, envelope }: LogProposal): number {
  return Math.max(formatOf(command), (envelope.user ?? 0) === 0 ? LOG_FORMAT_BASE : STREAMS_FORMAT);
}

/**
 * Returns null if the write should go on waiting. `formatOfAll` is the newest format that all members support.
 * - A leader that is still applying earlier entries does not consult it, because one of them may raise the format.
 * - If it is still unknown (null), the write waits until `untilMs`.
 * - If it is too old, the write is refused at once.
 * - Otherwise the log's format is about to be raised, and the write waits until its deadline.
 */
function refusalOf(
  { format, proposal, untilMs }: QueuedWrite,
  data: ServingData | null,
  nowMs: number,
): RequestRefusal | null {
  if (data === null) return unavailable("this node has no data to write to");
  const { formatOfAll, isCaughtUpLeader } = data.group;
  const isHopeless = formatOfAll === null ? untilMs <= nowMs : formatOfAll < format;
  if (isCaughtUpLeader && isHopeless) {
    const message = `it needs log format ${format}, which comes into force once every member is upgraded and connected to the leader`;
    return { code: "NOT_UPGRADED", message };
  }
  return proposal.expiresAtMs <= nowMs ? unavailable("the log's format is being raised") : null;
}
