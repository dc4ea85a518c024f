import type { TxnOp } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import type { Command } from "../command/command.js";
import { HistoryAges } from "./history-ages.js";

/** Wall clocks that differ by no more than this agree. Each gap is counted this much shorter, so that their difference ends nothing early. */
export const CLOCK_TOLERANCE_MS = 1_000;

/**
 * - `current`: the leader of this term has told the time on which the voters agree.
 * - `lapsed`: time may have passed that log time has not seen.
 * - `forfeited`: a key got its time to live while the calendar was lapsed. The gap lies before that key, and must not shorten its life.
 */
const STATES = ["current", "lapsed", "forfeited"] as const;

export type CalendarView = Readonly<Pick<Calendar, "originMs" | "skippedMs" | "isHeld" | "isCurrent">>;

/**
 * Relates log time to the calendar (F11). Log time stands still while no leader runs. The gaps that the calendar shows are summed up here, and
 * log time plus that sum is the *elapsed time*, by which keys expire and history ages. It never goes back.
 */
export class Calendar {
  /** The calendar's time minus log time, as the last leader told it; 0 if none has. */
  originMs = 0;
  /** The sum of the gaps. */
  skippedMs = 0;
  /** A restore has suspended all expiry and trimming until the operator resumes them. */
  isHeld = false;
  readonly history = new HistoryAges();
  #state: (typeof STATES)[number] = "current";
  /** The calendar was set back by this much, so a return to where it was is no gap. */
  #setBackMs = 0;

  get isCurrent(): boolean {
    return this.#state === "current";
  }

  /** Notes the age of `revision` before log time moves on from `fromMs`. A revision of a lapsed calendar has no known age yet. */
  advancing(fromMs: number, toMs: number, revision: number): void {
    if (this.isCurrent) this.history.advancing(fromMs + this.skippedMs, toMs + this.skippedMs, revision);
  }

  /** A new term begins, or the voters have ceased to agree. */
  lapse(logTimeMs: number, revision: number): void {
    if (!this.isCurrent) return;
    this.history.note(logTimeMs + this.skippedMs, revision);
    this.#state = "lapsed";
  }

  carryingOut(command: Command): void {
    if (this.#state === "lapsed" && givesTimeToLive(command)) this.#state = "forfeited";
  }

  /** Takes the time on which the voters agree, as its difference to log time. */
  agree(originMs: number): void {
    let gapMs = this.originMs === 0 ? 0 : originMs - this.originMs;
    if (gapMs < -CLOCK_TOLERANCE_MS) this.#setBackMs -= gapMs;
    // Clocks seldom return to exactly where they were.
    else if (gapMs >= this.#setBackMs / 2) {
      const returnedMs = Math.min(gapMs, this.#setBackMs);
      gapMs -= returnedMs;
      this.#setBackMs -= returnedMs;
    }
    if (this.#state !== "forfeited") this.skippedMs += Math.max(0, gapMs - CLOCK_TOLERANCE_MS);
    this.originMs = originMs;
    this.#state = "current";
  }

  /** Until log format 7 each replica has only the ages that it saw since its start. They go when the calendar becomes replicated state. */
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
    this.#state = STATES[number] ?? reader.fail(`state ${number} is none of 0 to ${STATES.length - 1}`);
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
