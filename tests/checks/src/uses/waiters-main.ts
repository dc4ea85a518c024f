import { readFileSync } from "node:fs";
import type { Client, Lock } from "@raftkv/client";
import { log, option, runProgram } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { processorMs } from "../age/measures.js";

const SHORT_LINE = 40;
const RATIO_MAX = 2;

/** Returns the bytes that this process has read and written, which are nearly all on its sockets. */
function bytesMoved(): number {
  const counts = readFileSync("/proc/self/io", "utf8").matchAll(/^[rw]char: (\d+)/gm);
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0);
}

/** Lets a burst of waiters take one lock. @throws {Error} if too many hold it together, or a single holder out of order. */
async function burst(
  clients: readonly Client[],
  name: string,
  waiters: number,
  holders: number,
): Promise<void> {
  let [inside, lastToken] = [0, 0];
  const work = async ({ token }: Lock): Promise<void> => {
    if (inside >= holders || (holders === 1 && token <= lastToken))
      throw new Error(`token ${token} has ${name} out of turn`);
    [inside, lastToken] = [inside + 1, token];
    await new Promise(setImmediate);
    inside -= 1;
  };
  const turn = (at: number): Promise<void> =>
    (clients[at % clients.length] as Client).withLock(name, work, { holders });
  await Promise.all(Array.from({ length: waiters }, (_, at) => turn(at)));
}

async function check(
  settings: Readonly<Record<"waiters" | "clients" | "holders", number>>,
): Promise<boolean> {
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  const clients = await Promise.all(Array.from({ length: settings.clients }, () => nodes.connect()));
  const pids = [process.pid, ...nodes.names.map((name) => nodes.pid(name))];
  const spentMs = (): number => pids.reduce((sum, pid) => sum + processorMs(pid), 0);
  let bursts = 0;
  /** Both lengths of line get the same number of turns. */
  const costOfTurn = async (waiters: number): Promise<{ ms: number; bytes: number }> => {
    const [msBefore, bytesBefore] = [spentMs(), bytesMoved()];
    let turns = 0;
    for (; turns < settings.waiters; turns += waiters)
      await burst(clients, `locks/${(bursts += 1)}`, waiters, settings.holders);
    const bytes = (bytesMoved() - bytesBefore) / turns;
    return { ms: (spentMs() - msBefore) / turns, bytes };
  };
  log("warming up");
  await costOfTurn(SHORT_LINE);
  const [short, long] = [await costOfTurn(SHORT_LINE), await costOfTurn(settings.waiters)];
  await nodes.close();
  for (const [waiters, { bytes, ms }] of [
    [SHORT_LINE, short],
    [settings.waiters, long],
  ] as const)
    log(`a turn among ${waiters} takes ${ms.toFixed(2)} ms of processor time and ${Math.round(bytes)} bytes`);
  return long.ms <= RATIO_MAX * short.ms && long.bytes <= RATIO_MAX * short.bytes;
}

process.exitCode = await runProgram({
  name: "check waiters",
  about: `Lets bursts of waiters take a lock (C22). Fails if a turn in the long line costs the clients and nodes more
than twice the processor time or bytes of a turn among ${SHORT_LINE}. Needs Linux.`,
  options: {
    waiters: option.integer("waiters in the long line", 5_000, SHORT_LINE, 10_000),
    holders: option.integer("holders that the lock has at a time", 1, 1, 1_000),
    clients: option.integer("clients that the waiters are spread over", 1, 1, 1_000),
  },
  run: check,
});
