import { expect } from "chai";
import type { StoreOptions } from "@raftkv/store";
import { storeOptions } from "../dist/options.js";
import { makeDirectory, removeDirectories } from "./support/directory.js";
import { applyTo, openWithGroup } from "./support/log.js";
import { RecordingDisk } from "./support/recording-disk.js";

/** Counts the memtables that a store flushes for one put, without a checkpoint. */
async function flushesWith(options: Partial<StoreOptions>): Promise<number> {
  const disk = new RecordingDisk();
  const store = await openWithGroup(await makeDirectory(), options, disk);
  await applyTo(store, [{ kind: "put", key: Buffer.from("a"), value: Buffer.alloc(1_000) }], 1);
  await store.close();
  return disk.events.filter((event) => event.kind === "written" && event.batch.revision !== undefined).length;
}

describe("The memtable size option", () => {
  afterEach(removeDirectories);

  it(`is set by memtableBytesMax`, async () => {
    expect(await flushesWith({ memtableBytesMax: 100 })).to.equal(1);
    expect(await flushesWith({ memtableBytesMax: 100_000 })).to.equal(0);
  });

  it(`is rejected if memtableBytesMax is negative, fractional or NaN`, () => {
    for (const size of [-1, 0.5, Number.NaN]) {
      expect(() => storeOptions({ memtableBytesMax: size }))
        .to.throw(`memtableBytesMax is ${size}`)
        .with.property("code", "INVALID_ARGUMENT");
    }
  });
});
