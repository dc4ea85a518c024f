import { until } from "@raftkv/kit";
import { expect } from "chai";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { whenCollected } from "../support/expect-records.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { KeyOperation, Operation } from "../support/model.js";

const [DOCUMENTS, DOCUMENT_BYTES] = [300, 4_000];
const COMPACT: Operation = { kind: "compact", behind: 0 };
const put = (key: string, bytes: number): KeyOperation => ({
  kind: "put",
  key: Buffer.from(key),
  value: Buffer.alloc(bytes),
});

const NUMBERS = Array.from({ length: DOCUMENTS }, (_, at) => at);
const OPTIONS = { tableBytes: 16 * 1024 };

/** For each document, the put of its large value between two puts of small keys that stay live. */
const TRIPLES = NUMBERS.map((at) => [
  put(`a${at}`, 1),
  put(`document${at}`, DOCUMENT_BYTES),
  put(`z${at}`, 1),
]);
const IN_OWN_REVISIONS = TRIPLES.flat();
const IN_SHARED_REVISIONS = TRIPLES.map((operations): Operation => ({ kind: "txn", operations }));
const OVERWRITES = NUMBERS.map((at) => put(`document${at}`, 1));

/** Applies and collects `writes`. Then it overwrites the documents, and expects most of their space back. */
async function expectFreed(writes: readonly Operation[], { restarts }: { restarts: boolean }): Promise<void> {
  const firstPart = [...writes, COMPACT];
  const log = [...firstPart, ...OVERWRITES, COMPACT];
  const directory = await makeDirectory();
  let store = await openWithGroup(directory, OPTIONS);
  await applyTo(store, log, firstPart.length);
  await store.checkpoint(durableNow);
  await whenCollected(store);
  if (restarts) {
    await store.close({ checkpoint: durableNow });
    store = await openWithGroup(directory, OPTIONS);
  }

  await applyTo(store, log, log.length);
  await store.checkpoint(durableNow);
  const historyBytesMax = (DOCUMENTS * DOCUMENT_BYTES) / 4;
  await until("the space is free", async () => (await store.sizes()).historyBytes < historyBytesMax);
  expect((await store.hash()).hash).to.equal(modelOf(log).hash(store.revision));
  await store.close();
}

describe("Collector, when overwritten large values lie between small live keys", () => {
  afterEach(removeDirectories);

  it("S20: frees values that had their own revisions", () =>
    expectFreed(IN_OWN_REVISIONS, { restarts: false }));

  it("S20: frees values that had their own revisions, after a restart", () =>
    expectFreed(IN_OWN_REVISIONS, { restarts: true }));

  it("S20: frees values that had shared revisions", () =>
    expectFreed(IN_SHARED_REVISIONS, { restarts: false }));

  it("S20: frees values that had shared revisions, after a restart", () =>
    expectFreed(IN_SHARED_REVISIONS, { restarts: true }));
});
