import type { TxnOp } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { Command } from "../command/command.js";
import { HistoryAges } from "./history-ages.js";

/** Wall clocks within this distance agree. Gaps are shortened by it, so that skew expires nothing early. */
export const CLOCK_TOLERANCE_MS = 1_000;

/**
 * - `current`: this term's leader has logged the wall-clock time agreed by the voters.
 * - `lapsed`: real time may have passed that log time does not include.
 * - `forfeited`: a key was given a TTL while lapsed. The gap predates that key, so it is not counted.
 */
const STATES = ["current", "lapsed", "forfeited"] as const;

export type CalendarView = Readonly<Pick<Calendar, "originMs" | "skippedMs" | "isHeld" | "isCurrent">>;

/**
 * Relates log time to wall-clock time (F11). Log time stands still while there is no leader. This class sums those gaps
 * as measured by the wall clock. Log time plus that sum is the *elapsed time*, which drives key expiry and history
 * retention and never decreases.
 */
export class Calendar {
  /** Wall-clock time minus log time, as last logged by a leader, or 0 if never logged. */
  originMs = 0;
  /** The sum of the gaps. */
  skippedMs = 0;
  /** Set by a restore to suspend all expiry and trimming until the operator resumes them. */
  isHeld = false;
  readonly history = new HistoryAges();
  #state: (typeof STATES)[number] = "current";
  /** How far the wall clock was set back. A later jump forward by this amount is not counted as a gap. */
  #setBackMs = 0;

  get isCurrent(): boolean {
    return this.#state === "current";
  }

  /** Samples the age of `revision` before log time advances. While lapsed, ages are unknown. */
  advancing(fromMs: number, toMs: number, revision: number): void {
    if (this.isCurrent) this.history.advancing(fromMs + this.skippedMs, toMs + this.skippedMs, revision);
  }

  /** Called when a new term begins or the voters' clocks stop agreeing. */
  lapse(logTimeMs: number, revision: number): void {
    if (!this.isCurrent) return;
    this.history.note(logTimeMs + this.skippedMs, revision);
    this.#state = "lapsed";
  }

  noteCommand(command: Command): void {
    if (this.#state === "lapsed" && givesTimeToLive(command)) this.#state = "forfeited";
  }

  /** Adopts the wall-clock time agreed by the voters, given as its offset from log time. */
  agree(originMs: number): void {
    let gapMs = this.originMs === 0 ? 0 : originMs - this.originMs;
    if (gapMs < -CLOCK_TOLERANCE_MS) this.#setBackMs -= gapMs;
    // A corrected clock seldom returns to exactly where it was, so half the distance counts as a return.
    else if (gapMs >= this.#setBackMs / 2) {
      const returnedMs = Math.min(gapMs, this.#setBackMs);
      gapMs -= returnedMs;
      this.#setBackMs -= returnedMs;
    }
    if (this.#state !== "forfeited") this.skippedMs += Math.max(0, gapMs - CLOCK_TOLERANCE_MS);
    this.originMs = originMs;
    this.#state = "current";
  }

  /** Called when log format 7 takes effect. Earlier age samples differ between replicas and are discarded. */
  becomeReplicated(): void {
    this.history.clear();
    this.#state = "lapsed";
  }

  write(writer: ByteWriter): void {
    writer.byte(STATES.indexOf(this.#state));
    writer.byte(this.isHeld ? 1 : 0);
    for (const ms of [this.originMs, this.skippedMs, this.#setBackMs]) writer.varint(ms);
    this.history.write(writer);
  }

  read(reader: ByteReader): void {
    const number = reader.byte();
    this.#state =
      STATES[number] ?? reader.fail(`state ${number} is not in the range 0 to ${STATES.length - 1}`);
    this.isHeld = reader.byte() !== 0;
    this.originMs = reader.varint();
    this.skippedMs = reader.varint();
    this.#setBackMs = reader.varint();
    this.history.read(reader);
  }
}

function givesTimeToLive(op: Command | TxnOp): boolean {
  if (op.kind === "txn") return op.then.some(givesTimeToLive) || op.else.some(givesTimeToLive);
  return op.kind === "put" ? (op.extra?.ttlMs ?? 0) !== 0 : op.kind === "increment" && op.ttlMs !== 0;
}
