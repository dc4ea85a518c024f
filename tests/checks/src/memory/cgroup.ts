import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const MOUNT = "/sys/fs/cgroup/memory";

/** A memory cgroup (v1) below this process's own. */
export class Cgroup {
  readonly #parent: string;
  readonly #path: string;

  private constructor(parent: string, limitBytes: number, name: string) {
    this.#parent = parent;
    this.#path = join(parent, `raftkv-${process.pid}-${name}`);
    mkdirSync(this.#path);
    writeFileSync(join(this.#path, "memory.limit_in_bytes"), String(limitBytes));
    writeFileSync(join(this.#path, "memory.swappiness"), "0");
  }

  /** Returns null if the system has no such cgroups, or does not let this user make one. */
  static make(limitBytes: number, name = "node"): Cgroup | null {
    const own = /^\d+:memory:(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"))?.[1];
    try {
      return own === undefined ? null : new Cgroup(join(MOUNT, own), limitBytes, name);
    } catch {
      return null;
    }
  }

  /** The number of processes that the kernel has killed because the cgroup ran out of memory. */
  get kills(): number {
    const control = readFileSync(join(this.#path, "memory.oom_control"), "utf8");
    return Number(/^oom_kill (\d+)/m.exec(control)?.[1]);
  }

  /** A child inherits its parent's cgroup, so this process is a member while `spawn` runs. */
  within<T>(spawn: () => T): T {
    writeFileSync(join(this.#path, "cgroup.procs"), String(process.pid));
    try {
      return spawn();
    } finally {
      writeFileSync(join(this.#parent, "cgroup.procs"), String(process.pid));
    }
  }

  /** Call this method once the cgroup's processes have ended. */
  remove(): void {
    rmdirSync(this.#path);
  }
}
