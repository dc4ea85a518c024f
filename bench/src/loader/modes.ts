import { setTimeout as delay } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { appendLoop } from "./append.js";
import { Caller, keyOf } from "./caller.js";
import { OPERATIONS } from "./operations.js";
import type { Perform } from "./operations.js";
import { epochMicros } from "./outage.js";
import type { Job } from "./protocol.js";
import type { Run } from "./run.js";
import { watchFanOut, whileWatchingKeys } from "./watch.js";

/** An open loop sends its requests in bursts at this interval, because Node.js timers are not much more precise. */
const OPEN_TICK_MS = 2;
/** An outage job also tries a new put at this interval, because all clients may be waiting for lost requests. */
const PROBE_EVERY_MS = 10;

/** Resolves once the run has stopped and no request is in flight. */
type Mode = (run: Run) => Promise<void>;

export const MODES: Record<Job["mode"], Mode> = {
  closed: (run) => (run.job.operation === "append" ? appendLoop(run) : closedLoop(run)),
  "closed-watched": (run) => whileWatchingKeys(run, closedLoop),
  outage: outageLoop,
  steady: () => Promise.reject(new Error("only the loader in Go runs steady jobs")),
  fill,
  open: openLoop,
  "open-watched": (run) => whileWatchingKeys(run, openLoop),
  watch: watchFanOut,
};

function performOf(run: Run): Perform {
  const perform = OPERATIONS[run.job.operation];
  if (perform === undefined) throw new Error(`this loader has no operation ${run.job.operation}`);
  return perform;
}

function callersOf({ job, targets }: Run): Caller[] {
  return Array.from({ length: job.clients }, (_, index) => {
    return new Caller(job, targets[index % job.connections] as Client, index);
  });
}

/** Runs clients that each wait for a response before they send the next request. */
async function closedLoop(run: Run): Promise<void> {
  const perform = performOf(run);
  const call = async (caller: Caller): Promise<void> => {
    const connection = caller.index % run.job.connections;
    while (!run.isStopping) {
      const begin = performance.now();
      const epoch = run.outage === null ? 0 : epochMicros();
      try {
        await perform(caller);
        run.done(begin);
        (run.byConnection[connection] as number) += 1;
        run.outage?.acknowledged(caller.index, epoch);
      } catch (error) {
        await run.failed(error);
      }
    }
  };
  await Promise.all(callersOf(run).map(call));
}

async function outageLoop(run: Run): Promise<void> {
  const probes = new Set<Promise<void>>();
  let count = 0;
  const probe = async (caller: Caller): Promise<void> => {
    const begin = epochMicros();
    try {
      await caller.target.put(caller.randomKey(), caller.nextValue());
      run.outage?.probed(begin);
    } catch (error) {
      await run.failed(error);
    }
  };
  const timer = setInterval(() => {
    count += 1;
    const target = run.targets[count % run.targets.length] as Client;
    const probing = probe(new Caller(run.job, target, count));
    probes.add(probing);
    void probing.finally(() => probes.delete(probing));
  }, PROBE_EVERY_MS);
  await closedLoop(run);
  clearInterval(timer);
  await Promise.all(probes);
}

/** Puts each key once, starting at `firstKey`. */
async function fill(run: Run): Promise<void> {
  const { firstKey, keys } = run.job;
  let next = firstKey;
  const call = async (caller: Caller): Promise<void> => {
    while (!run.isStopping && next < firstKey + keys) {
      const number = next;
      next += 1;
      for (let isPut = false; !isPut && !run.isStopping;) {
        const begin = performance.now();
        try {
          await caller.target.put(keyOf(number), caller.nextValue());
          run.done(begin);
          isPut = true;
        } catch (error) {
          await run.failed(error);
        }
      }
    }
  };
  await Promise.all(callersOf(run).map(call));
}

/**
 * Sends requests at a fixed rate, with at most `clients` in flight. Latency counts from the time a request was due, so
 * a stall affects every request that had to wait for it.
 */
async function openLoop(run: Run): Promise<void> {
  const { ratePerSecond } = run.job;
  const perform = performOf(run);
  const idle = callersOf(run);
  const due: number[] = [];
  let head = 0;
  const call = async (caller: Caller): Promise<void> => {
    while (head < due.length) {
      const at = due[head] as number;
      head += 1;
      try {
        await perform(caller);
        run.done(at);
      } catch (error) {
        await run.failed(error);
      }
    }
    idle.push(caller);
  };
  run.overdue = () => due.length - head;
  const started = new Set<Promise<void>>();
  const begin = performance.now();
  let sent = 0;
  for (let tick = 1; !run.isStopping; tick += 1) {
    const at = begin + tick * OPEN_TICK_MS;
    // Missed ticks are caught up immediately, and their requests keep their original due time.
    const early = at - performance.now();
    if (early > 0) await delay(early);
    run.sendLag.record((performance.now() - at) * 1000);
    for (; sent < (tick * OPEN_TICK_MS * ratePerSecond) / 1000; sent += 1) due.push(at);
    while (idle.length > 0 && head < due.length) {
      const calling = call(idle.pop() as Caller);
      started.add(calling);
      void calling.finally(() => started.delete(calling));
    }
    if (head === due.length) {
      due.length = 0;
      head = 0;
    }
  }
  due.length = head;
  await Promise.all(started);
}
