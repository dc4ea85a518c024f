import { once, setMaxListeners } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { DURATION_MS_MAX } from "@raftkv/base/command";
import type { DiskBudget } from "./disk-budget.js";
import type { Meter } from "./meter.js";
import { Violation } from "./registers.js";
import type { Register, Registers } from "./registers.js";

export const KEYS_PER_CALLER = 4;
export const REQUESTS_PER_PUT = 10;
/** The callers make up for late timers, but not for an outage, which would end in a burst. */
const CATCH_UP_MS = 50;
/** After Ctrl-C, the last requests get only this long. */
const INTERRUPTED_MS = 2_000;

export interface Load {
  readonly timeMs: number;
  readonly callers: number;
  /** The requests a second of all callers together, or 0 for no limit. */
  readonly rate: number;
  /** The history that one put adds. */
  readonly putBytes: number;
  /** How long the last requests may take after the end, and then the last read of each key. */
  readonly timeoutMs: number;
}

/**
 * Runs the load until its time is over, `over` fires, `signal` interrupts it or a request fails, and then checks every
 * key once more.
 */
export async function runLoad(
  { callers, putBytes, rate, timeMs, timeoutMs }: Load,
  { budget, meter, registers }: { budget: Pick<DiskBudget, "spend">; meter: Meter; registers: Registers },
  signal: AbortSignal,
  over?: AbortSignal,
) {
  const failures: Error[] = [];
  const ending = new AbortController();
  const ended = once(ending.signal, "abort");
  const end = (): void => ending.abort();
  const fail = (error: Error): void => {
    const hasExpired = "code" in error && error.code === "LEASE_NOT_FOUND";
    failures.push(
      hasExpired
        ? new Error("the temporary keys have expired, because their lease could not be renewed")
        : error,
    );
    end();
  };
  setMaxListeners(0, ending.signal);
  let dueMs = performance.now();

  const call = async (caller: number): Promise<void> => {
    // Each caller starts at another step, so that the puts do not come in waves. The first starts with a put, so
    // that even the shortest run measures one.
    for (let step = caller; !ending.signal.aborted; step++) {
      if (rate > 0) {
        const nowMs = performance.now();
        const waitMs = Math.max(dueMs - nowMs, -CATCH_UP_MS);
        dueMs = nowMs + waitMs + 1_000 / rate;
        if (waitMs > 0 && !(await sleep(waitMs, true, { signal: ending.signal }).catch(() => false))) return;
      }
      // A caller puts one of its own keys, reads it back, and then reads anybody's keys.
      const phase = step % REQUESTS_PER_PUT;
      const own = caller * KEYS_PER_CALLER + (Math.floor(step / REQUESTS_PER_PUT) % KEYS_PER_CALLER);
      const index = phase <= 1 ? own : Math.floor(Math.random() * registers.all.length);
      const kind = phase === 0 ? "put" : "get";
      const shortage = kind === "put" ? budget.spend(putBytes) : null;
      if (shortage !== null) throw new Error(`the load stopped early, because ${shortage}`);
      const sentMs = meter.sent(kind);
      // A request waits out any outage, because a put that was given up would have no known outcome.
      await registers[kind](registers.all[index] as Register, DURATION_MS_MAX);
      meter.answered(kind, sentMs);
    }
  };
  const readBack = async (caller: number): Promise<void> => {
    for (const register of registers.all.slice(caller * KEYS_PER_CALLER, (caller + 1) * KEYS_PER_CALLER))
      await registers.get(register, timeoutMs);
  };
  const inAllCallers = (act: typeof call) =>
    Promise.all(Array.from({ length: callers }, (_, caller) => act(caller).catch(fail)));

  const timer = setTimeout(end, signal.aborted ? 0 : timeMs);
  for (const one of [signal, over]) one?.addEventListener("abort", end);
  const calling = inAllCallers(call);
  await ended;
  clearTimeout(timer);
  const interrupted = (signal.aborted ? Promise.resolve() : once(signal, "abort")).then(() =>
    sleep(INTERRUPTED_MS, null, { ref: false }),
  );
  const isAnswered =
    (await Promise.race([calling, interrupted, sleep(timeoutMs, null, { ref: false })])) !== null;
  const totals = meter.totals();
  if (isAnswered)
    await Promise.all([inAllCallers(readBack), registers.requireRevision(timeoutMs).catch(fail)]);
  else fail(new Error("the cluster did not answer the last requests in time"));
  const failure = failures.find((error) => error instanceof Violation) ?? failures[0] ?? null;
  return { totals, failure, isAnswered };
}
