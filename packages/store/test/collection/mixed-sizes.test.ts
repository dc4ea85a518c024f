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

describe("Collector, when overwritten large values lie between small live keys", () => {
  afterEach(removeDirectories);

  for (const isOneRevision of [false, true])
    for (const restarts of [false, true])
      it(`S20: frees values that had ${isOneRevision ? "shared" : "their own"} revisions${restarts ? ", after a restart" : ""}`, async () => {
        const each = Array.from({ length: DOCUMENTS }, (_, at) => at);
        const written = each.flatMap((at): Operation[] => {
          const operations = [put(`a${at}`, 1), put(`document${at}`, DOCUMENT_BYTES), put(`z${at}`, 1)];
          return isOneRevision ? [{ kind: "txn", operations }] : operations;
        });
        const log = [...written, COMPACT, ...each.map((at) => put(`document${at}`, 1)), COMPACT];
        const [directory, options] = [await makeDirectory(), { tableBytes: 16 * 1024 }];
        let store = await openWithGroup(directory, options);
        await applyTo(store, log, written.length + 1);
        await store.checkpoint(durableNow);
        await whenCollected(store);
        if (restarts) {
          await store.close({ checkpoint: durableNow });
          store = await openWithGroup(directory, options);
        }
        await applyTo(store, log, log.length);
        await store.checkpoint(durableNow);
        await until(
          "the space is free",
          async () => (await store.sizes()).historyBytes < (DOCUMENTS * DOCUMENT_BYTES) / 4,
        );
        expect((await store.hash()).hash).to.equal(modelOf(log).hash(store.revision));
        await store.close();
      });
});
