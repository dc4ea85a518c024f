import { expect } from "chai";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";

const SIZES = [0, 10, 300, 5_000, 9_000, 70_000];
const keyOf = (at: number): Buffer => Buffer.from(`key-${at % 17}`);
const OPERATIONS = Array.from({ length: 600 }, (_, at): Operation => ({
  kind: "put",
  key: keyOf(at),
  value: Buffer.alloc(SIZES[at % SIZES.length] ?? 0, `${at};`),
}));

describe("A view of a value", () => {
  afterEach(removeDirectories);

  for (const options of [{ cacheBytes: 400_000 }, { cacheBytes: 0, headerBytesMax: 0 }])
    it(`equals its copy, and stays so while memory is reused, with ${JSON.stringify(options)}`, async () => {
      const store = await openWithGroup(await makeDirectory(), options);
      const pairs = [];
      for (let applied = 20; applied <= OPERATIONS.length; applied += 20) {
        await applyTo(store, OPERATIONS, applied);
        if (applied % 60 === 0) await store.checkpoint(durableNow);
        for (const revision of [undefined, store.revision - 2]) {
          const key = keyOf(applied + pairs.length);
          const view = store.view(key, revision);
          pairs.push([view, store.get(key, revision === undefined ? {} : { revision })]);
        }
      }
      await store.close();
      expect(pairs.filter(([view]) => view === null)).to.deep.equal([]);
      for (const [view, copy] of pairs) expect(view).to.deep.equal(copy);
    });
});
