import { join } from "node:path";
import { expect } from "chai";
import { GatedLevel } from "../../dist/disk/level/gated-level.js";
import { PACK_REVISIONS } from "../../dist/record/change-ref.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, openWithGroup, whenWritten } from "../support/log.js";
import type { Operation } from "../support/model.js";

describe("Past.firstChangeFrom", () => {
  const real = Reflect.get(GatedLevel.prototype, "iterator");
  afterEach(() => {
    GatedLevel.prototype.iterator = real;
    return removeDirectories();
  });

  it("finds a revision's first change without reading the large revisions before it", async () => {
    const store = await openWithGroup(join(await makeDirectory(), "1"));
    const large: Operation = {
      kind: "txn",
      operations: Array.from({ length: 100 }, (_, at) => ({
        kind: "put",
        key: Buffer.of(at),
        value: Buffer.of(1),
      })),
    };
    const log = Array.from({ length: 2 * PACK_REVISIONS }, () => large);
    await applyTo(store, log, log.length);
    await whenWritten(store);
    let recordsRead = 0;
    GatedLevel.prototype.iterator = function (options) {
      const iterator = real.call(this, options);
      const nextv: typeof iterator.nextv = async (count) => {
        const records = await iterator.nextv(count);
        recordsRead += records.length;
        return records;
      };
      return { ...iterator, nextv };
    };
    const revision = 2 * PACK_REVISIONS - 1;
    const found = await store.readPast((past) => past.firstChangeFrom(revision));
    await store.close();
    expect(found).to.include({ modRevision: revision, key: "\0" });
    expect(recordsRead).to.be.within(1, 5);
  });
});
