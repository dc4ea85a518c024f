import { systemError } from "../wal/simulated-disk.js";
import type { CrashPlan, Operation, SimulatedDisk } from "../wal/simulated-disk.js";
import type { Context } from "./context.js";
import type { DiskFault } from "./disk-faults.js";
import type { Random } from "./random.js";

const SYNCS: ReadonlySet<Operation> = new Set(["datasync", "sync", "syncDirectory"]);
const TAKES_SPACE: ReadonlySet<Operation> = new Set(["writev", "open", "link"]);

/** Adds latency and failures to a simulated disk, according to the run's parameters. */
export class DiskBehaviour {
  readonly #context: Context;
  readonly #random: Random;
  readonly #disk: SimulatedDisk;
  /** Schedules a power loss after the given delay. */
  losePower: (delayMicros: number) => void = () => undefined;
  /** The factor by which the disk is currently slowed down. */
  slowness = 1;
  /** Whether a sync has failed since the last power loss, so that readable data may not be on the disk. */
  hasForgotten = false;

  constructor(context: Context, random: Random, disk: SimulatedDisk) {
    this.#context = context;
    this.#random = random;
    this.#disk = disk;
    disk.pace = (operation, _path, effect, done) => {
      // A call takes effect at its start or its end, so a call interrupted by a crash may or may not have happened.
      const isLate = random.chance(0.5);
      if (!isLate) effect();
      context.after(this.#latency(operation), () => {
        if (isLate) effect();
        done();
        context.isUnsettled = true;
      });
    };
    disk.writeLimit = (bytes) => (this.#strikes("shortWrite") ? random.between(1, bytes) : bytes);
    disk.failedWriteTakes = (bytes) => random.below(bytes + 1);
    disk.failedSyncKeeps = () => random.chance(0.5);
  }

  /** Re-enables fault injection after a new process has mounted the disk. */
  mounted(): void {
    this.#disk.fault = (operation, path) => this.#failure(operation, path);
  }

  /** Returns a fault's current strength. */
  now(fault: DiskFault): number {
    const { healed, parameters } = this.#context;
    return healed ? 0 : (parameters.disk?.faults[fault] ?? 0);
  }

  /** Cuts the power, keeping all, none or a random part of the unsynced changes. */
  powerLoss(): void {
    const keep = this.#random.pick([0, 0.3, 0.5, 0.9, 1]);
    let kept = 0;
    let lost = 0;
    const plan: CrashPlan = {
      sector: () => {
        const isKept = this.#random.chance(keep);
        if (isKept) kept += 1;
        else lost += 1;
        return isKept;
      },
      size: () => this.#random.chance(keep),
      name: () => {
        const isKept = this.#random.chance(keep);
        if (!isKept) this.#context.count("namesLost");
        return isKept;
      },
    };
    this.#disk.powerLoss(plan);
    this.#context.count("sectorsLost", lost);
    if (kept > 0 && lost > 0) this.#context.count("tornWrites");
    this.hasForgotten = false;
  }

  #failure(operation: Operation, path: string): Error | null {
    if (this.#strikes("powerLossInCall")) {
      this.losePower(this.#random.fraction() * this.#latency(operation));
    }
    if (SYNCS.has(operation)) {
      if (!this.#random.chance(this.#context.faultNow("syncFailure"))) return null;
      this.#context.count("syncFailure");
      this.hasForgotten = true;
      return systemError("EIO", `${operation} ${path}`);
    }
    if (TAKES_SPACE.has(operation) && this.#strikes("noSpace")) {
      return systemError("ENOSPC", `${operation} ${path}`);
    }
    const fault = operation === "writev" ? "writeFailure" : "callFailure";
    return this.#strikes(fault) ? systemError("EIO", `${operation} ${path}`) : null;
  }

  #strikes(fault: DiskFault): boolean {
    const does = this.#random.chance(this.now(fault));
    if (does) this.#context.count(fault);
    return does;
  }

  #latency(operation: Operation): number {
    const share = SYNCS.has(operation) ? this.#random.magnitude(0.5, 4) : this.#random.magnitude(0.01, 0.2);
    return share * this.#context.parameters.diskMicros * this.slowness;
  }
}
