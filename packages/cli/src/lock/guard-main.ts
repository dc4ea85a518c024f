// The guard's process. `raftkv lock` writes orders to its standard input, and kills it when the work is over.
// When the input ends, or the time of the last order is over, nobody keeps the lock alive any more: the guard ends the work.
import { write } from "node:fs";
import { createInterface } from "node:readline";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { ENDING_SIGNALS } from "../ending-signals.js";
import { MESSAGES_FD, machineMs } from "./guard.js";
import type { GuardOrder } from "./guard.js";
import { Work, findByMark } from "./work.js";

const LOOK_MS = 50;
const LOOK_AT_STOPPED_MS = 500;

const holder: { order: GuardOrder | null; isGone: boolean } = { order: null, isGone: false };

// A service manager tells all processes of a service at once, and may kill raftkv afterwards.
for (const signal of ENDING_SIGNALS) process.on(signal, () => undefined);
createInterface({ input: process.stdin })
  .on("line", (line) => (holder.order = JSON.parse(line) as GuardOrder))
  .on("close", () => (holder.isGone = true));

function say(line: string): void {
  write(MESSAGES_FD, `${line}\n`, () => undefined);
}

async function pause(ms: number): Promise<void> {
  await sleep(ms);
  // Timers come before input. If this process stood still itself, orders wait to be read.
  await nextTurn();
}

/** The last order, as soon as the guard has to act; null when no command was started. */
async function abandoned(): Promise<GuardOrder | null> {
  while (!holder.isGone) {
    const { order } = holder;
    // Whoever has told the work kills it too, for as long as it lives.
    if (order !== null && !order.isTold && machineMs() >= order.untilMs) break;
    await pause(LOOK_MS);
  }
  return holder.order;
}

async function end(work: Work, untilMs: number, graceMs: number): Promise<void> {
  const graceEndMs = machineMs() + graceMs;
  while (!work.isOver()) {
    // Nobody is left who could say that the lock is lost, so the work ends before somebody else can have it.
    const killAtMs = holder.isGone ? Math.min(graceEndMs, untilMs) : graceEndMs;
    if (machineMs() >= killAtMs) work.signal("SIGKILL");
    await pause(LOOK_MS);
  }
}

async function guard(): Promise<void> {
  let work: Work | null = null;
  let wasStopped = false;
  for (let order = await abandoned(); order !== null; order = await abandoned()) {
    const identity = "pid" in order.work ? order.work : findByMark(order.work);
    if (identity === null) return;
    work ??= new Work(identity, () => undefined);
    if (work.isOver()) return;
    // After Ctrl-Z nothing works, and when all go on raftkv gets a moment to tell of the loss itself.
    const isStopped = work.isStopped();
    const mayWait = isStopped || wasStopped;
    wasStopped = isStopped;
    if (!holder.isGone && mayWait) {
      await pause(LOOK_AT_STOPPED_MS);
      continue;
    }
    if (!order.isTold) work.signal("SIGTERM");
    const what = holder.isGone ? "is gone" : "stands still";
    say(`raftkv lock ${what}: its command is ended, since the lock is not kept`);
    return end(work, order.untilMs, order.graceMs);
  }
}

// Afterwards the open input keeps this process, until raftkv kills it or is gone.
await guard();
