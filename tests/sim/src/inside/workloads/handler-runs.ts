// Counts the runs of handlers that share their keys and their client with `stm`, expiry, undo and revert, while an
// operator promotes their jobs. Each further run of a job needs a cause that docs/queues.md names (C21).
import { RaftKvError } from "@raftkv/client";
import type { Job, Stm } from "@raftkv/client";
import { pause } from "@raftkv/kit/sim";
import type { Stage } from "./workload.js";

const NAME = "handler-runs";
const [SETTING, COUNTER] = [`${NAME}/setting`, `${NAME}/counter`];
const KINDS = ["increments", "increments", "updates", "reads", "postpones", "throws"] as const;
const ATTEMPTS = 2;

type Kind = (typeof KINDS)[number];

interface Run {
  readonly job: Job<Kind>;
  /** The cluster's revision when the run began. */
  readonly began: number;
  /** The version of the key that the run has read. */
  modRevision: number | null;
  end: "wrote" | "postponed" | "compacted" | "failed" | null;
}

function unlessOfClient(error: unknown): void {
  if (!(error instanceof RaftKvError)) throw error;
}

/** @param lastChange the revision of the last put or deletion of the key that both runs have read. */
function hasCause(earlier: Run, later: Run, lastChange: number): boolean {
  const { attempt, signal } = earlier.job;
  if (later.job.attempt > ATTEMPTS) return false;
  // A lease that is lost between the two runs counts an attempt too.
  if (earlier.end === "postponed") return true;
  // Nobody removes these jobs, so any other abort stands for a lost lease.
  const isLeaseLost = signal.aborted && (signal.reason as RaftKvError).code !== "KEY_NOT_FOUND";
  if (later.job.attempt > attempt) return earlier.end === "failed" || isLeaseLost;
  // A key that both runs miss may have come and gone between them.
  const hasChanged =
    later.modRevision !== earlier.modRevision || (later.modRevision === 0 && lastChange > earlier.began);
  return earlier.end === "compacted" || (earlier.end === "wrote" && hasChanged);
}

export async function startHandlerRuns({ ledger, load, pauseMs, random }: Stage): Promise<void> {
  const [client, operator] = [await load.client(), (await load.client()).queue<Kind>(NAME)];
  const lastRuns = new Map<string, Run>();
  const lastChangeOf = (key: string): number =>
    ledger.stamps.lastChange(Buffer.from(key), ledger.last.revision)?.step.revision ?? 0;
  const handle = async (job: Job<Kind>, tx: Stm): Promise<void> => {
    const { data: kind, id } = job;
    const [earlier, run]: [Run | undefined, Run] = [
      lastRuns.get(id),
      { job, began: ledger.last.revision, modRevision: null, end: null },
    ];
    lastRuns.set(id, run);
    const key = kind === "updates" || kind === "reads" ? COUNTER : SETTING;
    const kv = await tx.get(key).catch((error: RaftKvError) => {
      if (error.code === "COMPACTED") run.end = "compacted";
      throw error;
    });
    run.modRevision = kv?.modRevision ?? 0;
    if (earlier !== undefined && !hasCause(earlier, run, lastChangeOf(key))) {
      const error = new Error(
        `job ${id}, which ${kind}, runs again without a cause in attempt ${job.attempt}`,
      );
      load.alongside(() => Promise.reject(error));
    }
    await pause(random.pick([0, 5, 30, 100]));
    if (kind === "throws") throw new Error("the attempt fails");
    if (kind === "reads") return;
    tx.increment(COUNTER);
    run.end = kind === "postpones" && earlier === undefined ? "postponed" : "wrote";
    if (run.end === "postponed") return job.postpone(20);
  };
  const worker = client.queue<Kind>(NAME).work(handle, {
    concurrency: 8,
    ttlSeconds: 3,
    ...(random.chance(0.3) && { timeLimitMs: 150 }),
    onError(_, job) {
      const run = lastRuns.get(job?.id ?? "");
      if (run !== undefined) run.end = "failed";
    },
  });
  load.signal.addEventListener("abort", () => void worker.close());
  const addAndPromote = async (): Promise<void> => {
    const delayMs = random.magnitude(1, 100);
    const { id } = await operator.add(random.pick(KINDS), { delayMs, attempts: ATTEMPTS, backoffMs: 20 });
    await pause(Math.max(0, delayMs - random.magnitude(1, 50)));
    await operator.promote(id);
  };
  const update = (): Promise<void> =>
    client.stm(async (tx) => {
      const count = Number((await tx.get(COUNTER))?.text() ?? 0);
      await pause(random.below(30));
      // A transaction that writes nothing invites those behind it to run before their turn.
      if (random.chance(0.8)) tx.put(COUNTER, String(count + 1));
    });
  const putAndTakeBack = async (): Promise<void> => {
    await pause(random.below(100));
    const keys = random.pick([SETTING, COUNTER]);
    const { revision } = await client.put(
      keys,
      String(random.below(100)),
      random.chance(0.6) ? { ttlSeconds: 0.1 } : {},
    );
    await pause(random.below(150));
    if (random.chance(0.5)) await client.undo(lastChangeOf(keys), { keys });
    else await client.revert({ prefix: `${NAME}/` }, { fromRevision: revision });
  };
  load.loop(random, Math.max(1_000, 4 * pauseMs), async () => {
    const calls = [1, 2, 3, 4].flatMap(() => [addAndPromote(), update()]).concat(putAndTakeBack());
    await Promise.all(calls.map((call) => call.catch(unlessOfClient)));
  });
}
