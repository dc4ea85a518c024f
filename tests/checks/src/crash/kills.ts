import type { Client } from "@raftkv/client";
import { Load } from "@raftkv/jepsen-lite/run/load";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { conclude } from "./verdict.js";
import type { Verdict } from "./verdict.js";

const NAME = "crash";
const TIMEOUT_MS = 10_000;

export interface KillLeaderOptions {
  /** The loop runs until this many puts are acknowledged. */
  readonly puts: number;
  readonly kills: number;
  /** The pause between puts while a node starts, which leaves processor time for that node. */
  readonly startPauseMs: number;
  readonly log: (line: string) => void;
}

export interface KillAllOptions {
  readonly rounds: number;
  readonly writers: number;
  /** The number of puts that must be acknowledged between two kills. */
  readonly putsBetween: number;
  readonly log: (line: string) => void;
}

/** Repeatedly kills and restarts the leader while one client puts keys in a loop. */
export function killLeader(nodes: NodeProcesses, options: KillLeaderOptions): Promise<Verdict> {
  const { kills, log, puts, startPauseMs } = options;
  return underLoad(nodes, { prefix: "leader/", count: 1 }, async (writers) => {
    for (let kill = 1; kill <= kills; kill += 1) {
      await writers.reach(Math.floor((puts * kill) / (kills + 2)));
      const { name } = await nodes.leader();
      log(`kill ${kill}: ${name} leads and is killed, ${writers.acknowledged} puts are acknowledged`);
      await nodes.kill(name);
      // The node stays down until the other two have made progress without it.
      await writers.reach(writers.acknowledged + Math.floor(puts / 20));
      writers.pauseMs = startPauseMs;
      nodes.spawn(name);
      await nodes.ready(name);
      writers.pauseMs = 0;
    }
    await writers.reach(puts);
  });
}

/** Repeatedly kills all nodes at once under load, and restarts them. */
export function killAll(nodes: NodeProcesses, options: KillAllOptions): Promise<Verdict> {
  const { log, putsBetween, rounds } = options;
  return underLoad(nodes, { prefix: "all/", count: options.writers }, async (writers) => {
    for (let round = 1; round <= rounds; round += 1) {
      await writers.reach(writers.acknowledged + putsBetween);
      log(`round ${round}: all are killed, ${writers.acknowledged} puts are acknowledged`);
      await nodes.killAll();
      await nodes.start();
    }
    await writers.reach(writers.acknowledged + putsBetween);
  });
}

async function underLoad(
  nodes: NodeProcesses,
  { count, prefix }: { readonly count: number; readonly prefix: string },
  play: (writers: PutLoad) => Promise<void>,
): Promise<Verdict> {
  const recorder = new Load(() => nodes.endpoints, performance.now(), TIMEOUT_MS);
  const clients = await Promise.all(Array.from({ length: count }, () => recorder.client()));
  const writers = new PutLoad(clients, {
    prefix: `${prefix}unique/`,
    put: (client, key, value) =>
      recordedPut(recorder, { client, process: clients.indexOf(client), prefix }, { key, value }),
  });
  try {
    await play(writers.start());
    await writers.stop();
  } finally {
    await Promise.allSettled([writers.stop()]);
    await recorder.close();
  }
  return conclude(nodes, writers, recorder);
}

/** Records a put in the history. Some follow writes and reads of a few shared keys, so that the history tests ordering too. */
async function recordedPut(
  recorder: Load,
  { client, process, prefix }: { readonly client: Client; readonly process: number; readonly prefix: string },
  { key, value }: { readonly key: string; readonly value: string },
): Promise<{ revision: number } | null> {
  const put = (to: string) =>
    recorder.ask(NAME, process, { op: "put", key: to, value }, async () => ({
      revision: (await client.put(to, value)).revision,
    }));
  const number = Number(value);
  const shared = `${prefix}shared/${number % 4}`;
  if (number % 5 === 0) await put(shared);
  if (number % 11 === 0)
    await recorder.ask(NAME, process, { op: "delete", key: shared }, async () => {
      const { revision, deleted } = await client.delete(shared);
      return { deleted: deleted === 1, revision };
    });
  if (number % 7 === 0)
    await recorder.ask(NAME, process, { op: "get", key: shared }, async () => {
      const found = await client.get(shared);
      const { modRevision = null, createRevision = null, version = null } = found ?? {};
      return { value: found?.text() ?? null, modRevision, createRevision, version };
    });
  return put(key);
}
