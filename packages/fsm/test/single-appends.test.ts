// An append stores its records under one key, called a chunk. Outside a transaction it takes a fast path, which uses
// `putNew` if the store has no keys beyond the stream's tail. That is checked once in APPENDS_PER_LOOK appends.

import { expect } from "chai";
import { chunkKey } from "@raftkv/protocol";
import type { MutationBatch } from "@raftkv/store";
import { APPENDS_PER_LOOK } from "../dist/stream/stream.js";
import { bytes, removeDirectories } from "./support/machine.js";
import { append, change, chunksOf, create, upgradedLog } from "./support/streams.js";
import type { TestLog } from "./support/log.js";

describe("An append outside a transaction", () => {
  let log: TestLog;
  beforeEach(async () => (log = await upgradedLog()));
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  async function appendMany(name: string, count: number): Promise<void> {
    for (let left = count; left > 0; left--) await log.apply(append(name, ["x"]));
  }

  it("F7: writes the right chunk key when the lower eight digits of its number overflow", async () => {
    for (const startSeq of [10 ** 8 - 1, 45_000_000 * 10 ** 8 - 1]) {
      const name = `from ${startSeq}`;
      await log.apply(create(name, {}, startSeq));
      for (const body of ["a", "b"]) await log.apply(append(name, [body]));
      expect(await chunksOf(log, name)).to.deep.equal([`${startSeq}:a`, `${startSeq + 1}:b`]);
    }
  });

  it("F7: finds its stream among similar names, and starts a new one after a deletion", async () => {
    for (const name of ["ab", "bb", "ab", "abb", "ab"]) await log.apply(append(name, [name]));
    expect(await chunksOf(log, "ab")).to.deep.equal(["0:ab", "1:ab", "2:ab"]);
    await log.apply(change("ab", { kind: "delete" }));
    for (const body of ["x", "y"]) await log.apply(append("ab", [body]));
    expect(await chunksOf(log, "ab")).to.deep.equal(["0:x", "1:y"]);
  });

  it("S8: keeps the history of a deleted stream with the same name readable", async () => {
    const last = APPENDS_PER_LOOK + 10;
    await log.apply(create("s", {}, last));
    await log.apply(append("s", ["old"]));
    const { revision } = log.store;
    await log.apply(change("s", { kind: "delete" }));
    // The restart empties the in-memory key index, which would otherwise know of the deletion.
    await log.restart();
    await appendMany("s", last + 1);
    const key = chunkKey(bytes("s"), last);
    expect(log.store.get(key)).to.include({ modRevision: log.store.revision });
    expect(log.store.get(key, { revision })).to.include({ modRevision: revision });
  });

  it("uses putNew once its stream exists, and again APPENDS_PER_LOOK appends after a restart", async () => {
    const newKeysAmong = async (appends: number): Promise<number> => {
      const { store } = log;
      const beginBatch = store.beginBatch.bind(store);
      let count = 0;
      store.beginBatch = () => {
        const batch = beginBatch();
        const original = Object.getPrototypeOf(batch) as MutationBatch;
        batch.putNew = (put) => {
          count += 1;
          return original.putNew.call(batch, put);
        };
        return batch;
      };
      await appendMany("s", appends);
      return count;
    };
    expect(await newKeysAmong(3)).to.equal(2);
    await log.restart();
    expect(await newKeysAmong(APPENDS_PER_LOOK + 6)).to.equal(5);
    const numbers = Array.from({ length: APPENDS_PER_LOOK + 9 }, (_, seq) => `${seq}:x`);
    expect(await chunksOf(log, "s")).to.deep.equal(numbers);
  });
});
