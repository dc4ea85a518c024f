import type { Client } from "@raftkv/client";
import { Caller, keyOf } from "./caller.js";
import type { Run } from "./run.js";

const PREFIX = "watched/";

/** Returns the timestamp that `watchFanOut` wrote at the start of a value. */
function sentAt({ buffer, byteOffset }: Uint8Array): number {
  return new DataView(buffer, byteOffset).getFloat64(0, true);
}

/**
 * Runs one writer and `clients` watchers that each see every put. Each delivered event is an operation, timed from the
 * sending of its put.
 */
export async function watchFanOut(run: Run): Promise<void> {
  const { clients, connections, keys } = run.job;
  const ending = new AbortController();
  const watches = Array.from({ length: clients }, (_, i) =>
    (run.targets[i % connections] as Client).watch({ prefix: PREFIX }, { signal: ending.signal }),
  );
  await Promise.all(watches.map(({ started }) => started));
  const watching = watches.map(async (watch) => {
    try {
      for await (const event of watch) if (event.kind === "put") run.done(sentAt(event.kv.value));
    } catch (error) {
      if (!ending.signal.aborted) await run.failed(error);
    }
  });
  const writer = new Caller(run.job, run.targets[0] as Client, 0);
  while (!run.isStopping) {
    const value = Buffer.from(writer.nextValue());
    value.writeDoubleLE(performance.now());
    await writer.target
      .put(PREFIX + keyOf(Math.floor(Math.random() * keys)), value)
      .catch((error: unknown) => run.failed(error));
  }
  ending.abort();
  await Promise.all(watching);
}

/** Runs `load` with one watch on each key. @throws {Error} the watches received no event. */
export async function whileWatchingKeys(run: Run, load: (run: Run) => Promise<void>): Promise<void> {
  const { connections, firstKey, keys } = run.job;
  const ending = new AbortController();
  const watches = Array.from({ length: keys }, (_, i) =>
    (run.targets[i % connections] as Client).watch(
      { prefix: keyOf(firstKey + i) },
      { signal: ending.signal },
    ),
  );
  await Promise.all(watches.map(({ started }) => started));
  let events = 0;
  const watching = watches.map(async (watch) => {
    try {
      for await (const event of watch) if (event.kind === "put") events += 1;
    } catch (error) {
      if (!ending.signal.aborted) await run.failed(error);
    }
  });
  await load(run);
  ending.abort();
  await Promise.all(watching);
  if (events === 0) throw new Error("the watches received no event");
}
