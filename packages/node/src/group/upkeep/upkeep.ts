import type { Command, StateMachine } from "@raftkv/fsm";
import { KeyExpiry } from "./key-expiry.js";
import { StreamUpkeep } from "./stream-upkeep.js";

/** The leader's work on keys that expire and on streams. They take turns, so that a backlog of one does not hold the other up. */
export class Upkeep {
  readonly machine: StateMachine;
  readonly #expiry: KeyExpiry;
  readonly #streams: StreamUpkeep;
  #streamsFirst = false;

  constructor(machine: StateMachine, wallMs: () => number = Date.now) {
    this.machine = machine;
    this.#expiry = new KeyExpiry(machine.expiring);
    this.#streams = new StreamUpkeep(machine.streams, wallMs);
  }

  /** To be asked while none of its commands is under way. `nowMs` is the leader's log time. */
  next(nowMs: number): Command | null {
    const early = this.#streamsFirst ? this.#streams.next(nowMs) : null;
    const command = early ?? this.#expiry.next(nowMs, this.machine.logTimeMs) ?? this.#streams.next(nowMs);
    if (command !== null) this.#streamsFirst = command.kind !== "streamUpkeep";
    return command;
  }
}
