import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { fileURLToPath } from "node:url";

/** The stages of a snapshot on a follower: being received, completely received, and installed. */
export type Moment = "receiving" | "whole" | "installed";

interface Order {
  readonly moment: Moment | "verifying";
  readonly pid: number;
  /** The group's directory, which contains the checkpoint file. */
  readonly directory: string;
}

/**
 * Kills the process as soon as its snapshot reaches `moment`, and returns the stage actually reached. It polls from a
 * worker thread, because the stages are only milliseconds apart.
 */
export function killAt(moment: Order["moment"], pid: number, directory: string): Promise<Moment> {
  const order: Order = { moment, pid, directory };
  return new Promise((resolve, reject) => {
    const worker = new Worker(fileURLToPath(import.meta.url), { workerData: order });
    worker.once("message", resolve);
    worker.once("error", reject);
  });
}

const LIMIT_MS = 600_000;
const LOOK_EVERY_MS = 0.2;

/** Returns the stage that a stopped follower reached, given its store's generation before the snapshot. */
export function momentSince(before: number, directory: string): Moment {
  if (existsSync(join(directory, "checkpoint.incoming"))) return "whole";
  return generation(directory) === before ? "receiving" : "installed";
}

export function generation(directory: string): number {
  return Number(/"generation":(\d+)/.exec(readFileSync(join(directory, "checkpoint"), "latin1"))?.[1]);
}

function watchAndKill({ moment, pid, directory }: Order): Moment {
  const incoming = join(directory, "checkpoint.incoming");
  const clock = new Int32Array(new SharedArrayBuffer(4));
  const deadline = performance.now() + LIMIT_MS;
  // Wait until the node has cleaned up any incoming snapshot left by its previous run.
  while (existsSync(incoming) && performance.now() < deadline) Atomics.wait(clock, 0, 0, LOOK_EVERY_MS);
  const before = generation(directory);
  // LevelDB creates its lock file when the verification opens the copy.
  const isCopyOpen = (): boolean =>
    readdirSync(directory).some(
      (name) => name !== `store-${before}` && existsSync(join(directory, name, "LOCK")),
    );
  for (;;) {
    const isInstalled = !existsSync(incoming) && generation(directory) !== before;
    if (
      isInstalled ||
      (moment === "verifying" && isCopyOpen()) ||
      (moment === "whole" && existsSync(incoming))
    ) {
      process.kill(pid, "SIGKILL");
      return momentSince(before, directory);
    }
    if (performance.now() > deadline)
      throw new Error(`not within ${LIMIT_MS} ms: a snapshot that is ${moment}`);
    Atomics.wait(clock, 0, 0, LOOK_EVERY_MS);
  }
}

if (!isMainThread) parentPort?.postMessage(watchAndKill(workerData as Order));
