import type { Command, StateMachine } from "@raftkv/fsm";
import { KeyExpiry } from "./key-expiry.js";
import type { DueKeys } from "./key-expiry.js";
import { StreamUpkeep } from "./stream-upkeep.js";
import type { DueStreams } from "./stream-upkeep.js";

export interface UpkeepMachine extends Pick<StateMachine, "logTimeMs"> {
  readonly calendar: Pick<StateMachine["calendar"], "isHeld" | "skippedMs">;
  readonly expiring: DueKeys;
  readonly streams: DueStreams;
}

/** Alternates between key expiry and stream upkeep on the leader, so that neither can starve the other. */
export class Upkeep {
  readonly machine: UpkeepMachine;
  readonly expiry: KeyExpiry;
  readonly streams: StreamUpkeep;
  #streamsFirst = false;

  /** @param agreedMs returns the cluster's time, or null while no majority agrees on it. */
  constructor(machine: UpkeepMachine, agreedMs: () => number | null) {
    this.machine = machine;
    this.expiry = new KeyExpiry(machine.expiring);
    // Without an agreed time, 0 is passed. No record is then too old, but the size and count limits still apply.
    this.streams = new StreamUpkeep(machine.streams, () => agreedMs() ?? 0);
  }

  get isScanning(): boolean {
    return this.expiry.scan.isRunning || this.streams.scan.isRunning;
  }

  /** Returns the next command, or null. No earlier command may be in flight. `nowMs` is log time. */
  next(nowMs: number): Command | null {
    const { calendar, logTimeMs } = this.machine;
    // A restore suspends expiry and trimming until an operator resumes them.
    if (calendar.isHeld) return null;
    // TTLs also count the time during which log time stood still, such as downtime (F11).
    const { skippedMs } = calendar;
    const early = this.#streamsFirst ? this.streams.next(nowMs) : null;
    const command =
      early ?? this.expiry.next(nowMs + skippedMs, logTimeMs + skippedMs) ?? this.streams.next(nowMs);
    if (command !== null) this.#streamsFirst = command.kind !== "streamUpkeep";
    return command;
  }
}
