// The two queues that `npm run bench queue` compares, behind one interface.
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Queue } from "@raftkv/client";

export const HANDLERS = 64;
const PACKAGES = ["bullmq@6.9.0", "ioredis@6.2.0"];
const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "raftkv", PACKAGES.join("-"));

export interface QueueSide {
  readonly title: string;
  add(data: object): Promise<unknown>;
  /** Starts one worker. Its `close` resolves when the jobs that it has begun are finished. */
  work(handler: () => void): { close(): Promise<void> };
}

interface Closable {
  close(): Promise<void>;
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
  return spawnSync("redis-server", ["--version"]).status === 0 ? null : "it needs redis-server";
}

async function loadBullMq(): Promise<BullMq> {
  if (!existsSync(join(CACHE, "installed"))) {
    process.stderr.write(`installing ${PACKAGES.join(" and ")} in ${CACHE}\n`);
    mkdirSync(CACHE, { recursive: true });
    await promisify(execFile)("npm", [
      "install",
      "--prefix",
      CACHE,
      "--ignore-scripts",
      "--no-audit",
      ...PACKAGES,
    ]);
    writeFileSync(join(CACHE, "installed"), "");
  }
  return createRequire(join(CACHE, "index.js"))("bullmq") as BullMq;
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

/** Runs `body` with BullMQ on one Redis that syncs every write. Finished jobs are removed, as raftkv removes them. */
export async function withBullMq<T>(folder: string, body: (side: QueueSide) => Promise<T>): Promise<T> {
  const { Queue: BullQueue, Worker } = await loadBullMq();
  const connection = { host: "127.0.0.1", port: await freePort() };
  const durable = ["--appendonly", "yes", "--appendfsync", "always", "--save", ""];
  const address = ["--bind", connection.host, "--port", String(connection.port)];
  const redis = spawn("redis-server", [...address, "--dir", folder, ...durable], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const kill = (): void => void redis.kill("SIGKILL");
  process.once("exit", kill);
  try {
    await new Promise<void>((resolve, reject) => {
      redis.stdout.on("data", (text: Buffer) => text.includes("Ready to accept") && resolve());
      redis.once("exit", (code) => reject(new Error(`redis-server exited with ${code}`)));
    });
    const queue = new BullQueue("bench", { connection, defaultJobOptions: { removeOnComplete: true } });
    const side: QueueSide = {
      title: "BullMQ, one Redis",
      add: (data) => queue.add("job", data),
      work: (handler) => new Worker("bench", async () => handler(), { connection, concurrency: HANDLERS }),
    };
    try {
      return await body(side);
    } finally {
      await queue.close();
    }
  } finally {
    kill();
    process.off("exit", kill);
  }
}
