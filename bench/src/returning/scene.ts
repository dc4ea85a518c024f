import { setTimeout as delay } from "node:timers/promises";
import { Latencies } from "../loader/latencies.js";
import { epochMicros } from "../loader/outage.js";
import { JOB_DEFAULTS } from "../loader/protocol.js";
import type { Job } from "../loader/protocol.js";
import { withLoaders } from "../running.js";
import { SideError } from "../sides/side.js";
import type { RunningSide } from "../sides/side.js";

const STATUS_TIMEOUT_MS = 800;
const POLL_EVERY_MS = 200;

export interface Scene {
  readonly title: string;
  readonly load: Pick<Job, "clients" | "keys" | "ratePerSecond" | "valueBytes"> & Partial<Job>;
  readonly historySeconds: number;
  /** This many other keys of 256 bytes are stored before the load begins. */
  readonly storedKeys?: number;
  /** The seconds at which a follower dies and returns, a second member dies, and the run ends. */
  readonly at: Readonly<Record<"kill" | "start" | "secondKill" | "end", number>>;
  readonly second: "leader" | "follower";
  /** The README shows this scene, so it is played in every round. Other scenes are played once. */
  readonly isHeadline?: boolean;
}

export const SCENES = {
  small: {
    title: "3,000 puts of 1 KiB a second, away for 30 s",
    load: { clients: 256, keys: 100_000, ratePerSecond: 3_000, valueBytes: 1_024 },
    historySeconds: 3_600,
    at: { kill: 3, start: 33, secondKill: 45, end: 48 },
    second: "follower",
    isHeadline: true,
  },
  majority: {
    title: "the same, with the second kill at the start",
    load: { clients: 256, keys: 100_000, ratePerSecond: 3_000, valueBytes: 1_024 },
    historySeconds: 3_600,
    at: { kill: 3, start: 33, secondKill: 33, end: 45 },
    second: "follower",
    isHeadline: true,
  },
  stored: {
    title: "the first load, with a million keys stored",
    load: { clients: 256, keys: 100_000, ratePerSecond: 3_000, valueBytes: 1_024 },
    historySeconds: 3_600,
    storedKeys: 1_000_000,
    at: { kill: 5, start: 35, secondKill: 70, end: 75 },
    second: "follower",
  },
  large: {
    title: "1,000 puts of 16 KiB a second, away for 30 s",
    load: { clients: 64, keys: 20_000, ratePerSecond: 1_000, valueBytes: 16_384 },
    historySeconds: 30,
    at: { kill: 30, start: 60, secondKill: 100, end: 110 },
    second: "leader",
  },
  flood: {
    title: "a flood of 256-byte puts, away for 10 s",
    // etcd loses the puts that it has forwarded to a dead leader, so a longer timeout would lengthen its pause.
    load: { clients: 256, keys: 100_000, ratePerSecond: 0, valueBytes: 256, timeoutMs: 1_000 },
    historySeconds: 20,
    at: { kill: 15, start: 25, secondKill: 60, end: 70 },
    second: "leader",
  },
} as const satisfies Record<string, Scene>;

export interface Figures {
  /** Null if the follower never caught up. */
  readonly caughtUpSeconds: number | null;
  /** The longest time without an acknowledged put, from the second kill on. */
  readonly pauseMs: number;
  readonly p99Ms: number;
  readonly putsPerSecond: number;
  readonly failed: number;
  /** The puts that had been acknowledged at each report of the loader. */
  readonly totals: readonly { readonly second: number; readonly puts: number }[];
}

export async function playScene(
  running: RunningSide,
  { at, load, second, storedKeys = 0 }: Scene,
  { onSecond, signal }: { readonly onSecond: (second: number) => void; readonly signal: AbortSignal },
): Promise<Figures> {
  if (storedKeys > 0) await fill(running, { firstKey: load.keys, keys: storedKeys }, signal);
  const leader = await running.leader();
  const [away = "", other = ""] = [...running.pids().keys()].filter((name) => name !== leader);
  const [survivor, doomed] = second === "leader" ? [other, leader] : [leader, other];
  return withLoaders(running.loaderOf([survivor]), { count: 1, signal }, async (loaders) => {
    const times = { warmupSeconds: 0, seconds: at.end, afterMarkSeconds: at.end };
    const beganMs = performance.now();
    const totals = [{ second: 0, puts: 0 }];
    const onProgress = (puts: number): void =>
      void totals.push({ second: (performance.now() - beganMs) / 1_000, puts });
    const hooks = { onMeasuring() {}, onRecovered() {}, onProgress };
    const direct = async (): Promise<number | null> => {
      let caughtUp = Promise.resolve<number | null>(null);
      for (let now = 1; now <= at.end; now += 1) {
        await delay(Math.max(0, beganMs + 1_000 * now - performance.now()), null, { signal });
        onSecond(now);
        if (now === at.kill) running.signal(away, "SIGKILL");
        if (now === at.secondKill) {
          if ((await running.leader()) !== leader)
            throw new SideError("the leader changed before the second kill");
          running.signal(doomed, "SIGKILL");
          loaders.control({ mark: Math.round(epochMicros()) });
        }
        if (now === at.start) {
          caughtUp = secondsToCatchUp(running, { away, survivor, signal, limitSeconds: at.end - now });
          await running.restart(away);
        }
      }
      return caughtUp;
    };
    const [result, caughtUpSeconds] = await Promise.all([
      loaders.run({ ...JOB_DEFAULTS, ...load, ...times, mode: "steady", connections: 4 }, hooks),
      direct(),
    ]);
    const latencies = new Latencies();
    latencies.add(result.latencies);
    return {
      caughtUpSeconds,
      pauseMs: (result.outage?.gapMicros ?? NaN) / 1_000,
      p99Ms: latencies.percentile(99) / 1_000,
      putsPerSecond: result.operations / result.seconds,
      failed: Object.values(result.errors).reduce((sum, count) => sum + count, 0),
      totals,
    };
  });
}

async function fill(
  running: RunningSide,
  keys: Pick<Job, "firstKey" | "keys">,
  signal: AbortSignal,
): Promise<void> {
  const job = {
    ...JOB_DEFAULTS,
    ...keys,
    mode: "fill",
    clients: 256,
    connections: 4,
    valueBytes: 256,
  } as const;
  const hooks = { onMeasuring() {}, onRecovered() {}, onProgress() {} };
  const { errors } = await withLoaders(
    running.loaderOf([await running.leader()]),
    { count: 1, signal },
    (loaders) => loaders.run(job, hooks),
  );
  if (Object.keys(errors).length > 0) throw new SideError(`the fill has failed: ${JSON.stringify(errors)}`);
}

interface Return {
  readonly away: string;
  readonly survivor: string;
  readonly limitSeconds: number;
  readonly signal: AbortSignal;
}

/** Waits until `away` has what `survivor` had a second earlier. Returns null if it never does. */
async function secondsToCatchUp(
  running: RunningSide,
  { away, limitSeconds, signal, survivor }: Return,
): Promise<number | null> {
  const beganMs = performance.now();
  const elapsed = (): number => (performance.now() - beganMs) / 1_000;
  const seen: { second: number; revision: number }[] = [];
  while (elapsed() < limitSeconds && !signal.aborted) {
    const asked = elapsed();
    const [own, latest] = await Promise.all([revisionAt(running, away), revisionAt(running, survivor)]);
    const now = elapsed();
    seen.push({ second: asked, revision: latest });
    if (seen.some(({ revision, second }) => second >= now - 1 && own >= revision)) return now;
    await delay(POLL_EVERY_MS);
  }
  return null;
}

/** Returns NaN if the member does not answer in time. */
async function revisionAt(running: RunningSide, name: string): Promise<number> {
  const request = { method: "POST", body: "{}", signal: AbortSignal.timeout(STATUS_TIMEOUT_MS) };
  try {
    const answer = await fetch(`http://${running.address(name)}/v3/maintenance/status`, request);
    return Number(((await answer.json()) as { header?: { revision?: string } }).header?.revision);
  } catch {
    return NaN;
  }
}
