import type { LogIndex, SnapshotTask } from "../../dist/core/index.js";
import type { Observer } from "./checks/observed.js";
import type { Context } from "./context.js";
import type { SimEntry } from "./entry.js";
import { Machine } from "./machine.js";
import type { Random } from "./random.js";
import type { Requests } from "./requests.js";
import type { SimServer } from "./server.js";

type Work =
  | { readonly kind: "apply"; readonly entries: readonly SimEntry[] }
  | { readonly kind: "install"; readonly index: number; readonly afterWrite: number };

export interface ApplyHost {
  readonly server: SimServer;
  readonly observer: Observer;
  readonly requests: Requests;
  /** Returns false once this process has crashed. */
  readonly isAlive: () => boolean;
  /** Called after the state machine has advanced. */
  readonly applied: () => void;
}

/** The pending work of one process's state machine, in order: entries to apply and snapshots to install. */
export class ApplyQueue {
  readonly #context: Context;
  readonly #random: Random;
  readonly #host: ApplyHost;
  readonly #work: Work[] = [];
  #isRunning = false;
  #wasRestored = false;
  #persisted = 0;
  /** The index of the last entry that the core handed out. */
  #lastIndex = 0;

  constructor(context: Context, random: Random, host: ApplyHost) {
    this.#context = context;
    this.#random = random;
    this.#host = host;
  }

  apply(entries: readonly SimEntry[]): void {
    this.#lastIndex = entries.at(-1)?.index ?? this.#lastIndex;
    this.#work.push({ kind: "apply", entries });
    this.#next();
  }

  get isInstalling(): boolean {
    return this.#work.some(({ kind }) => kind === "install");
  }

  /** After a snapshot has replaced a damaged store, queues the entries after the snapshot again (R26). */
  restored(index: number): void {
    this.#wasRestored = true;
    if (index < this.#lastIndex) this.apply(this.#host.server.memory.slice(index + 1, this.#lastIndex + 1));
  }

  install(task: Extract<SnapshotTask, { kind: "install" }>, afterWrite: number): void {
    this.#work.push({ kind: "install", index: task.base.index, afterWrite });
    this.#next();
  }

  persisted(writeSeq: number): void {
    this.#persisted = writeSeq;
    this.#next();
  }

  #next(): void {
    const [work] = this.#work;
    if (this.#isRunning || work === undefined) return;
    // A snapshot is installed only after the log's new base is on disk (S10).
    if (work.kind === "install" && work.afterWrite > this.#persisted) return;
    this.#isRunning = true;
    this.#context.after(this.#random.magnitude(0.5, 2) * this.#context.parameters.applyMicros, () => {
      if (!this.#host.isAlive()) return;
      this.#isRunning = false;
      this.#work.shift();
      if (work.kind === "apply") this.#apply(work.entries);
      else this.#install(work.index);
      this.#host.applied();
      this.#next();
    });
  }

  #apply(entries: readonly SimEntry[]): void {
    const { observer, requests, server } = this.#host;
    const { machine } = server;
    if (server.store.isDamaged) return;
    for (const entry of entries) {
      // After a restore, entries that were queued for the damaged store may be out of sequence.
      if (this.#wasRestored && entry.index !== machine.appliedIndex + 1) continue;
      if (server.isWitness) {
        machine.appliedIndex = entry.index;
        requests.applied(entry, null);
        continue;
      }
      const outcome = machine.apply(entry);
      observer.applied(server, entry, outcome?.isFirst ?? false);
      requests.applied(entry, outcome?.result ?? null);
    }
  }

  #install(index: number): void {
    const { server } = this.#host;
    this.#context.count("snapshotsInstalled");
    if (server.isWitness) {
      server.machine = new Machine(null);
      server.machine.appliedIndex = index;
      return;
    }
    const wasDamaged = server.store.isDamaged;
    server.machine = new Machine(server.store.install(index).machine);
    if (wasDamaged) server.arrive({ kind: "storeRestored", index: index as LogIndex });
  }
}
