// Candidates and holders of a lock share one line, and all that they are told is compared with the model's line.
import { RaftKvError } from "@raftkv/client";
import type { Client, Lock } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { KeyValue } from "@raftkv/protocol";
import { agrees, shown } from "../../ledger/agrees.js";
import { Examiner } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import type { Stage } from "../workload.js";

const NAME = "election";
const LINE = { start: Buffer.from(`${NAME}/`), end: Buffer.from(`${NAME}0`) };
const CANDIDATES = 3;

type Holder = Pick<Lock, "key" | "token" | "signal">;

export async function startElection(stage: Stage): Promise<void> {
  const { load, pauseMs } = stage;
  const examiner = new Examiner(NAME, stage);
  for (let at = 0; at <= CANDIDATES; at += 1) {
    const [client, random] = [await load.client(), stage.random.fork()];
    load.loop(random, pauseMs, async () => {
      const act = at === CANDIDATES ? observe : random.pick([lead, hold]);
      await examiner.ask("write", () => act({ ...stage, random }, client));
      const leader = (): Promise<unknown> => client.election(NAME).leader();
      if (random.chance(0.3)) await examiner.read({ leader: NAME }, leader, leaderAt, stage.ledger.last);
    });
  }
}

function leaderAt({ keys }: Step): KeyValue | null {
  return keys.in(LINE).sort((a, b) => a.createRevision - b.createRevision)[0] ?? null;
}

function drawLease(random: Random): { ttlSeconds: number; marginPercent: number } {
  return { ttlSeconds: random.pick([0.5, 2]), marginPercent: random.pick([5, 50]) };
}

/** A holder must be the first in line until it is told otherwise. */
async function checkFirst({ ledger, random }: Stage, { key, signal, token }: Holder): Promise<void> {
  for (const ms of [0, random.magnitude(1, 700)]) {
    await pause(ms);
    const first = leaderAt(ledger.last);
    if (!signal.aborted && !agrees({ key: Buffer.from(key), createRevision: token }, first && { ...first }))
      throw new Error(`${key} leads with token ${token}, but the first in line is ${shown(first)}`);
  }
}

function checkGone({ ledger }: Stage, { key, signal }: Holder): void {
  if (!signal.aborted && ledger.last.keys.get(Buffer.from(key)) !== null)
    throw new Error(`${key} is still in line after it has left`);
}

async function lead(stage: Stage, client: Client): Promise<void> {
  const { ledger, random } = stage;
  const election = client.election(NAME, drawLease(random));
  // An impatient candidate leaves from the middle of the line.
  const won = await election.campaign("won", { timeoutMs: random.pick([200, 3_000]) });
  try {
    await checkFirst(stage, won);
    const { index } = ledger.last;
    await election.proclaim("proclaimed");
    const expected = { createRevision: won.token, value: Buffer.from("proclaimed") };
    if (!ledger.steps.slice(index).some((step) => agrees(expected, leaderAt(step))))
      throw new Error(`${won.key} has proclaimed a value that no leader had`);
    if (random.chance(0.3)) return;
    await election.resign();
    checkGone(stage, won);
  } finally {
    await election[Symbol.asyncDispose]();
  }
}

async function hold(stage: Stage, client: Client): Promise<void> {
  const { ledger, random } = stage;
  const options = { ...drawLease(random), timeoutMs: 3_000 };
  const work = async (lock: Lock): Promise<Lock> => {
    await checkFirst(stage, lock);
    if (lock.remainingMs > options.ttlSeconds * 1000) throw new Error(`${lock.key} outlasts its lease`);
    return lock;
  };
  const { index } = ledger.last;
  let lock: Lock | null;
  if (random.chance(0.5)) {
    const signal = abortedAfter(random.magnitude(10, 3_000));
    lock = await client.withLock(NAME, work, { ...options, signal, wait: true });
  } else {
    lock = await client.lock(NAME, { ...options, wait: false });
    if (lock === null && ledger.steps.slice(index).every((step) => leaderAt(step) === null))
      throw new Error("a lock that nobody holds is refused");
    // The lock is seldom free, so a caller that is refused waits for it.
    lock ??= await client.lock(NAME, options);
    await (await work(lock))[Symbol.asyncDispose]();
  }
  if (lock === null) throw new Error("a caller that waits is refused the lock");
  if (lock.remainingMs > 0) throw new Error(`${lock.key} is still held after its release`);
}

/** Each leader must be the model's next one, also if it came at the revision just after the observer's first read. */
async function observe({ ledger, random }: Stage, client: Client): Promise<void> {
  const signal = abortedAfter(random.magnitude(50, 2_000));
  let [at, last] = [ledger.last.index, 0];
  for await (const leader of client.election(NAME).observe({ signal })) {
    // The observer may begin with any leader, and begins anew after a compaction.
    const maySkip = last === 0 || ledger.last.floor > last;
    const step = ledger.steps.slice(at).find((one) => {
      const { modRevision = last } = leaderAt(one) ?? {};
      return maySkip ? modRevision === leader.modRevision : modRevision !== last;
    });
    if (step === undefined || !agrees(leaderAt(step), leader, true))
      throw new Error(`an observer gets ${shown(leader)} instead of ${shown(step ? leaderAt(step) : null)}`);
    [at, last] = [step.index, leader.modRevision];
  }
}

function abortedAfter(ms: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(new RaftKvError("TIMEOUT", "the caller gives up")), ms);
  return controller.signal;
}
