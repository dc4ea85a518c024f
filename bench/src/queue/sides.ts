// The queues that `npm run bench queue` compares, behind one interface.
import { spawnSync } from "node:child_process";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Queue } from "@raftkv/client";
import { installed } from "../sides/packages.js";
import { startRedis } from "../sides/redis.js";

export const HANDLERS = 64;
const HOST = "127.0.0.1";
const PACKAGES = ["bullmq@6.9.0", "ioredis@6.2.0"];

export interface QueueSide {
  readonly title: string;
  add(data: object): Promise<unknown>;
  /** Starts one worker. Its `close` resolves when the jobs that it has begun are finished. */
  work(handler: () => void): { close(): Promise<void> };
}

interface Closable {
  close(): Promise<void>;
}

interface Redis {
  call(command: string, ...words: (string | number)[]): Promise<unknown>;
  disconnect(): void;
}

interface BullMq {
  Queue: new (
    name: string,
    options: object,
  ) => Closable & { add(name: string, data: object): Promise<unknown> };
  Worker: new (name: string, handler: () => Promise<void>, options: object) => Closable;
}

export function ourSide(title: string, queue: Queue): QueueSide {
  return {
    title,
    add: (data) => queue.add(data),
    work: (handler) => queue.work(handler, { concurrency: HANDLERS }),
  };
}

export function redisMissing(): string | null {
  const [, major, minor] =
    /v=(\d+)\.(\d+)/.exec(String(spawnSync("redis-server", ["--version"]).stdout)) ?? [];
  return Number(major) + Number(minor) / 100 >= 7.02
    ? null
    : "it needs redis-server 7.2 or later, which has WAITAOF";
}

/**
 * Returns a function that waits until the primary and one replica have synced the connection's writes so far. Callers
 * share one WAITAOF, because each blocks the connection.
 */
function majoritySync(connection: Redis): () => Promise<unknown> {
  let next: Promise<unknown> | null = null;
  return () =>
    (next ??= nextTurn().then(() => {
      next = null;
      // A replica reports before it syncs, and unasked only once a second, so WAITAOF must be the second question.
      return Promise.all([connection.call("WAIT", 1, 0), connection.call("WAITAOF", 1, 1, 0)]);
    }));
}

/**
 * Runs `body` with BullMQ on a Redis that syncs every write. With replicas, an add is answered and a handler is run only
 * once a majority has synced, as in raftkv. Finished jobs are removed, as raftkv removes them.
 */
export async function withBullMq<T>(
  folder: string,
  replicas: 0 | 2,
  body: (side: QueueSide) => Promise<T>,
): Promise<T> {
  const require = await installed(PACKAGES);
  const { Queue: BullQueue, Worker } = require("bullmq") as BullMq;
  const { Redis: Connection } = require("ioredis") as { Redis: new (options: object) => Redis };
  const stopping = new AbortController();
  const kill = (): void => stopping.abort();
  const connections: Redis[] = [];
  process.once("exit", kill);
  try {
    const port = await startRedis(folder, [], stopping.signal);
    for (let at = 0; at < replicas; at += 1)
      await startRedis(folder, ["--replicaof", HOST, String(port)], stopping.signal);
    const open = () => {
      const connection = new Connection({ host: HOST, port, maxRetriesPerRequest: null });
      connections.push(connection);
      return { connection, sync: replicas === 0 ? null : majoritySync(connection) };
    };
    const [adder, worker] = [open(), open()];
    await adder.connection.call("SET", "ready", 1);
    await adder.connection.call("WAIT", replicas, 0);
    const queue = new BullQueue("bench", {
      connection: adder.connection,
      defaultJobOptions: { removeOnComplete: true },
    });
    const side: QueueSide = {
      title: replicas === 0 ? "BullMQ, one Redis" : "BullMQ, Redis with two replicas",
      add: (data) => queue.add("job", data).then(adder.sync),
      work(handler) {
        const run = async (): Promise<void> => {
          if (worker.sync !== null) await worker.sync();
          handler();
        };
        return new Worker("bench", run, { connection: worker.connection, concurrency: HANDLERS });
      },
    };
    try {
      return await body(side);
    } finally {
      await queue.close();
    }
  } finally {
    for (const connection of connections) connection.disconnect();
    kill();
    process.off("exit", kill);
  }
}
