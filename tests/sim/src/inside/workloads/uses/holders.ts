// Holders of one lock keep it for several renewals, while another client deletes their entries and writes data under
// the lock's name. No waiter has a timeout, so one that sleeps for ever keeps the run from ending.
import { put } from "@raftkv/client";
import type { Client, Leadership } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { KeyValue } from "@raftkv/protocol";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";

const NAME = "holders";
const LINE = { start: Buffer.from(`${NAME}/`), end: Buffer.from(`${NAME}0`) };
const CLIENTS = 3;
const WAITERS_PER_CLIENT = 3;
const TTL_MS = 900;
/** The holder's clock may differ from the simulation's by this share. */
const DRIFT_RATIO = 0.02;

const keyOf = (lease: number): string => `${NAME}/${lease.toString(16).padStart(14, "0")}`;

function lineAt({ keys }: Step): KeyValue[] {
  const entries = keys.in(LINE).filter(({ key, lease }) => Buffer.from(key).toString() === keyOf(lease));
  return entries.sort((a, b) => a.createRevision - b.createRevision);
}

export const holders: Workload = {
  name: NAME,
  faults: ["client-link"],
  async start(stage) {
    const { load, pauseMs } = stage;
    const examiner = new Examiner(NAME, stage);
    for (let at = 0; at < CLIENTS; at += 1) {
      const client = await load.client();
      for (let waiter = 0; waiter < WAITERS_PER_CLIENT; waiter += 1) {
        const random = stage.random.fork();
        load.loop(random, pauseMs, async () => {
          await examiner.ask("write", () => random.pick([hold, lead])({ ...stage, random }, client));
        });
      }
    }
    // The intruder's answers are counted apart, so that they do not pass for the holders' progress.
    const [intruder, random] = [await load.client(), stage.random.fork()];
    const intrusions = new Examiner(`${NAME}/intruder`, stage);
    load.loop(random, TTL_MS, async () => {
      await intrusions.ask("write", () => intrude(stage, intruder, random));
    });
  },
  judge: judgedAtOnce,
};

function intrude({ ledger }: Stage, client: Client, random: Random): Promise<unknown> {
  const line = lineAt(ledger.last);
  const victim = (random.chance(0.6) ? line[0] : line[random.below(line.length + 1)])?.key ?? `${NAME}/none`;
  const data = Array.from({ length: random.pick([1, 40]) }, (_, at) => put(`${NAME}/${7 * at + 1}`, "data"));
  return random.pick<() => Promise<unknown>>([
    () => client.delete({ prefix: `${NAME}/` }),
    () => client.delete(victim),
    () => client.put(victim, "data"),
    () => client.put(`${NAME}/20260131094107`, "data"),
    // A lease's id is an index of the log, so a candidate may soon want this name.
    () => client.put(keyOf(ledger.last.index + random.between(2, 12)), "data"),
    () =>
      client
        .txn()
        .then(...data)
        .commit(),
  ])();
}

function hold(stage: Stage, client: Client): Promise<void> {
  const { index } = stage.ledger.last;
  return client.withLock(NAME, (lock) => checkHolder(stage, lock, index, () => lock.remainingMs), {
    ttlSeconds: TTL_MS / 1000,
  });
}

/** A run leads again after each loss, and ends its task's signal when it is stopped. */
async function lead(stage: Stage, client: Client): Promise<void> {
  const { ledger, random } = stage;
  const election = client.election(NAME, { ttlSeconds: TTL_MS / 1000 });
  const [stop, signals] = [new AbortController(), [] as AbortSignal[]];
  let { index } = ledger.last;
  const task = async (leadership: Leadership): Promise<void> => {
    if (signals.some(({ aborted }) => !aborted)) throw new Error("a run has two live leaderships");
    signals.push(leadership.signal);
    await checkHolder(stage, leadership, index, () => 0).catch((error: unknown) =>
      stage.cluster.world.fail(error),
    );
    ({ index } = ledger.last);
    if (leadership.signal.aborted) return;
    if (random.chance(0.5)) stop.abort();
    else await election.resign();
  };
  await election.run("value", task, { signal: stop.signal });
  if (signals.length === 0 || signals.some(({ aborted }) => !aborted))
    throw new Error("a run has ended without a leadership, or with a live one");
}

/**
 * A holder must have been the first in line (C22). Once its entry is gone, the first renewal that it sends afterwards
 * tells it (C23), so it never has a live signal with the time of a second such renewal. An election does not show its
 * remaining time, so a leader is held to the end of the first renewal's time.
 */
async function checkHolder(
  { cluster: { world }, ledger, load, random }: Stage,
  { key, signal, token }: Leadership,
  sinceIndex: number,
  remainingMs: () => number,
): Promise<void> {
  const isOwn = (entry: KeyValue | undefined): boolean => entry?.createRevision === token;
  const won = ledger.steps.slice(sinceIndex).find((step) => isOwn(lineAt(step)[0]));
  if (won === undefined)
    throw new Error(`${key} holds with token ${token}, but has never been the first in line`);
  const heldFromMs = world.nowMs;
  const endMs = heldFromMs + (load.isEnding || random.chance(0.7) ? random.magnitude(1, 100) : 3 * TTL_MS);
  let [index, goneMs] = [won.index, Infinity];
  while (!signal.aborted && world.nowMs < endMs) {
    const gone = ledger.steps.slice(index).find((step) => !lineAt(step).some(isOwn));
    index = ledger.last.index;
    goneMs = Math.min(goneMs, Math.max(gone?.atMs ?? Infinity, heldFromMs));
    const nextRenewalMs = goneMs + TTL_MS / 3;
    if (world.nowMs + remainingMs() > nextRenewalMs + TTL_MS * (1 + DRIFT_RATIO))
      throw new Error(
        `${key} is gone since ${Math.round(world.nowMs - goneMs)} ms, and its holder is not told`,
      );
    await pause(Math.min(TTL_MS / 20, endMs - world.nowMs));
  }
}
