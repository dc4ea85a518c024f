// One client keeps several leases and watches for a long time, so that the library has to carry them through faults.
import { RaftKvError, connect, increment } from "@raftkv/client";
import type { Client, Watch } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { judgement } from "@raftkv/jepsen-lite/run/workloads/workload";
import type { Stage, Workload } from "./workload.js";

const NAME = "keeper";
const COUNTERS = ["keeper/count/a", "keeper/count/b"] as const;
const HOLDERS = 4;
const WATCHES = 4;
const TTL_MS = [300, 2_000] as const;
/** The nodes' clocks may run faster than the client's by less than this. */
const DRIFT_RATIO = 0.01;

interface Follower {
  readonly watch: Watch<string>;
  /** The count in the last transaction that the watch has delivered, or null if it has delivered none. */
  count: number | null;
  /** Whether the watch has reported an outage, and not yet its end. */
  isOut: boolean;
}

interface Run {
  readonly followers: Follower[];
  /** The revisions of the acknowledged counts. */
  readonly revisions: number[];
}

const RUNS = new WeakMap<Stage["load"], Run>();

export const keeper: Workload = {
  name: NAME,
  faults: ["client-link"],
  async start(stage) {
    const { load, pauseMs, random } = stage;
    const run: Run = { followers: [], revisions: [] };
    RUNS.set(load, run);
    const { endpoints } = load;
    const client = await load.client(random.chance(0.5) ? {} : { endpoints: [random.pick(endpoints)] });
    const [writer, process] = [await load.client(), load.newProcess()];
    load.loop(random, pauseMs / 2, async () => {
      if (run.followers.length < WATCHES && random.chance(0.2)) follow(stage, run, client, random.fork());
      // Short deadlines beside long ones make the client order its timers.
      const timeoutMs = random.pick([20, 300, 3_000]);
      await load.ask(`${NAME}/count`, process, { op: "read", key: NAME }, () =>
        count(run, writer, timeoutMs),
      );
    });
    const { clusterId } = await stage.cluster.leader();
    load.loop(random.fork(), 8 * pauseMs, () => visit(stage, String(clusterId)));
    for (let at = 0; at < HOLDERS; at += 1) {
      const own = random.fork();
      load.loop(own, pauseMs, () => hold(stage, client, writer, own));
    }
  },
  async finish({ load }, client) {
    const run = RUNS.get(load) as Run;
    const started = await Promise.all(run.followers.map(({ watch }) => watch.started));
    const { value } = await count(run, client);
    const isComplete = ({ count: seen, isOut, watch }: Follower): boolean =>
      ((seen ?? 0) >= value && !isOut) || watch.endReason === "failed";
    await until(`the watches from ${started.join()} reach count ${value}`, () =>
      run.followers.every(isComplete),
    );
    for (const { watch } of run.followers) await watch[Symbol.asyncDispose]();
    if (run.followers.some(({ watch }) => watch.endReason === null))
      throw new Error("a watch outlives its disposal");
  },
  judge: (history) => judgement(history, true, "checked during the run", [], []),
};

/** A client connects only to the cluster that it names, not after its signal has aborted, and not after its disposal. */
async function visit({ cluster, random }: Stage, clusterId: string): Promise<void> {
  const other = clusterId.replace(/.$/, (last) => (last === "0" ? "1" : "0"));
  const aborted = new AbortController();
  aborted.abort();
  const mistake = random.pick([null, { clusterId: other }, { signal: aborted.signal }]);
  const client = await connect({
    endpoints: cluster.endpoints,
    ...cluster.login,
    clusterId,
    ...mistake,
  }).catch((error: RaftKvError) => {
    if (mistake === null && error.code === "WRONG_CLUSTER") throw error;
  });
  if (client === undefined) return;
  if (mistake !== null) throw new Error(`a client connects despite its ${Object.keys(mistake).join()}`);
  await client[Symbol.asyncDispose]();
  const code = await client.get(NAME).catch((error: RaftKvError) => error.code);
  if (code !== "CLOSED") throw new Error("a client works after its disposal");
}

async function count(run: Run, client: Client, timeoutMs?: number): Promise<{ readonly value: number }> {
  const { results, revision } = await client
    .txn()
    .then(...COUNTERS.map((key) => increment(key)))
    .commit(timeoutMs === undefined ? {} : { timeoutMs });
  run.revisions.push(revision);
  return { value: results[0]?.kind === "increment" ? results[0].value : 0 };
}

/** Starts a watch that must deliver both counters together, with every count from its start to the end of the run (F6). */
function follow({ cluster, pauseMs }: Stage, run: Run, client: Client, random: Random): void {
  // A slow reader with a tiny queue makes the watch pause and register again.
  const isSlow = run.followers.length % 2 === 0;
  const turn = (isOut: boolean) => (): void => {
    if (follower.isOut === isOut)
      cluster.world.fail(new Error(`a watch reports twice that an outage ${isOut ? "begins" : "ends"}`));
    follower.isOut = isOut;
  };
  const options = {
    onDisconnected: turn(true),
    onConnected: turn(false),
    ...(isSlow && { maxQueuedBytes: 1_000 }),
  };
  const watch = client.watch({ prefix: "keeper/count/" }, options);
  const follower: Follower = { watch, count: null, isOut: false };
  run.followers.push(follower);
  const read = async (): Promise<void> => {
    const started = await watch.started;
    for await (const events of watch.transactions()) {
      const [counts, revision] = [events.map(({ kv }) => Number(kv?.text())), events[0]?.revision ?? 0];
      const expected = follower.count === null ? (counts[0] ?? 0) : follower.count + 1;
      if (counts.join() !== `${expected},${expected}`)
        throw new Error(`a watch got the counts ${counts.join()} after ${follower.count}`);
      if (
        follower.count === null &&
        (revision <= started || run.revisions.some((one) => one > started && one < revision))
      )
        throw new Error(`a watch that started at revision ${started} got revision ${revision} first`);
      follower.count = expected;
      if (isSlow && random.chance(0.1)) await pause(random.below(2 * pauseMs));
    }
  };
  read().catch((error: unknown) => {
    // Another workload may compact the history.
    if (!(error instanceof RaftKvError) || error.code !== "COMPACTED") cluster.world.fail(error);
  });
}

/**
 * Keeps a lease for a while and then lets it expire. The lease must exist for as long as `remainingMs` has promised, and
 * must be reported lost before that time (F5). Only a lease that has outlived its TTL counts as progress.
 */
async function hold({ load }: Stage, client: Client, other: Client, random: Random): Promise<void> {
  const ttlMs = random.between(...TTL_MS);
  await load.ask(NAME, load.newProcess(), { op: "read", key: NAME }, async () => {
    let losses = 0;
    const onLost = (): void => void (losses += 1);
    const lease = await client.lease({
      ttlSeconds: ttlMs / 1000,
      marginPercent: random.pick([1, 10, 50]),
      onLost,
    });
    const key = `${NAME}/lease/${lease.id}`;
    const attached = other.put(key, "", { lease: lease.id }).catch(() => null);
    const [grantedMs, stopMs] = [load.nowMs(), load.nowMs() + random.below(3 * ttlMs)];
    let promisedMs = grantedMs + lease.remainingMs;
    while (load.nowMs() < stopMs && !lease.signal.aborted) {
      promisedMs = load.nowMs() + lease.remainingMs;
      await pause(ttlMs / 10);
      if (lease.remainingMs === 0 && !lease.signal.aborted)
        throw new Error(`lease ${lease.id} has run out and is not reported lost`);
    }
    const wasKept = !lease.signal.aborted && stopMs > grantedMs + ttlMs;
    if (losses !== Number(lease.signal.aborted))
      throw new Error(`lease ${lease.id} is reported lost ${losses} times`);
    lease.stop();
    const sureMs = promisedMs - DRIFT_RATIO * ttlMs;
    await pause(sureMs - load.nowMs() - random.magnitude(1, 100));
    await other.leaseStatus(lease.id).catch((error: RaftKvError) => {
      if (error.code === "LEASE_NOT_FOUND" && load.nowMs() < sureMs)
        throw new Error(`lease ${lease.id} is gone ${promisedMs - load.nowMs()} ms before the promised time`);
    });
    const left =
      (await attached) &&
      (await other.timeToLive(key).then(
        (one) => one ?? { remainingMs: 0 },
        () => null,
      ));
    if (left !== null && load.nowMs() + (left.remainingMs ?? -Infinity) < sureMs)
      throw new Error(
        `${key} has ${left.remainingMs} ms left, but ${promisedMs - load.nowMs()} ms are promised`,
      );
    if (!wasKept) throw new NothingDone("the lease was not kept beyond its TTL");
    return {};
  });
}
