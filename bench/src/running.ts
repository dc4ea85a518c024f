import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { LoaderGroup } from "./loader/group.js";
import type { LoaderCommand } from "./loader/process.js";
import type { RunningSide, Side, StartOptions } from "./sides/side.js";

/** Runs `body` with a new folder inside `parent`, and removes the folder afterwards. */
export async function withFolder<T>(parent: string, body: (folder: string) => Promise<T>): Promise<T> {
  await mkdir(parent, { recursive: true });
  const folder = await mkdtemp(join(resolve(parent), "raftkv-bench-"));
  try {
    return await body(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** Runs `body` with a fresh cluster, and removes the cluster and its data afterwards. */
export function withSide<T>(
  side: Side,
  { directory, ...options }: StartOptions,
  body: (running: RunningSide) => Promise<T>,
): Promise<T> {
  return withFolder(directory, async (folder) => {
    const running = await side.start({ ...options, directory: folder });
    try {
      return await body(running);
    } finally {
      await running.stop();
    }
  });
}

export function addressesOf(running: RunningSide): string[] {
  return [...running.pids().keys()].map((name) => running.address(name));
}

/** Rotates the order with each round, so that no side always inherits the leftover disk and CPU work of the same side. */
export function inTurns<T>(sides: readonly T[], round: number): T[] {
  const first = round % sides.length;
  return [...sides.slice(first), ...sides.slice(0, first)];
}

/** Runs `body` with loader processes. Aborting `signal` kills the loaders, which fails their current job. */
export async function withLoaders<T>(
  command: LoaderCommand,
  { count, signal }: { readonly count: number; readonly signal: AbortSignal },
  body: (loaders: LoaderGroup) => Promise<T>,
): Promise<T> {
  const loaders = await LoaderGroup.start(command, count);
  const abort = (): void => loaders.kill();
  signal.addEventListener("abort", abort, { once: true });
  try {
    const result = await body(loaders);
    await loaders.close();
    return result;
  } finally {
    signal.removeEventListener("abort", abort);
    loaders.kill();
  }
}

/** Prepares and returns the sides that can run on this machine. For each other side, it prints what to install. */
export async function installedSides(wanted: readonly Side[]): Promise<Side[]> {
  const sides: Side[] = [];
  for (const side of wanted) {
    const missing = side.missing();
    if (missing === null) {
      await side.prepare();
      sides.push(side);
    } else process.stderr.write(`${side.title} is skipped: ${missing}\n`);
  }
  return sides;
}
