// An `ItemsSample` encodes a snapshot of a collection slice by slice, while the collection keeps changing.
import { expect } from "chai";
import { ItemsSample } from "../../dist/state/items-sample.js";

/** Samples four items, each of which is encoded as one byte, in slices of two bytes. */
function setUp() {
  const items = [1, 2, 3, 4].map((serial) => ({ serial }));
  const encoded = new Set<object>();
  const sample = new ItemsSample(items, (writer, item) => {
    encoded.add(item);
    writer.byte(item.serial);
  });
  const slices = sample.slices(2);
  const nextSlice = () => Array.from(slices.next().value ?? []);
  return { sample, encoded, nextSlice };
}

describe("ItemsSample", () => {
  it("yields the count, and then ends each slice as soon as it has the wanted size", () => {
    const { nextSlice } = setUp();
    expect([nextSlice(), nextSlice(), nextSlice()]).to.deep.equal([[4], [1, 2], [3, 4]]);
  });

  it("saves a changing item only if a later slice needs it", () => {
    const { sample, encoded, nextSlice } = setUp();
    nextSlice(); // the count
    nextSlice(); // the items 1 and 2
    const changingItems = [2, 3, 4, 5].map((serial) => ({ serial }));
    for (const item of changingItems) sample.changing(item);
    expect(changingItems.filter((item) => encoded.has(item))).to.deep.equal([{ serial: 3 }, { serial: 4 }]);
  });
});
