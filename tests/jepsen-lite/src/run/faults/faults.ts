import { setMaxListeners } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import type { Testbed } from "../testbed/testbed.js";
import type { StruckFault } from "./effects.js";
import type { PlannedFault } from "./schedule.js";

/** Lets the faults happen at their times, as far as they end in time. Resolves when the last one is over. */
export async function playFaults(
  planned: readonly PlannedFault[],
  cluster: Testbed,
  {
    nowMs,
    onFault,
    signal,
    untilMs,
  }: {
    readonly nowMs: () => number;
    /** What would last longer is left out: starting the cluster took its part of the time. */
    readonly untilMs: number;
    readonly onFault: (label: string) => void;
    /** Ends it early. */
    readonly signal: AbortSignal;
  },
): Promise<StruckFault[]> {
  const over = abortedAfter(Math.max(untilMs - nowMs(), 0), signal);
  // Each fault listens to them.
  setMaxListeners(0, signal, over);
  const bands: StruckFault[] = [];
  const originMs = nowMs();
  const rest = (ms: number): Promise<void> => pause(Math.max(ms, 0), undefined, { signal }).catch(() => {});
  // On a slow machine a fault takes longer than it should; the next one of its group waits for its end.
  const turns = new Map<string, Promise<void>>();
  const inTurn = (fault: PlannedFault): Promise<void> => {
    const { groups } = fault.nemesis;
    const turn = Promise.all(groups.map((group) => turns.get(group) ?? Promise.resolve())).then(() =>
      play(fault),
    );
    for (const group of groups) turns.set(group, turn);
    return turn;
  };
  const play = async (fault: PlannedFault): Promise<void> => {
    const { lastsMs, nemesis, random, startMs } = fault;
    const dueMs = Math.max(originMs + startMs, nowMs());
    // A run without any shows nothing: the first one has its turn, however late the cluster was there.
    if (dueMs + lastsMs > untilMs && fault !== planned[0]) return;
    await rest(dueMs - nowMs());
    if (signal.aborted) return;
    const start = nowMs();
    const time = abortedAfter(lastsMs, signal);
    const struck = await nemesis.strike({ cluster, random, signal: time, over });
    onFault(struck.label);
    await rest(start + lastsMs - nowMs());
    const hadEffect = await struck.end();
    bands.push({ kind: nemesis.name, label: struck.label, start, end: nowMs(), hadEffect });
  };
  await Promise.all(planned.map(inTurn));
  return bands.sort((a, b) => a.start - b.start);
}

/**
 * Aborted after so long, or with the other one. By a timer of its own: a timeout signal that nothing but `AbortSignal.any` refers to may
 * be collected, and never fires (Node.js 20).
 */
function abortedAfter(ms: number, signal: AbortSignal): AbortSignal {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), ms);
  const onAbort = (): void => {
    clearTimeout(timer);
    controller.abort();
  };
  if (signal.aborted) onAbort();
  else signal.addEventListener("abort", onAbort, { once: true });
  return controller.signal;
}
