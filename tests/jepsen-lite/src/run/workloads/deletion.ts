import { RaftKvError, get, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { judge } from "../../check/judge.js";
import { ofOneNode } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const NAME = "deletion";
/** Deleting this many keys takes many ticks, so reads can overtake the deletion. */
const KEYS = 20_000;
const KEYS_PER_TXN = 1_000;
/** Writes wait for the deletion, and so do reads once any member has finished it. */
const PATIENT = { timeoutMs: 15_000 } as const;

/** The prefix being read. Its first and last keys are written together, and their count acts as a register. */
interface Round {
  prefix: string | null;
}

export const deletion: Workload = {
  name: NAME,
  about: "ranges and transactions at each node, beside long deletions: linearizable (not among all)",
  isHeavy: true,
  async start(stage) {
    const round: Round = { prefix: null };
    fillAndDelete(stage, round, await stage.load.client(PATIENT));
    for (const at of stage.load.endpoints.keys()) read(stage, round, ofOneNode(stage.load, at, PATIENT));
  },
  judge: (history) => judge(history, "register", { format: "jsonl" }),
};

function endsOf(prefix: string): readonly [string, string] {
  return [`${prefix}a`, `${prefix}z`];
}

function fillAndDelete({ load, pauseMs, random }: Stage, round: Round, client: Client): void {
  const own = load.newProcess();
  const write = (key: string, value: number, act: () => Promise<unknown>): Promise<unknown> =>
    load.ask(NAME, own, { op: "write", key, value }, () => act().then(() => ({})));
  const putAll = (keys: readonly string[]): Promise<unknown> =>
    client
      .txn()
      .then(...keys.map((key) => put(key, "")))
      .commit();
  let rounds = 0;
  load.loop(random.fork(), pauseMs, async () => {
    const prefix = `${NAME}/${rounds++}/`;
    for (let from = 0; from < KEYS && !load.isEnding; from += KEYS_PER_TXN) {
      const keys = Array.from({ length: KEYS_PER_TXN }, (_, at) => `${prefix}k${from + at}`);
      // These filler keys are never read, so a batch may fail or arrive late.
      await putAll(keys).catch((error: unknown) => {
        if (!(error instanceof RaftKvError)) throw error;
      });
    }
    if ((await write(prefix, 2, () => putAll(endsOf(prefix)))) === null) return;
    round.prefix = prefix;
    await write(prefix, 0, () => client.delete({ prefix }));
  });
}

function read({ load, pauseMs, random: all }: Stage, round: Round, clientOf: () => Promise<Client>): void {
  const random = all.fork();
  const own = load.newProcess();
  load.loop(random, pauseMs, async () => {
    const client = await clientOf();
    const { prefix } = round;
    if (prefix === null) return;
    const look = random.pick([byRange, byTxn]);
    await load.ask(NAME, own, { op: "read", key: prefix }, async () => ({
      value: await look(client, prefix),
    }));
  });
}

/** Counts only the last key, and doubles the result to represent both ends. */
async function byRange(client: Client, prefix: string): Promise<number> {
  return 2 * (await client.count({ prefix: endsOf(prefix)[1] }));
}

async function byTxn(client: Client, prefix: string): Promise<number> {
  const gets = endsOf(prefix).map((key) => get(key));
  const { results } = await client
    .txn()
    .then(...gets)
    .commit();
  return results.filter((result) => result.kind === "get" && result.kv !== null).length;
}
