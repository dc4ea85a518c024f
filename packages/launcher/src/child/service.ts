import { catchesSigterm, idOf, isForeground, isShell, stackPointerOf } from "../base/process-table.js";
import type { ProcessRow } from "../base/process-table.js";
import type { Job } from "./job.js";

/** Tells whether a process has a signal already, because the sender did not address raftkv alone. */
export type HasSignal = (row: ProcessRow) => boolean;

/**
 * Decides which processes of a service get a signal (C24). A service looks after its own workers, so a signal goes only
 * to its main process. Once that has exited, the processes that it has left without a parent take its place.
 */
export class Service {
  readonly #job: Job;
  readonly #graceMs: number;
  /** The processes that have had SIGTERM. A second one makes many programs drop their requests. */
  readonly #terminated = new Set<string>();
  /** The processes at the beginning of the stop. A shell's later children are its cleanup, and are left alone. */
  #present: ReadonlySet<string> | null = null;
  #mainIsShell = false;
  /** These processes of `#present` had a handler for SIGTERM. A living process without one has not had the signal. */
  #catching: ReadonlySet<string> = new Set();
  /** These orphans may be handling a signal already, and so get no SIGTERM within the grace period. */
  #spared: ReadonlySet<string> = new Set();
  /** The foreground commands of `#present`, each with the wait of its shell. */
  #foreground: ReadonlyMap<string, string> = new Map();
  #halfTimeMs = Infinity;

  constructor(job: Job, graceMs: number) {
    this.#graceMs = graceMs;
    this.#job = job;
  }

  /** Passes a signal on. SIGTERM also begins the stop, which `continueStop` carries on. */
  signal(signal: NodeJS.Signals, hasSignal: HasSignal = () => false): void {
    const rows = signal === "SIGTERM" ? this.#job.hold() : this.#job.list();
    if (signal === "SIGTERM") {
      this.#beginStop(rows);
      for (const row of rows) if (hasSignal(row) || this.#isHead(row, rows)) this.#terminated.add(idOf(row));
    }
    // A hidden main process cannot be told from the others.
    if (this.#job.isHidden) return this.#job.signal(signal);
    const targets = new Set(rows.filter((row) => this.#isHead(row, rows)));
    // A shell that gets SIGINT waits for its command, which it expects to have had the same Ctrl-C.
    for (const { pid } of signal === "SIGINT" ? targets : [])
      if (isShell(pid)) for (const row of rows) if (row.parent === pid) targets.add(row);
    for (const row of targets) if (!hasSignal(row)) this.#job.send(row.pid, signal);
  }

  /** Begins the stop of orphans that have just had another signal, and gives that one time to work. */
  stopLater(): void {
    this.#beginStop(this.#job.list());
    this.#spared = this.#catching;
  }

  /** A shell that outlives SIGTERM and then exits has a trap, which has probably passed the signal on. */
  noteMainExited(): void {
    if (this.#mainIsShell) this.#spared = this.#catching;
  }

  /**
   * Sends SIGTERM to new orphans, which nobody else will stop. A shell runs no trap while it waits for a foreground
   * command, so that gets the signal after half of the grace period. Its other children may have had it from the trap,
   * and get it only in place of SIGKILL. Returns true in both cases, since the grace must then begin anew.
   */
  continueStop(isGraceOver = false): boolean {
    if (this.#present === null) return false;
    let wasHeldUp = false;
    const isHalfOver = performance.now() >= this.#halfTimeMs;
    // A raftkv that has lost its lock grants no second grace period.
    const isLate = isGraceOver || (isHalfOver && this.#job.isHurried);
    // A lost lock may leave less than a second, and no trap runs while its shell waits for a foreground command.
    const isForegroundDue = isHalfOver || this.#job.isHurried;
    const rows = this.#job.list();
    const isHeldUp = (row: ProcessRow): boolean =>
      (isLate || (isForegroundDue && this.#foreground.get(idOf(row)) === stackPointerOf(row.parent))) &&
      this.#present?.has(idOf(row)) === true &&
      rows.some((parent) => parent.pid === row.parent && this.#terminated.has(idOf(parent))) &&
      isShell(row.parent);
    for (const row of rows) {
      if (this.#terminated.has(idOf(row)) || (!isLate && this.#spared.has(idOf(row)))) continue;
      if (!this.#isHead(row, rows) && !isHeldUp(row)) continue;
      this.#terminated.add(idOf(row));
      // A process that has given up its handler is stopping already, and would die of another signal.
      if (this.#catching.has(idOf(row)) && !catchesSigterm(row.pid)) continue;
      this.#job.send(row.pid, "SIGTERM");
      wasHeldUp ||= (isLate || !this.#isHead(row, rows)) && this.#present.has(idOf(row));
    }
    return wasHeldUp;
  }

  #beginStop(rows: readonly ProcessRow[]): void {
    if (this.#present !== null) return;
    this.#present = new Set(rows.map(idOf));
    this.#catching = new Set(rows.filter(({ pid }) => catchesSigterm(pid)).map(idOf));
    this.#foreground = new Map(
      rows.filter(isForeground).map((row) => [idOf(row), stackPointerOf(row.parent)]),
    );
    this.#halfTimeMs = performance.now() + this.#graceMs / 2;
    this.#mainIsShell = rows.some(({ pid }) => pid === this.#job.identity.pid && isShell(pid));
  }

  /**
   * Once a lock is lost, orphans do not wait for the main process, since `su` lingers for longer than the margin. They
   * still wait for a shell, whose trap may signal them by a pid file.
   */
  #isHead(row: ProcessRow, rows: readonly ProcessRow[]): boolean {
    const { identity, isHurried } = this.#job;
    const shields = ({ pid }: ProcessRow): boolean =>
      pid === row.parent || (pid === identity.pid && (!isHurried || this.#mainIsShell));
    return row.pid === identity.pid || !rows.some(shields);
  }
}
