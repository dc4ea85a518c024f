import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "@raftkv/node";

/** Starts a Redis that syncs every write, and resolves with its port. `stop` kills it. */
export async function startRedis(
  folder: string,
  more: readonly string[],
  stop: AbortSignal,
): Promise<number> {
  const [port = 0] = await freePorts(1);
  const directory = join(folder, String(port));
  mkdirSync(directory);
  const durable = [
    "--appendonly",
    "yes",
    "--appendfsync",
    "always",
    "--save",
    "",
    "--repl-diskless-sync-delay",
    "0",
  ];
  const redis = spawn(
    "redis-server",
    ["--bind", "127.0.0.1", "--port", String(port), "--dir", directory, ...durable, ...more],
    {
      stdio: ["ignore", "pipe", "inherit"],
    },
  );
  stop.addEventListener("abort", () => redis.kill("SIGKILL"));
  await new Promise<void>((resolve, reject) => {
    redis.stdout.on("data", (text: Buffer) => text.includes("Ready to accept") && resolve());
    redis.once("exit", (code) => reject(new Error(`redis-server exited with ${code}`)));
  });
  return port;
}
