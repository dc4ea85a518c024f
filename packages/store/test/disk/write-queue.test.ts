import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { Database } from "../../dist/disk/database.js";
import { openDatabase } from "../../dist/disk/open-database.js";
import { storeOptions } from "../../dist/options.js";
import { attachedKey } from "../../dist/record/record-keys.js";
import { WriteQueue } from "../../dist/disk/write-queue.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";

describe("WriteQueue, when several callers wait for a partly queued entry", () => {
  let database: Database;
  let queue: WriteQueue;
  let settled: string[];

  beforeEach(async () => {
    database = await openDatabase(await makeDirectory(), { ...storeOptions({}), create: true });
    queue = new WriteQueue(database, { revision: 0, unwrittenBytesMax: 1 << 20 });
    settled = [];
  });
  afterEach(async () => {
    await queue.close();
    await database.close();
    await removeDirectories();
  });

  /** Adds `name` to `settled` when the promise settles, with the error's message if it rejects. */
  function track(name: string, waiting: Promise<void>): void {
    waiting.then(
      () => settled.push(name),
      (error: unknown) => settled.push(`${name}: ${(error as Error).message}`),
    );
  }

  /** Begins an entry, and lets three callers wait for its end: two in `barrier` and one in `handedOver`. */
  async function openEntry(): Promise<void> {
    queue.open();
    queue.attach(1, attachedKey(1, Buffer.from("a")));
    track("checkpoint", queue.barrier());
    track("collection", queue.barrier());
    track("other", queue.handedOver());
    await nextTurn();
    expect(settled).to.deep.equal([]);
  }

  it("S5: resumes all of them when the entry is handed over", async () => {
    await openEntry();
    await queue.handOver(false);
    await until("all are told", () => settled.length === 3);
    expect(settled).to.have.members(["checkpoint", "collection", "other"]);
  });

  it("S9: rejects the barriers and resolves handedOver if the store fails during the entry", async () => {
    await openEntry();
    queue.fail(new Error("no disk"));
    await until("all are told", () => settled.length === 3);
    expect(settled).to.have.members(["checkpoint: no disk", "collection: no disk", "other"]);
  });
});
