import { setMaxListeners } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import type { PlannedFault, StruckFault } from "@raftkv/chaos";

/** Injects the faults at their scheduled times, and resolves when the last one is over. */
export async function playFaults<Cluster>(
  planned: readonly PlannedFault<Cluster>[],
  cluster: Cluster,
  {
    nowMs,
    onFault,
    recovered,
    signal,
    untilMs,
  }: {
    readonly nowMs: () => number;
    /** A fault that would end after this time is skipped, which can happen if the cluster started slowly. */
    readonly untilMs: number;
    /** Gets each fault when it has struck. The object is completed when the fault ends. */
    readonly onFault: (fault: StruckFault, isGradual: boolean) => void;
    /** Resolves when the cluster is healthy. */
    readonly recovered: () => Promise<void>;
    /** Stops the faults early. */
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const over = abortedAfter(Math.max(untilMs - nowMs(), 0), signal);
  // Every fault adds listeners to these signals.
  setMaxListeners(0, signal, over);
  let originMs = nowMs();
  const rest = (ms: number): Promise<void> => pause(Math.max(ms, 0), undefined, { signal }).catch(() => {});
  // A fault may overrun on a slow machine, so each fault waits for the previous one in its groups.
  const turns = new Map<string, Promise<void>>();
  const inTurn = (fault: PlannedFault<Cluster>): Promise<void> => {
    const { groups } = fault.nemesis;
    const turn = Promise.all(groups.map((group) => turns.get(group) ?? Promise.resolve())).then(() =>
      play(fault),
    );
    for (const group of groups) turns.set(group, turn);
    return turn;
  };
  const play = async (fault: PlannedFault<Cluster>): Promise<void> => {
    const { lastsMs, nemesis, random, startMs } = fault;
    const dueMs = Math.max(originMs + startMs, nowMs());
    // The first fault always runs, however late, because a run without faults proves nothing.
    if (dueMs + lastsMs > untilMs && fault !== planned[0] && nemesis.isRequired !== true) return;
    await rest(dueMs - nowMs());
    if (signal.aborted) return;
    const start = nowMs();
    const time = abortedAfter(lastsMs, signal);
    const struck = await nemesis.strike({ cluster, random, signal: time, over });
    const band = { kind: nemesis.name, label: struck.label, start, end: null, hadEffect: true };
    onFault(band, nemesis.isGradual === true);
    await rest(start + lastsMs - nowMs());
    Object.assign(band, { hadEffect: await struck.end(), end: nowMs() });
  };
  const required = planned.filter(({ nemesis }) => nemesis.isRequired);
  if (required.length > 0) await recovered();
  for (const fault of required) {
    await play(fault);
    await recovered();
    // The later faults keep their distances, however long the recovery took.
    originMs = Math.max(originMs, nowMs() - (planned[planned.indexOf(fault) + 1]?.startMs ?? 0));
  }
  await Promise.all(planned.filter((fault) => !required.includes(fault)).map(inTurn));
}

/**
 * Returns a signal that aborts after `ms` or with `signal`. It uses its own timer, because on Node.js 20 a timeout
 * signal that only `AbortSignal.any` refers to can be garbage-collected and never fire.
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
