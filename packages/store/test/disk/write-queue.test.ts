import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { openDatabase } from "../../dist/disk/database.js";
import type { Database } from "../../dist/disk/database.js";
import { storeOptions } from "../../dist/options.js";
import { attachedKey } from "../../dist/record/record-keys.js";
import { WriteQueue } from "../../dist/disk/write-queue.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";

describe("Several who wait for the way into LevelDB", () => {
  let database: Database;
  let queue: WriteQueue;
  let told: string[];

  beforeEach(async () => {
    database = await openDatabase(await makeDirectory(), { ...storeOptions({}), create: true });
    queue = new WriteQueue(database, { revision: 0, unwrittenBytesMax: 1 << 20 });
    told = [];
  });
  afterEach(async () => {
    await queue.close();
    await database.close();
    await removeDirectories();
  });

  function note(name: string, waiting: Promise<void>): void {
    waiting.then(
      () => told.push(name),
      (error: unknown) => told.push(`${name}: ${(error as Error).message}`),
    );
  }

  /** Begins an entry, for whose end a checkpoint and the collection wait with a barrier each, and somebody else without. */
  async function openEntry(): Promise<void> {
    queue.open();
    queue.attach(1, attachedKey(1, Buffer.from("a")));
    note("checkpoint", queue.barrier());
    note("collection", queue.barrier());
    note("other", queue.handedOver());
    await nextTurn();
    expect(told).to.deep.equal([]);
  }

  it("S5: all go on at the end of the entry that was open", async () => {
    await openEntry();
    await queue.handOver(false);
    await until("all are told", () => told.length === 3);
    expect(told).to.have.members(["checkpoint", "collection", "other"]);
  });

  it("S9: are all told when the store fails in the middle of that entry", async () => {
    await openEntry();
    queue.fail(new Error("no disk"));
    await until("all are told", () => told.length === 3);
    expect(told).to.have.members(["checkpoint: no disk", "collection: no disk", "other"]);
  });
});
