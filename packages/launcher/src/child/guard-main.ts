// The guard process stops the "job", the command that raftkv runs, if raftkv can no longer look after it. raftkv sends
// "orders" to the guard's standard input, and while it holds a lock, each of them has a new deadline. The guard acts
// when that input closes (raftkv has died) or the last deadline passes (raftkv has stalled). Normally raftkv kills the
// guard when the job is done.
import { write } from "node:fs";
import { createInterface } from "node:readline";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { ENDING_SIGNALS, USER_SIGNALS } from "../base/ending-signals.js";
import { GUARD_VARIABLE, MESSAGES_FD, machineMs } from "./guard.js";
import type { GuardOrder } from "./guard.js";
import { Marks } from "./marks.js";
import { processRow, processTable } from "../base/process-table.js";
import { Service } from "./service.js";
import { GUARD_NAME, HURRY, Job } from "./job.js";
import type { JobIdentity, JobPlan } from "./job.js";

const POLL_MS = 50;
const POLL_STOPPED_MS = 500;

// An outer raftkv looks for this name. The option --title cannot set it, because Node.js 24 then renames its thread.
process.title =
  [GUARD_NAME, process.env[GUARD_VARIABLE], process.argv[2]].join("").padEnd(16) + "raftkv guard-main.js";

/** What is known of the raftkv process: its latest order (null before the first), and whether it has exited. */
const holder: { order: GuardOrder | null; isGone: boolean } = { order: null, isGone: false };

// Termination signals are ignored. A service manager may signal all processes of a service and then kill raftkv, and
// the guard must still be there to stop the job.
for (const signal of [...ENDING_SIGNALS, ...USER_SIGNALS]) process.on(signal, () => undefined);
/** A raftkv further out, whose own grace period is over, ends this one too. */
const outer = { isKilling: false };
process.on(HURRY, () => (outer.isKilling = true));
createInterface({ input: process.stdin })
  .on("line", (line) => (holder.order = JSON.parse(line) as GuardOrder))
  .on("close", () => (holder.isGone = true));

function say(line: string): void {
  // Nobody is left to tell if standard error is closed.
  write(MESSAGES_FD, `${line}\n`, () => undefined);
}

async function pause(ms: number): Promise<void> {
  await sleep(ms);
  // Timers fire before I/O, so after this process was suspended, newer orders may still be unread. One more event-loop
  // turn reads them, so that the guard does not act on an outdated deadline.
  await nextTurn();
}

/** Waits until the guard has to act, and returns the last order, or null if no command was started. */
async function waitUntilAbandoned(): Promise<GuardOrder | null> {
  while (!holder.isGone) {
    const { order } = holder;
    // Once raftkv has sent SIGTERM, only the SIGKILL is left to the guard.
    const leftMs =
      ((order?.sentSigterm === true ? order.killAtMs : order?.untilMs) ?? Infinity) - machineMs();
    if (leftMs <= 0) break;
    await pause(Math.min(POLL_MS, leftMs));
  }
  return holder.order;
}

/** Finds the command if raftkv has died or stalled before it could send the pid. It is the oldest process that has the mark. */
async function findByMark(plan: JobPlan): Promise<JobIdentity | null> {
  const since = Number(processRow(process.pid)?.started);
  const candidates = processTable()
    .filter((row) => row.session === (plan.sharedSession ?? row.pid) && Number(row.started) >= since)
    .toSorted((left, right) => Number(left.started) - Number(right.started));
  const marks = new Marks(plan.mark);
  await marks.ask(candidates);
  const command = candidates.find((row) => marks.isOn(row));
  return command === undefined ? null : { ...plan, pid: command.pid, started: command.started };
}

async function killAfterGrace(job: Job, service: Service | null, order: GuardOrder): Promise<void> {
  const { graceMs } = order;
  const killAtMs = order.killAtMs ?? Infinity;
  let graceEndMs = machineMs() + graceMs;
  while (!job.isOver()) {
    const isLate = machineMs() >= graceEndMs;
    if (service?.continueStop(isLate) === true || (isLate && job.grantsSecondGrace()))
      graceEndMs = machineMs() + graceMs;
    const leftMs = Math.min(graceEndMs, killAtMs) - machineMs();
    if (outer.isKilling || leftMs <= 0) job.signal("SIGKILL");
    await pause(leftMs > 0 ? Math.min(POLL_MS, leftMs) : POLL_MS);
  }
}

async function guard(): Promise<void> {
  let job: Job | null = null;
  for (let order = await waitUntilAbandoned(); order !== null; order = await waitUntilAbandoned()) {
    // A raftkv that dies during the search may have started the command after the search began.
    const wasGone = holder.isGone;
    const identity = "pid" in order.work ? order.work : await findByMark(order.work);
    if (identity === null && wasGone) return;
    // A stalled raftkv may still start the command.
    if (identity === null) {
      await pause(POLL_STOPPED_MS);
      continue;
    }
    job ??= new Job(identity, say);
    job.held = order.held;
    if (job.isOver()) return;
    // On a terminal only orphans may be left, and their marks are still being read.
    if (job.pids.length === 0 && !job.isHidden) {
      await pause(POLL_MS);
      continue;
    }
    const service = identity.isService === true ? new Service(job, order.graceMs) : null;
    if (!order.sentSigterm) (service ?? job).signal("SIGTERM");
    else service?.signal("SIGTERM", ({ pid }) => pid === identity.pid);
    // A job that was paused along with raftkv, as by Ctrl-Z, could not act on its SIGTERM. One paused process is enough,
    // because a shell whose new child was paused before its `exec` waits in `vfork`, and does not show as paused.
    const isPaused = order.isPaused === true || job.list().some(({ state }) => state === "stopped");
    // Once SIGKILL is due, the lock may have another holder, so the job stays paused.
    if (isPaused && machineMs() < (order.killAtMs ?? Infinity)) job.signal("SIGCONT");
    if (order.untilMs !== null) job.hurry();
    const what = holder.isGone ? "has exited" : "is stalled";
    if (order.untilMs === null) say("raftkv has exited: stopping its command");
    else if (holder.isGone || !order.sentSigterm)
      say(`raftkv lock ${what}: stopping its command, since the lock is not being renewed`);
    return killAfterGrace(job, service, order);
  }
}

// After this, the open input keeps the process alive until raftkv kills it or exits.
await guard();
