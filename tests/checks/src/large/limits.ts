import { readFileSync } from "node:fs";
import { log } from "@raftkv/kit";
import { Cgroup } from "../memory/cgroup.js";

const MIB = 1024 * 1024;
const SAMPLE_MS = 100;

/**
 * Gives each named process a cgroup of its own, or else the flag that stands for one. It samples their anonymous
 * memory, since the rest of the resident memory is mapped files, which the kernel reclaims under a real limit.
 */
export class Limits {
  readonly #limitMib: number;
  readonly #cgroups = new Map<string, Cgroup>();
  readonly #pids = new Map<string, number>();
  readonly #timer = setInterval(() => this.#sample(), SAMPLE_MS).unref();
  #peaks = { anonymous: 0, resident: 0 };
  #isWithin = true;

  constructor(names: readonly string[], { byPeak, limitMib }: { byPeak: boolean; limitMib: number }) {
    this.#limitMib = limitMib;
    for (const name of byPeak ? [] : names) {
      const cgroup = Cgroup.make(limitMib * MIB, name);
      if (cgroup !== null) this.#cgroups.set(name, cgroup);
    }
    log(
      this.#cgroups.size > 0
        ? `each process runs in a cgroup of ${limitMib} MiB`
        : `there is no cgroup: the nodes get ${this.flags.join(" ")}, and the peak of their anonymous memory is judged`,
    );
  }

  get flags(): string[] {
    return this.#cgroups.size > 0 ? [] : ["--memory-bytes", `${this.#limitMib}MiB`];
  }

  /** `spawn` returns the id of the new process. */
  start(name: string, spawn: () => number): void {
    this.#pids.set(name, this.#cgroups.get(name)?.within(spawn) ?? spawn());
  }

  /** Describes the peaks since the last call. */
  peaks(): string {
    const { anonymous, resident } = this.#peaks;
    this.#peaks = { anonymous: 0, resident: 0 };
    return `a process held up to ${anonymous} MiB, and ${resident} MiB with mapped files`;
  }

  /** Returns whether every process kept the limit. Call this once they have ended. */
  close(): boolean {
    clearInterval(this.#timer);
    const kills = [...this.#cgroups.values()].reduce((sum, cgroup) => sum + cgroup.kills, 0);
    for (const cgroup of this.#cgroups.values()) cgroup.remove();
    if (this.#cgroups.size > 0) log(`the kernel killed ${kills} processes`);
    else if (!this.#isWithin) log(`a process took MORE THAN ${this.#limitMib} MiB`);
    return kills === 0 && this.#isWithin;
  }

  #sample(): void {
    for (const [name, pid] of this.#pids) {
      try {
        const status = readFileSync(`/proc/${pid}/status`, "utf8");
        const mib = (field: string): number =>
          Math.ceil(Number(new RegExp(`^${field}:\\s*(\\d+)`, "m").exec(status)?.[1] ?? 0) / 1024);
        const { anonymous, resident } = this.#peaks;
        this.#peaks = {
          anonymous: Math.max(anonymous, mib("RssAnon")),
          resident: Math.max(resident, mib("VmRSS")),
        };
        if (mib("RssAnon") > this.#limitMib) this.#isWithin = false;
      } catch {
        // The process has ended.
        this.#pids.delete(name);
      }
    }
  }
}
