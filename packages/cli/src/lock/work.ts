import { hasVariable, processRow, processTable, rowFromProc } from "./process-table.js";
import type { ProcessRow } from "./process-table.js";

/** What is known of the work before it starts. It is plain data, since the guard is sent it. */
export interface WorkPlan {
  /** `NAME=value`, which the command has in its environment and nobody else. */
  readonly mark: string;
  /** That of whoever started raftkv, when the command stays in it. Null: it leads a session and a group that were made for it. */
  readonly sharedSession: number | null;
  /** Processes that the command starts are no part of the work. The command stays in the shared session then. */
  readonly isCommandOnly?: boolean;
}

export interface WorkIdentity extends WorkPlan {
  /** Of the command. */
  readonly pid: number;
  /** See `ProcessRow`; null when the system does not tell. */
  readonly started: string | null;
}

/** For a command that was just started, and is not reaped yet. */
export function identify(plan: WorkPlan, pid: number): WorkIdentity {
  return { ...plan, pid, started: processRow(pid)?.started ?? null };
}

/** For a command whose number nobody has told: it is the oldest process with the mark. Null when there is none. */
export function findByMark(plan: WorkPlan): WorkIdentity | null {
  const [oldest] = processTable()
    .filter(({ pid, session }) => session === (plan.sharedSession ?? pid) && hasVariable(pid, plan.mark))
    .toSorted((left, right) => Number(left.started) - Number(right.started));
  return oldest === undefined ? null : { ...plan, pid: oldest.pid, started: oldest.started };
}

/** Whether a process or, with a negative number, a group is there, whoever's it is. */
function exists(target: number): boolean {
  try {
    return process.kill(target, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/**
 * The command and all that it started. A daemon, which leaves the session with setsid(2), is no part of it.
 * The only group that is ever signalled is the one that was made for the command: all other processes are signalled one by one.
 */
export class Work {
  readonly identity: WorkIdentity;
  readonly #onRefused: (pid: number, error: Error) => void;
  /** As they were last seen: a process whose parent has ended is known by that. */
  #members: readonly ProcessRow[] = [];
  /** From then on the command's number may be given to somebody else. */
  #isOver = false;

  /** @param onRefused hears of a process that may not be signalled, as one behind sudo. */
  constructor(identity: WorkIdentity, onRefused: (pid: number, error: Error) => void) {
    this.identity = identity;
    this.#onRefused = onRefused;
  }

  /** The processes that were there at the last look. */
  get pids(): number[] {
    return this.#members.map(({ pid }) => pid);
  }

  isOver(): boolean {
    // One that is still there spares the look at every process of the machine.
    if (!this.#members.some(isStillThere)) this.#look();
    return this.#isOver;
  }

  /** Whether all of it stands still, as after Ctrl-Z. */
  isStopped(): boolean {
    this.#look();
    return this.#members.length > 0 && this.#members.every(({ state }) => state === "stopped");
  }

  /** Sends each process the signal once. @param heardBy a group that has got it already. */
  signal(signal: NodeJS.Signals, heardBy: number | null = null): void {
    this.#look();
    if (this.#isOver) return;
    const { pid, sharedSession } = this.identity;
    if (sharedSession === null) this.#send(-pid, signal);
    // On a machine that lists no processes only the command is known.
    else if (this.#members.length === 0) this.#send(pid, signal);
    const told = sharedSession === null ? pid : heardBy;
    for (const member of this.#members) if (member.group !== told) this.#send(member.pid, signal);
  }

  #send(target: number, signal: NodeJS.Signals): void {
    try {
      process.kill(target, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH")
        this.#onRefused(Math.abs(target), error as Error);
    }
  }

  #look(): void {
    if (this.#isOver) return;
    const { pid, started, sharedSession } = this.identity;
    const table = processTable();
    if (sharedSession !== null) {
      this.#members = this.#descendants(table);
      this.#isOver = table.length === 0 ? !exists(pid) : this.#members.length === 0;
      return;
    }
    // A number is not given out again while a session has it, so another process of that number proves the end.
    const isReused = started !== null && table.some((row) => row.pid === pid && row.started !== started);
    const inSession = isReused ? [] : table.filter(({ session }) => session === pid);
    this.#members = inSession.filter(({ state }) => state !== "ended");
    // The processes of other users may be hidden (hidepid in proc(5)), but the kernel still tells of their group.
    const isHidden = !isReused && inSession.length === 0 && exists(-pid);
    this.#isOver = this.#members.length === 0 && !isHidden;
  }

  /** Parents come before their children: a script that hears last would go on to its next line. */
  #descendants(table: readonly ProcessRow[]): ProcessRow[] {
    const alive = table.filter(({ state }) => state !== "ended");
    const known = new Map([...this.#members, this.identity].map(({ pid, started }) => [pid, started]));
    const isKnown = ({ pid, started }: ProcessRow): boolean => known.get(pid) === started;
    const inSession = alive.filter(({ session }) => session === this.identity.sharedSession);
    const found = new Set(alive.filter((row) => row.pid === this.identity.pid && isKnown(row)));
    if (this.identity.isCommandOnly === true) return [...found];
    for (const row of inSession) if (isKnown(row) || hasVariable(row.pid, this.identity.mark)) found.add(row);
    // A Set visits what is added while it is gone through.
    for (const { pid } of found) for (const row of inSession) if (row.parent === pid) found.add(row);
    return [...found];
  }
}

function isStillThere({ pid, started, session }: ProcessRow): boolean {
  const now = rowFromProc(pid);
  return now !== null && now.started === started && now.session === session && now.state !== "ended";
}
