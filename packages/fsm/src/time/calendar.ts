import { simulator } from "@raftkv/base";
import type { TxnOp } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { Command } from "../command/command.js";
import { HistoryAges } from "./history-ages.js";

/** The tolerated skew between wall clocks. Measured downtime is reduced by this much, so nothing expires early. */
export const CLOCK_TOLERANCE_MS = 1_000;

/**
 * Whether the calendar has accounted for all gaps. A gap is real time that passed while log time stood still.
 * - `current`: this term's leader has logged the wall-clock time agreed by the voters, so every gap is counted.
 * - `lapsed`: there may be a gap that has not been measured yet.
 * - `forfeited`: a key was given a TTL while lapsed. The gap is ignored, since counting it would expire that key early.
 */
const STATES = ["current", "lapsed", "forfeited"] as const;

export type CalendarView = Readonly<Pick<Calendar, "originMs" | "skippedMs" | "isHeld" | "isCurrent">>;

/**
 * Relates log time to wall-clock time (F11). Log time stands still while there is no leader, and this class measures
 * each such gap by the wall clock. Log time plus all gaps is the *elapsed time*. Elapsed time never decreases, and it
 * drives key expiry and history retention.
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
  /** How far the wall clock has been set back. When the clock later catches up, that jump is not counted as a gap. */
  #setBackMs = 0;

  get isCurrent(): boolean {
    return this.#state === "current";
  }

  /** Adds a sample to `history`. Elapsed time is uncertain while a gap is unmeasured, so no sample is taken then. */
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
    // If the clock was set back earlier, a forward jump may only be a correction. Corrections are seldom exact, so any
    // jump of at least half of the setback counts as one. Only the part of the jump beyond the setback is then a gap.
    else if (gapMs >= this.#setBackMs / 2) {
      const returnedMs = Math.min(gapMs, this.#setBackMs);
      gapMs -= returnedMs;
      this.#setBackMs -= returnedMs;
    }
    if (this.#state !== "forfeited") this.skippedMs += Math.max(0, gapMs - CLOCK_TOLERANCE_MS);
    simulator?.mark("a gap in log time is counted", this.#state === "lapsed" && gapMs > CLOCK_TOLERANCE_MS);
    simulator?.mark("a gap in log time is ignored", this.#state === "forfeited");
    this.originMs = originMs;
    this.#state = "current";
  }

  /** Called when log format 7 starts to replicate the calendar. Clears `history`, which differed between replicas. */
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
