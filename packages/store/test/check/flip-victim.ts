import { cp, open, rm } from "node:fs/promises";
import { join } from "node:path";
import { StoreError } from "@raftkv/store";
import type { Store } from "@raftkv/store";
import { until } from "@raftkv/kit";
import { expectEqual } from "../support/equal.js";
import { expectContents } from "../support/expect-contents.js";
import { LEASES, applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { Model } from "../support/model.js";
import { Random } from "../support/random.js";
import { SMALL_BLOCKS, flipLog } from "./flips.js";
import type { Flip, FlipTask, Outcome } from "./flips.js";

// The child process of flipped-bits.ci.processes.test.ts. For each `Flip` message, it flips that bit in a copy of the
// store, reads everything, and replies with the outcome. It is a separate process, because damage can abort LevelDB.

async function flipBit(directory: string, { file, bit }: Flip): Promise<void> {
  // The opening may have merged the table into another one.
  const handle = await open(join(directory, file), "r+").catch(() => null);
  if (handle === null) return;
  const byte = Buffer.alloc(1);
  await handle.read(byte, 0, 1, bit >> 3);
  await handle.write(Buffer.from([(byte[0] ?? 0) ^ (1 << (bit & 7))]), 0, 1, bit >> 3);
  await handle.close();
}

function readAllVersions(store: Store, model: Model): void {
  const { keys } = model;
  for (let revision = store.compactionFloor; revision <= store.revision; revision++) {
    const found = keys.map((key) => store.get(key, { revision }));
    expectEqual(
      found,
      keys.map((key) => model.get(key, revision)),
      `at revision ${revision}`,
    );
  }
}

async function readAllChanges(store: Store, model: Model): Promise<void> {
  const { compactionFloor: floor, revision: last } = store;
  const { changes } = await store.changes(floor + 1, { maxChanges: Infinity, maxBytes: Infinity });
  expectEqual(
    changes,
    model.changes.filter(({ revision }) => revision > floor && revision <= last),
  );
}

/** Runs every kind of read, starting with a random one, since the store serves nothing after it has found damage. */
async function readEverything(store: Store, model: Model, random: Random): Promise<void> {
  const reads: (() => unknown)[] = [
    () => readAllVersions(store, model),
    () => readAllChanges(store, model),
    () => expectContents(store, model, random),
    () => store.verify(),
  ];
  const first = random.below(reads.length);
  for (const read of [...reads.slice(first), ...reads.slice(0, first)]) await read();
}

async function outcomeOf({ original, directory, seed, whileOpen }: FlipTask, flip: Flip): Promise<Outcome> {
  const operations = flipLog(seed);
  const model = modelOf(operations);
  const random = new Random(seed + flip.bit);
  await rm(directory, { recursive: true, force: true });
  await cp(original, directory, { recursive: true });
  if (!whileOpen) await flipBit(directory, flip);
  let store: Store | null = null;
  const keysOfLease = (lease: number): number | null => {
    const range = { start: Buffer.alloc(0), end: null };
    const entries = model.range({ range, revision: store?.revision ?? 0 });
    return LEASES.includes(lease) ? entries.filter((entry) => entry.lease === lease).length : null;
  };
  try {
    const opened = await openWithGroup(directory, SMALL_BLOCKS, undefined, { keysOfLease });
    store = opened;
    if (whileOpen) await flipBit(directory, flip);
    await readEverything(opened, model, random);
    await applyTo(opened, operations, operations.length);
    await opened.checkpoint(durableNow);
    await until(
      "the collection ends",
      () => opened.collected >= opened.compactionFloor || opened.damage !== null,
    );
    await readEverything(opened, model, random);
    return "harmless";
  } catch (error) {
    if (!(error instanceof StoreError) || error.code !== "STORE_CORRUPT") throw error;
    if (store === null) return "refused at opening";
    expectEqual(store.damage?.code, "STORE_CORRUPT");
    return "noticed";
  } finally {
    await store?.close();
  }
}

const task = JSON.parse(process.argv[2] ?? "") as FlipTask;
process.on("message", (flip: Flip) => {
  outcomeOf(task, flip).then(
    (outcome) => process.send?.({ outcome }),
    (error: unknown) => process.send?.({ failure: error instanceof Error ? error.stack : String(error) }),
  );
});
