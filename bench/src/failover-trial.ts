import { setTimeout as delay } from "node:timers/promises";
import { epochMicros } from "./loader/outage.js";
import { JOB_DEFAULTS } from "./loader/protocol.js";
import type { Outage } from "./loader/protocol.js";
import { waitFor } from "./sides/servers.js";
import type { LoaderGroup } from "./loader/group.js";
import type { Harm } from "./report/failover-table.js";
import type { RunningSide } from "./sides/side.js";

export const SIGNALS: Readonly<Record<Harm, NodeJS.Signals>> = {
  kill: "SIGKILL",
  stop: "SIGSTOP",
  end: "SIGTERM",
};
/** The load runs for at least this long before the leader is signalled. */
const BEFORE_MS = 1_500;
const BEFORE_SPREAD_MS = 500;
const RUN_SECONDS_MAX = 600;
const HEALED_LIMIT_MS = 60_000;

export interface TrialOptions {
  readonly clients: number;
  readonly timeoutMs: number;
  readonly afterSeconds: number;
  readonly signal: AbortSignal;
}

/** Signals the leader under load, and returns the outage once all nodes serve again. */
export async function runTrial(
  { loaders, running }: { readonly loaders: LoaderGroup; readonly running: RunningSide },
  harm: Harm,
  { afterSeconds, clients, signal, timeoutMs }: TrialOptions,
): Promise<Outage> {
  const nothing = (): void => undefined;
  const job = {
    ...JOB_DEFAULTS,
    mode: "outage",
    clients,
    connections: clients,
    warmupSeconds: 0,
    seconds: RUN_SECONDS_MAX,
    afterMarkSeconds: afterSeconds,
    timeoutMs,
  } as const;
  const result = loaders.run(job, { onMeasuring: nothing, onProgress: nothing, onRecovered: nothing });
  // The random delay keeps the failure from always falling at the same point between two heartbeats.
  await Promise.race([delay(BEFORE_MS + Math.random() * BEFORE_SPREAD_MS), result]);
  const leader = await running.leader();
  running.signal(leader, SIGNALS[harm]);
  loaders.control({ mark: Math.round(epochMicros()) });
  // Killing a loader whose client hangs fails the job.
  const timer = setTimeout(() => loaders.kill(), afterSeconds * 1000 + timeoutMs + HEALED_LIMIT_MS);
  const { outage } = await result.finally(() => clearTimeout(timer));
  if (outage === undefined) throw new Error("the loader told nothing of the outage");
  if (harm === "stop") running.signal(leader, "SIGCONT");
  else await running.restart(leader);
  const isHealed = async (): Promise<boolean> => {
    const serving = await Promise.all([...running.pids().keys()].map((name) => running.isServing(name)));
    return serving.every(Boolean);
  };
  await waitFor(`the return of ${leader}`, isHealed, { limitMs: HEALED_LIMIT_MS, signal });
  return outage;
}
