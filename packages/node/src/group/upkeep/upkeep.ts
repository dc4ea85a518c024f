import type { Command, StateMachine } from "@raftkv/fsm";
import { KeyExpiry } from "./key-expiry.js";
import { StreamUpkeep } from "./stream-upkeep.js";

/** The leader's work on keys that expire and on streams. They take turns, so that a backlog of one does not hold the other up. */
export class Upkeep {
  readonly machine: StateMachine;
  readonly #expiry: KeyExpiry;
  readonly #streams: StreamUpkeep;
  #streamsFirst = false;

  /** @param agreedMs the cluster's time; null while no majority agrees on one. */
  constructor(machine: StateMachine, agreedMs: () => number | null) {
    this.machine = machine;
    this.#expiry = new KeyExpiry(machine.expiring);
    // At the time 0 no record is old, while the limits on size and count still hold.
    this.#streams = new StreamUpkeep(machine.streams, () => agreedMs() ?? 0);
  }

  /** To be asked while none of its commands is under way. `nowMs` is the leader's log time. */
  next(nowMs: number): Command | null {
    const { calendar, logTimeMs } = this.machine;
    if (calendar.isHeld) return null;
    const { skippedMs } = calendar;
    const early = this.#streamsFirst ? this.#streams.next(nowMs) : null;
    const command =
      early ?? this.#expiry.next(nowMs + skippedMs, logTimeMs + skippedMs) ?? this.#streams.next(nowMs);
    if (command !== null) this.#streamsFirst = command.kind !== "streamUpkeep";
    return command;
  }
}
