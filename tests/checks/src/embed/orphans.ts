import { setTimeout as sleep } from "node:timers/promises";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { planCopies } from "./copies.js";

/**
 * Kills a service `tries` times, each at a random moment from the spawning of its node until well after the node listens.
 * @returns how many of the kills came before the node listened.
 * @throws {Error} a process stayed behind.
 */
export async function killServices(tries: number, random: Random): Promise<number> {
  const [copy] = await planCopies(["a"], { RAFTKV_WAL_SEGMENT_BYTES: "256KiB" });
  if (copy === undefined) throw new Error("no copy was planned");
  const spawned = async (): Promise<number> => {
    copy.start();
    await until("the node's process exists", () => copy.pids().length === 2, { everyMs: 2 });
    return performance.now();
  };
  const kill = async (): Promise<void> => {
    copy.service?.kill("SIGKILL");
    await copy.gone();
  };
  const startMs = await spawned();
  await until("the node listens", () => copy.status());
  const startupMs = performance.now() - startMs;
  await kill();
  let early = 0;
  for (let tried = 0; tried < tries; tried += 1) {
    await spawned();
    await sleep(random.fraction() * 2 * startupMs);
    await copy.status().catch(() => (early += 1));
    await kill();
  }
  // The directory has survived all of that.
  copy.start();
  await copy.ready();
  await kill();
  return early;
}
