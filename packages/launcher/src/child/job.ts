// The rule: the job is the command's session, and what a living `su`, `runuser` or `sudo` runs for it. Any other
// process that starts a session is a daemon, which is neither signalled nor waited for.
//
// - On a terminal the command shares its caller's session. Its part of that session is its descendants, and the orphans
//   that have its mark (see marks.ts).
// - `su` dies of the signal that stops the job, and may leave its command running. So a stop holds the sessions that it
//   finds until they are empty. If anybody else kills `su`, its orphans are daemons.
// - A raftkv within the job gives its own command a session. Its guard lives as long as that command, and stands for it.
//   If that command is a service, the job gets a second grace period.
// - With `hasDaemons`, the job is every descendant, and every orphan that has the mark, whatever its session.
//
// The processes are looked up only for a signal, and after the command has exited. Of a process outside the job, this
// file reads only its row in the process table, because its other files block whenever it hangs (C24).
import { Marks } from "./marks.js";
import {
  exists,
  hasSession,
  idOf,
  processRow,
  processTable,
  stateNow,
  rowsOfPid,
} from "../base/process-table.js";
import type { ProcessId, ProcessRow } from "../base/process-table.js";

const SWITCHES_USER = new Set(["su", "runuser", "sudo"]);
/** These are the signals that a wrapper cannot pass on. */
const NOT_PASSED_ON = new Set(["SIGKILL", "SIGSTOP", "SIGCONT"]);
/** A guard's process name is this, the session of its raftkv, and an "s" for a service. Linux keeps 15 characters. */
export const GUARD_NAME = "guard:";
/**
 * Passes between nested raftkv commands. It tells a guard to kill its job, and a raftkv to stop its service without
 * draining. A process that does not listen for this signal ignores it.
 */
export const HURRY = "SIGURG";

/** Describes how to find the command's processes before its pid is known. It is sent to the guard as JSON. */
export interface JobPlan {
  /** A unique `NAME=value` pair in the environment of the command and its descendants. */
  readonly mark: string;
  /** The caller's session id if the command stays in that session, or null if it gets its own session and group. */
  readonly sharedSession: number | null;
  /** If true, the command's child processes are not tracked, and the command stays in the shared session. */
  readonly isCommandOnly?: boolean;
  /** If true, signals go where service.ts sends them. */
  readonly isService?: boolean;
  /** If true, the job includes the daemons that it has started. */
  readonly hasDaemons?: boolean;
}

export type JobIdentity = JobPlan & ProcessId;

export class Job {
  readonly identity: JobIdentity;
  /** The leaders of the sessions that a stop has held. */
  held: readonly ProcessId[] = [];
  /** Whether the kernel knows the command or its group, and the process table does not show it. */
  isHidden = false;
  /** Whether a lock is lost, here or in a raftkv further out. */
  isHurried = false;
  readonly marks: Marks;
  readonly #say: (line: string) => void;
  readonly #unsignallablePids = new Set<number>();
  #hasHadSecondGrace = false;
  #hasOwnSession: boolean;
  #hasDaemons: boolean;
  /** What the last scan found, with zombies. Parents come first, or a script would go on when its child is killed. */
  #found: readonly ProcessRow[];
  #innerGuards: readonly ProcessRow[] = [];
  /** Whether all processes have exited. It is never reset, because an unrelated process may reuse the command's pid. */
  #isOver = false;

  constructor(identity: JobIdentity, say: (line: string) => void) {
    this.identity = identity;
    this.#say = say;
    this.marks = new Marks(identity.mark);
    this.#hasOwnSession = identity.sharedSession === null;
    this.#hasDaemons = identity.hasDaemons === true;
    this.#found = rowsOfPid(identity).filter((row) => idOf(row) === idOf(identity));
  }

  get processes(): ProcessRow[] {
    return [...this.#found.filter(isAlive), ...this.#innerGuards];
  }

  get pids(): number[] {
    return this.processes.map(({ pid }) => pid);
  }

  list(): readonly ProcessRow[] {
    this.#scan();
    return this.#found.filter(isAlive);
  }

  /** Begins a stop: the present sessions stay in the job, whatever becomes of `su`. */
  hold(): readonly ProcessRow[] {
    const rows = this.list();
    this.held = [...this.held, ...this.#found.filter((row) => isLeader(row) && !this.#keeps(row.session))];
    return rows;
  }

  /** Lets the daemons go, so that they outlive the job. */
  releaseDaemons(): void {
    this.#hasDaemons = false;
    this.held = [];
    this.#found = this.#found.filter(({ session }) => session === this.identity.sharedSession);
  }

  /** Tells the raftkv commands within the job that a lock is lost, so that their services have no time to drain. */
  hurry(): void {
    this.isHurried = true;
    for (const { pid } of this.list())
      if (this.#innerGuards.some(({ parent }) => parent === pid)) this.send(pid, HURRY);
  }

  /** Grants a service within the job one more grace period, since its last SIGTERM may be due only now (service.ts). */
  grantsSecondGrace(): boolean {
    if (this.isHurried || this.#hasHadSecondGrace) return false;
    this.#hasHadSecondGrace = true;
    return this.#innerGuards.some((guard) => guard.name.trim().endsWith("s") && stateNow(guard) !== "ended");
  }

  isOver(): boolean {
    // While a process that depends on no `su` is alive, there is no need to scan the whole process table.
    const { sharedSession } = this.identity;
    const certain = this.#found.filter(({ session }) => session === sharedSession || this.#keeps(session));
    if (!certain.some((row) => stateNow(row) !== "ended")) this.#scan();
    return this.#isOver;
  }

  /** Sends the signal to each process once. @param skipGroup a process group that has already received the signal. */
  signal(signal: NodeJS.Signals, skipGroup: number | null = null): void {
    if (this.#isOver) return;
    const { pid } = this.identity;
    // Reading /proc can hang, so the group is signalled first. In a shared session only the scan can tell the job.
    // `su` would not outlive SIGKILL until the scan, so the group is only paused until then.
    const hasGroup = this.#hasOwnSession && hasSession(this.identity, rowsOfPid(this.identity));
    if (hasGroup) this.send(-pid, signal === "SIGKILL" ? "SIGSTOP" : signal);
    this.hold();
    if (hasGroup && signal === "SIGKILL") this.send(-pid, signal);
    if (!hasGroup && this.isHidden) this.send(pid, signal);
    const wrapped = this.#hasDaemons && !NOT_PASSED_ON.has(signal) ? this.#wrappedSessions() : [];
    const sendTo = (rows: readonly ProcessRow[]): void => {
      for (const { group, pid: one, session } of rows)
        if (group !== (hasGroup ? pid : skipGroup) && !wrapped.includes(session)) this.send(one, signal);
    };
    sendTo(this.#found.filter(isAlive));
    // SIGKILL is repeated, and so needs no listener.
    if (signal === "SIGKILL") return this.#innerGuards.forEach((guard) => this.send(guard.pid, HURRY));
    this.marks.whenFound((orphans) => {
      this.hold();
      sendTo(withTheirJobs(orphans, this.#found, this.#hasDaemons).filter((row) => !isGuard(row)));
    });
  }

  /** Warns once about a process that we may not signal, such as one started through sudo. It is still waited for. */
  send(target: number, signal: NodeJS.Signals): void {
    try {
      process.kill(target, signal);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      const pid = Math.abs(target);
      if (code === "ESRCH" || this.#unsignallablePids.has(pid)) return;
      this.#unsignallablePids.add(pid);
      this.#say(`warning: process ${pid} could not be signalled: ${message}`);
    }
  }

  /** Returns the sessions of the commands that a raftkv within the job runs. That raftkv passes signals on itself. */
  #wrappedSessions(): number[] {
    const wrappers = this.#innerGuards.map(({ parent }) => parent).filter((pid) => this.pids.includes(pid));
    return this.#found.flatMap((row) => (isLeader(row) && wrappers.includes(row.parent) ? row.pid : []));
  }

  #keeps(session: number): boolean {
    return (
      (this.#hasOwnSession && session === this.identity.pid) || this.held.some(({ pid }) => pid === session)
    );
  }

  #scan(): void {
    if (this.#isOver) return;
    const { isCommandOnly, pid, sharedSession, started } = this.identity;
    const table = isCommandOnly === true ? rowsOfPid(this.identity) : processTable();
    this.#hasOwnSession &&= hasSession(this.identity, table);
    this.held = this.held.filter((leader) => hasSession(leader, table));
    const known = new Set([...this.#found, ...this.#innerGuards].map(idOf));
    const isKnown = (row: ProcessRow): boolean => known.has(idOf(row)) || this.marks.isOn(row);
    const shared = table.filter(({ session }) => session === sharedSession);
    const kept = table.filter(({ session }) => this.#keeps(session));
    const command = table.filter((row) => idOf(row) === idOf(this.identity));
    const recognized = (this.#hasDaemons ? table : shared).filter(isKnown);
    this.#found = withTheirJobs([...command, ...recognized, ...kept], table, this.#hasDaemons);

    // A guard belongs to the job through its raftkv, or else through the session in which that raftkv was.
    const pids = new Set(this.#found.map((row) => row.pid));
    const sessions = new Set(this.#found.map(({ session }) => session)).add(sharedSession ?? pid);
    const isOurs = (session: number): boolean => session !== sharedSession && sessions.has(session);
    const guards = table.filter((row) => isAlive(row) && isGuard(row));
    this.#innerGuards = guards.filter(
      (row) => isKnown(row) || pids.has(row.parent) || isOurs(sessionOfGuard(row)),
    );

    // In the shared session, only an orphan that is no older than the command can be ours without our knowing it.
    const isOrphan = ({ parent }: ProcessRow): boolean =>
      parent === 1 || !shared.some((row) => row.pid === parent);
    const near = [...shared, ...guards.filter((guard) => sessionOfGuard(guard) === sharedSession)];
    if (this.#hasDaemons) near.push(...possibleOrphans(table));
    const strange = near.filter((row) => !pids.has(row.pid) && Number(row.started) >= Number(started));
    void this.marks.ask(strange.filter(isOrphan));

    const isGroupHidden = this.#hasOwnSession && !table.some(({ session }) => session === pid);
    this.isHidden = isGroupHidden || (exists(pid) && processRow(pid) === null);
    this.#isOver = this.pids.length === 0 && !this.isHidden && !this.marks.isAsking;
  }
}

/** Applies the rule: adds children in the same session, the children of `su`, and the sessions that these lead. */
function withTheirJobs(
  rows: readonly ProcessRow[],
  table: readonly ProcessRow[],
  hasDaemons: boolean,
): ProcessRow[] {
  const found = new Map(rows.map((row) => [row.pid, row]));
  // Iterating over a Map also visits the entries that are added during the loop.
  for (const { name, pid, session } of found.values())
    for (const row of table)
      if (
        row.session === pid ||
        (row.parent === pid && (hasDaemons || row.session === session || SWITCHES_USER.has(name)))
      )
        found.set(row.pid, row);
  return [...found.values()];
}

/** The kernel gives an orphan to process 1, or to an ancestor that has asked for orphans, as systemd does. */
function possibleOrphans(table: readonly ProcessRow[]): ProcessRow[] {
  const ancestors = new Set([1, process.ppid]);
  for (const pid of ancestors) ancestors.add(table.find((row) => row.pid === pid)?.parent ?? 1);
  // An ancestor's own children share its session, and a shell's loop would keep the search going for ever.
  const sessions = new Map(table.flatMap(({ pid, session }) => (ancestors.has(pid) ? [[pid, session]] : [])));
  return table.filter(
    (row) => isAlive(row) && ancestors.has(row.parent) && sessions.get(row.parent) !== row.session,
  );
}

const isGuard = ({ name }: ProcessRow): boolean => name.startsWith(GUARD_NAME);
const isAlive = ({ state }: ProcessRow): boolean => state !== "ended";
const isLeader = ({ pid, session }: ProcessRow): boolean => pid === session;
const sessionOfGuard = ({ name }: ProcessRow): number => Number.parseInt(name.slice(GUARD_NAME.length));
