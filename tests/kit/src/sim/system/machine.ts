import { Disk } from "./disk.js";
import { Process } from "./process.js";
import type { World } from "./world.js";

/** The wall clocks start at 2030-01-01. */
const EPOCH_MS = 1_893_456_000_000;

/** A simulated computer with an address, two clocks, a disk and at most one process. */
export class Machine {
  readonly world: World;
  readonly name: string;
  readonly address: string;
  disk: Disk;
  process: Process | null = null;
  /** False between a power loss and the next process. The machine then answers no packet. */
  isOn = true;
  /** The speed of both clocks, where 1 is exact. Set it before the first process starts. */
  clockRate = 1;
  /** The error of the wall clock. Changing it makes that clock jump. */
  wallErrorMs = 0;
  /** The probability that a callback takes up to `longCallbackMs` instead of microseconds. */
  longCallbackChance = 0;
  longCallbackMs = 0;
  /** The probability that milliseconds pass at a reading of the clock, so that a sliced task has to yield. */
  preemptionChance = 0;
  /** The longest time that a patch adds to a step of applying entries. */
  applyLagMs = 0;
  /** A process that goes idle gets no processor for this long, as on a crowded machine. */
  crowdedMs = 0;
  bootedAtMs = 0;

  constructor(world: World, name: string, address: string) {
    this.world = world;
    this.name = name;
    this.address = address;
    this.disk = new Disk(world);
  }

  wallMs(worldMs: number): number {
    return Math.floor(EPOCH_MS + this.wallErrorMs + worldMs * this.clockRate);
  }

  /** Starts a process. `onCrash` is called if one of its callbacks throws, or if it leaves a rejection unhandled. */
  spawn(onCrash: (error: unknown) => void): Process {
    if (this.process !== null) throw new Error(`${this.name} already runs a process`);
    if (!this.isOn) {
      this.isOn = true;
      this.bootedAtMs = this.world.nowMs;
      this.world.network.retransmit();
    }
    this.process = new Process(this, onCrash);
    return this.process;
  }

  /** Ends the process without telling its peers, and loses a random part of what was not synced. */
  losePower(): void {
    this.isOn = false;
    this.process?.kill();
    this.disk.losePower();
  }
}
