// The delayed links run on a thread of their own, so that the load does not lengthen their delay.
import { parentPort, workerData } from "node:worker_threads";
import { Listener, Link } from "@raftkv/server/proxy";

/** This is more than either store keeps in flight, so only their own windows limit them. */
const WINDOW_BYTES = 256 * 1024 * 1024;

const { targets, roundTripMs } = workerData as { targets: string[]; roundTripMs: number };
const listeners = targets.map(async (target) => {
  const link = new Link(target, WINDOW_BYTES);
  for (const direction of ["there", "back"] as const) link.set(direction, { delayMs: roundTripMs / 2 });
  return (await Listener.open((inner) => link.take(inner))).address;
});
parentPort?.postMessage(await Promise.all(listeners), []);
