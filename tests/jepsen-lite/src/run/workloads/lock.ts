import { checkLock } from "@raftkv/checker";
import type { LockOperation } from "@raftkv/checker";
import { compare, put } from "@raftkv/client";
import type { Client, Lock } from "@raftkv/client";
import { setTimeout as pause } from "node:timers/promises";
import type { Random } from "@raftkv/kit";
import { NothingDone, TIMEOUT_MS } from "../load.js";
import type { Load } from "../load.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const LOCKS = 2;
const PROCESSES = 4;
const TTL_SECONDS = 2;
const HELD_MS_MAX = 300;
const ATTEMPTS_MAX = 4;
/** The probability that a client uses its token again after releasing the lock. */
const LATE = 0.4;
/** The probability that a client waits so briefly that it may leave from the middle of the queue. */
const IMPATIENT = 0.3;

/** Uses locks to protect a key that stores the largest fencing token seen and rejects smaller ones. */
export const lock: Workload = {
  name: "lock",
  about: "locks with fencing tokens: each holder has a larger token, and late ones are refused",
  async start(stage) {
    const holders = new Map<string, Lock>();
    for (let at = 0; at < PROCESSES; at += 1)
      process(
        stage,
        await stage.load.client({}, undefined, at % 2 === 1 ? stage.released : undefined),
        holders,
      );
  },
  judge(history) {
    const options = { expires: true };
    const { accepted, acquired, findings, ok, refused } = checkLock(history as LockOperation[], options);
    const [first] = findings;
    const facts = `${acquired} times held, ${accepted} uses accepted, ${refused} refused`;
    return judgement(history, ok, facts, findings, first === undefined ? [] : [first.operation]);
  },
};

/** @throws {Error} if the previous holder has neither started releasing the lock nor been notified of losing it. */
async function take(holders: Map<string, Lock>, held: Lock): Promise<void> {
  const before = holders.get(held.name);
  holders.set(held.name, held);
  // An expired holder is notified by a timer, which may be late if this process stalled, so let timers run.
  await pause(1);
  await new Promise((resolve) => setImmediate(resolve));
  if (held.signal.aborted || holders.get(held.name) !== held) return;
  if (before !== undefined && !before.signal.aborted && isHeld.has(before))
    throw new Error(`${held.name} is held twice: with token ${before.token}, and with ${held.token}`);
}

/** The locks whose holders have not started releasing them. */
const isHeld = new WeakSet<Lock>();

function process({ load, random: all }: Stage, client: Client, holders: Map<string, Lock>): void {
  const random = all.fork();
  const own = load.newProcess();
  load.loop(random, 100, async () => {
    const key = `lock/${random.below(LOCKS)}`;
    const held: { lock: Lock | null } = { lock: null };
    const timeoutMs = random.chance(IMPATIENT) ? random.between(1, HELD_MS_MAX) : TIMEOUT_MS;
    await load.ask("lock", own, { op: "acquire", key }, async () => {
      held.lock = await client.lock(key, { ttlSeconds: TTL_SECONDS, timeoutMs });
      return { token: held.lock.token };
    });
    if (held.lock === null) return;
    isHeld.add(held.lock);
    await take(holders, held.lock);
    const { token } = held.lock;
    await use(load, client, own, { key, token });
    await pause(random.below(HELD_MS_MAX));
    await use(load, client, own, { key, token });
    await release(load, own, held.lock);
    await late(load, client, random, own, { key, token });
  });
}

interface Use {
  readonly key: string;
  readonly token: number;
}

async function late(load: Load, client: Client, random: Random, own: number, use_: Use): Promise<void> {
  if (!random.chance(LATE)) return;
  await pause(random.below(HELD_MS_MAX));
  await use(load, client, own, use_);
}

async function use(load: Load, client: Client, own: number, { key, token }: Use): Promise<void> {
  await load.ask("lock", own, { op: "guarded", key, token }, async () => ({
    accepted: await guarded(client, `guarded/${key}`, token),
  }));
}

/** @throws {NothingDone} if every attempt conflicts with another write. */
async function guarded(client: Client, key: string, token: number): Promise<boolean> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const found = await client.get(key);
    if (found !== null && Number(found.text()) > token) return false;
    const { succeeded } = await client
      .txn()
      .if(compare(key).modRevision.equals(found?.modRevision ?? 0))
      .then(put(key, String(token)))
      .commit();
    if (succeeded) return true;
  }
  throw new NothingDone("others were faster");
}

async function release(load: Load, own: number, held: Lock): Promise<void> {
  isHeld.delete(held);
  const invocation = { op: "release", key: held.name, token: held.token } as const;
  await load.ask("lock", own, invocation, async () => {
    await held.release();
    return {};
  });
}
