import {
  hasVariable,
  inputOf,
  isForeground,
  processRow,
  processTable,
  programOf,
  rowFromProc,
  variablesOf,
} from "./process-table.js";
import type { ProcessRow } from "./process-table.js";

/** A guard has the session of its raftkv in this variable, by which a raftkv further out recognizes it. */
export const GUARD_VARIABLE = "RAFTKV_GUARD_OF_SESSION";
/**
 * Passes between nested raftkv commands. It tells a guard to kill its work, and a raftkv to stop its service without
 * draining. A process that does not listen for this signal ignores it.
 */
export const HURRY = "SIGURG";

/** Describes how to find the command's processes before its pid is known. It is sent to the guard as JSON. */
export interface WorkPlan {
  /** A unique `NAME=value` pair in the environment of the command and its descendants. */
  readonly mark: string;
  /** The caller's session id if the command stays in that session, or null if it gets its own session and group. */
  readonly sharedSession: number | null;
  /** If true, the command's child processes are not tracked, and the command stays in the shared session. */
  readonly isCommandOnly?: boolean;
  /** If true, signals go where service.ts sends them. */
  readonly isService?: boolean;
}

export interface WorkIdentity extends WorkPlan {
  readonly pid: number;
  /** The command's start time (see `ProcessRow`), or null if it is unavailable. */
  readonly started: string | null;
}

export const idOf = ({ pid, started }: Pick<WorkIdentity, "pid" | "started">): string => `${pid} ${started}`;

/** Identifies a command that has just been spawned and has not been reaped yet. */
export function identify(plan: WorkPlan, pid: number): WorkIdentity {
  return { ...plan, pid, started: processRow(pid)?.started ?? null };
}

/** Finds a command whose pid is unknown, as the oldest process that has the mark. Returns null if there is none. */
export function findByMark(plan: WorkPlan): WorkIdentity | null {
  const [oldest] = processTable()
    .filter(({ pid, session }) => session === (plan.sharedSession ?? pid) && hasVariable(pid, plan.mark))
    .toSorted((left, right) => Number(left.started) - Number(right.started));
  return oldest === undefined ? null : { ...plan, pid: oldest.pid, started: oldest.started };
}

/** Checks whether a process exists, regardless of its owner. A negative number means a process group. */
function exists(target: number): boolean {
  try {
    return process.kill(target, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/**
 * The command and all of its descendants. There are two cases:
 * - The command has its own session and process group (`sharedSession` is null). The work is that session, and the
 *   group is signalled as a whole.
 * - The command shares the caller's session, which has unrelated processes too. The work is then found through parents
 *   and the mark, and each process is signalled individually.
 *
 * A descendant may begin another session, as under `su -c`. That session belongs to the work while one of its processes
 * has a parent there. After that it is a daemon's, unless `hold` has kept it or the command of `su` still runs.
 *
 * A raftkv within the work may give its own command another session. Its guard lives as long as that command, and so
 * stands for it here.
 *
 * The process table is empty if the system cannot list processes.
 */
export class Work {
  readonly identity: WorkIdentity;
  readonly #onRefused: (pid: number, error: Error) => void;
  /** The processes found by the last scan. The next scan uses this list to recognize those whose parent has exited. */
  #processes: readonly ProcessRow[] = [];
  #innerGuards: readonly ProcessRow[] = [];
  #otherSessions = new Set<number>();
  #heldSessions: readonly number[] = [];
  /** `su` waits for these processes, so they outlive it only if it was killed. */
  #awaited = new Set<string>();
  #hasOwnSessionEnded = false;
  /** Whether the last scan found a `su` that waits for its command. */
  hasSu = false;
  /** Whether all processes have exited. It is never reset, because an unrelated process may reuse the command's pid. */
  #isOver = false;

  /** @param onRefused is called for a process that we may not signal, such as one started through sudo. */
  constructor(identity: WorkIdentity, onRefused: (pid: number, error: Error) => void) {
    this.identity = identity;
    this.#onRefused = onRefused;
  }

  get pids(): number[] {
    return [...this.#processes, ...this.#innerGuards].map(({ pid }) => pid);
  }

  /** These processes belong to the work even without a parent, which the guard cannot find out by itself. */
  get held(): ProcessRow[] {
    return this.#processes.filter(
      (row) => this.#heldSessions.includes(row.session) || this.#awaited.has(idOf(row)),
    );
  }

  set held(rows: readonly ProcessRow[]) {
    [this.#processes, this.#heldSessions] = [
      [...this.#processes, ...rows],
      rows.map(({ session }) => session),
    ];
  }

  list(): readonly ProcessRow[] {
    this.#scan();
    return this.#processes;
  }

  /** Keeps the present sessions, or the last known ones of a dead command, since killing a parent makes no daemon. */
  hold(): void {
    if (!this.#processes.some((row) => row.pid === this.identity.pid && isStillThere(row)))
      this.#heldSessions = [...this.#otherSessions];
    this.#scan();
    this.#heldSessions = [...this.#otherSessions];
  }

  /** Tells the raftkv commands within the work that a lock is lost, so that their services have no time to drain. */
  hurry(): void {
    for (const { pid } of this.list())
      if (this.#innerGuards.some(({ parent }) => parent === pid)) this.send(pid, HURRY);
  }

  isOver(): boolean {
    // While a process that cannot become a daemon is alive, there is no need to scan the whole process table.
    const own = this.#processes.filter(({ session }) => !this.#otherSessions.has(session));
    if (![...own, ...this.held].some(isStillThere)) this.#scan();
    return this.#isOver;
  }

  /** Checks whether all of the processes are paused, as after Ctrl-Z. */
  isStopped(): boolean {
    this.#scan();
    return this.#processes.length > 0 && this.#processes.every(({ state }) => state === "stopped");
  }

  /** Sends the signal to each process once. @param skipGroup a process group that has already received the signal. */
  signal(signal: NodeJS.Signals, skipGroup: number | null = null): void {
    this.hold();
    if (this.#isOver) return;
    const { pid, sharedSession } = this.identity;
    if (signal === "SIGKILL") for (const guard of this.#innerGuards) this.send(guard.pid, HURRY);
    if (sharedSession === null) {
      if (!this.#hasOwnSessionEnded) this.send(-pid, signal);
      this.#sendOutside(pid, signal);
    } else if (this.#processes.length > 0) {
      this.#sendOutside(skipGroup, signal);
    } else if (this.#innerGuards.length === 0) {
      // Without a process table, only the command itself can be signalled.
      this.send(pid, signal);
    }
  }

  /** Signals the known processes, except those in a group that has the signal already. */
  #sendOutside(signalledGroup: number | null, signal: NodeJS.Signals): void {
    for (const row of this.#processes) if (row.group !== signalledGroup) this.send(row.pid, signal);
  }

  send(target: number, signal: NodeJS.Signals): void {
    try {
      process.kill(target, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH")
        this.#onRefused(Math.abs(target), error as Error);
    }
  }

  /** Updates `#processes` and `#isOver`. */
  #scan(): void {
    if (this.#isOver) return;
    const [table, known] = [processTable(), new Set(this.#processes.map(idOf))];
    if (this.identity.sharedSession === null) this.#scanOwnSession(table);
    else this.#scanSharedSession(table);
    // Other systems do not show which process is a guard.
    if (this.identity.isCommandOnly !== true && process.platform === "linux")
      this.#scanOtherSessions(table, known);
    this.#isOver &&= this.pids.length === 0;
  }

  #scanOtherSessions(table: readonly ProcessRow[], known: ReadonlySet<string>): void {
    const { mark, pid, sharedSession } = this.identity;
    const alive = table.filter(({ state }) => state !== "ended");
    const leaders = alive.filter((row) => row.pid === row.session);
    const marks = leaders.map((row) => variablesOf(row.pid).find((one) => one.startsWith(GUARD_VARIABLE)));
    const guardsOf = (session: number) =>
      leaders.filter((_, index) => marks[index] === `${GUARD_VARIABLE}=${session}`);
    const guards = guardsOf(sharedSession ?? pid).filter(
      (row) => sharedSession === null || hasVariable(row.pid, mark),
    );
    const [found, sessions] = [new Set(this.#processes), new Set<number>()];
    const adopt = (session: number): void => {
      if (session === (sharedSession ?? pid) || sessions.has(session)) return;
      sessions.add(session);
      guards.push(...guardsOf(session));
      for (const row of alive) if (row.session === session) found.add(row);
    };
    // The id of an empty session is free for a stranger, and an unknown leader is one.
    this.#heldSessions = this.#heldSessions.filter(
      (id) =>
        alive.some((row) => row.session === id) &&
        leaders.every((row) => row.pid !== id || known.has(idOf(row))),
    );
    this.#heldSessions.forEach(adopt);
    const awaited = alive.filter((row) => this.#awaited.has(idOf(row)));
    for (const { session } of awaited) adopt(session);
    // A zombie counts as a link, since `su` leaves its shell as one while the shell's children run on.
    for (const parent of found)
      if (!guards.some((guard) => guard.parent === parent.pid))
        for (const row of table) if (row.parent === parent.pid) adopt(row.session);
    // A `su` in a session of its own may be a daemon itself.
    const isOwnSu = (id: number): boolean =>
      [...this.#processes, ...awaited].some((row) => row.pid === id) &&
      /^(?:su|runuser)$/.test(programOf(id) ?? "");
    const underSu = table.filter((row) => sessions.has(row.pid) && isOwnSu(row.parent));
    this.hasSu = underSu.length > 0;
    for (const leader of underSu)
      awaited.push(
        leader,
        ...alive.filter((row) => row.parent === leader.pid && isForeground(row, inputOf(leader.parent))),
      );
    this.#awaited = new Set(awaited.map(idOf));
    [this.#processes, this.#innerGuards, this.#otherSessions] = [[...found], guards, sessions];
  }

  #scanSharedSession(table: readonly ProcessRow[]): void {
    this.#processes = this.#descendants(table);
    this.#isOver = table.length === 0 ? !exists(this.identity.pid) : this.#processes.length === 0;
  }

  #scanOwnSession(table: readonly ProcessRow[]): void {
    const { pid, started } = this.identity;
    // The command leads its own session, whose id is the command's pid. The kernel does not reuse that pid while the
    // session has any process. So if another process now has the pid, the session has ended.
    this.#hasOwnSessionEnded ||=
      started !== null && table.some((row) => row.pid === pid && row.started !== started);
    const inSession = this.#hasOwnSessionEnded ? [] : table.filter(({ session }) => session === pid);
    this.#processes = inSession.filter(({ state }) => state !== "ended");
    // Other users' processes may be hidden (hidepid in proc(5)), but the kernel still reports that their group exists.
    const isHidden = !this.#hasOwnSessionEnded && inSession.length === 0 && exists(-pid);
    this.#isOver = this.#hasOwnSessionEnded = this.#processes.length === 0 && !isHidden;
  }

  /**
   * Returns the command and its descendants, parents first, which is the order in which they are signalled. If a child
   * were killed before its parent script, the script would go on to run its next line.
   */
  #descendants(table: readonly ProcessRow[]): ProcessRow[] {
    const alive = table.filter(({ state }) => state !== "ended");
    const known = new Set([...this.#processes, this.identity].map(idOf));
    const isKnown = (row: ProcessRow): boolean => known.has(idOf(row));
    const inSession = alive.filter(({ session }) => session === this.identity.sharedSession);
    const descendants = new Set(alive.filter((row) => row.pid === this.identity.pid && isKnown(row)));
    if (this.identity.isCommandOnly === true) return [...descendants];
    for (const row of inSession)
      if (isKnown(row) || hasVariable(row.pid, this.identity.mark)) descendants.add(row);
    // Iterating over a Set also visits the elements that are added during the loop.
    for (const { pid } of descendants)
      for (const row of inSession) if (row.parent === pid) descendants.add(row);
    return [...descendants];
  }
}

function isStillThere({ pid, started, session }: ProcessRow): boolean {
  const currentRow = rowFromProc(pid);
  return currentRow?.started === started && currentRow.session === session && currentRow.state !== "ended";
}
