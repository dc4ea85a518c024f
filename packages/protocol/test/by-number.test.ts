import { expect } from "chai";
import { ByNumber } from "@raftkv/protocol";
import { withSeed } from "./support/random.js";

interface Item {
  readonly number: number;
}

describe("ByNumber", () => {
  it("behaves like a Map under random set, get and take", () => {
    withSeed((random) => {
      const table = new ByNumber<Item>();
      const model = new Map<number, Item>();
      let next = random.below(2) === 0 ? 1 : 2 ** 40;
      for (let step = 0; step < 20_000; step += 1) {
        // The table grows and shrinks in turns. A new number is mostly the next one, as under load, and sometimes a
        // distant one that collides with others in its slot.
        const isNew = random.below(100) < (step % 4_000 < 2_000 ? 60 : 40);
        if (isNew) {
          next += random.below(20) === 0 ? 64 * random.below(50) : 1;
          const item = { number: next };
          table.set(next, item);
          model.set(next, item);
        } else {
          const known = [...model.keys()];
          const number = known[random.below(Math.min(known.length, 40))] ?? next + 7;
          expect(table.take(number)).to.equal(model.get(number));
          model.delete(number);
          expect(table.get(number)).to.equal(undefined);
        }
        expect(table.size).to.equal(model.size);
        if (step % 500 === 0) {
          for (const [number, item] of model) expect(table.get(number)).to.equal(item);
          expect(table.values()).to.deep.equal(
            [...model.values()].sort((one, other) => one.number - other.number),
          );
        }
      }
    });
  });

  it("lists its values in order after a window of 4,096 numbers has slid through it", () => {
    const table = new ByNumber<Item>();
    for (let number = 1; number <= 20_000; number += 1) {
      table.set(number, { number });
      if (number > 4_096) expect(table.take(number - 4_096)?.number).to.equal(number - 4_096);
    }
    expect(table.size).to.equal(4_096);
    expect(table.values().map(({ number }) => number)).to.deep.equal(
      Array.from({ length: 4_096 }, (_, at) => 20_000 - 4_095 + at),
    );
  });

  it("replaces the value of an existing number, and is empty after clear()", () => {
    const table = new ByNumber<Item>();
    for (let number = 1; number <= 1_000; number += 1) table.set(number, { number });
    const other = { number: 5 };
    table.set(5, other);
    expect(table.get(5)).to.equal(other);
    expect(table.size).to.equal(1_000);
    table.clear();
    expect([table.size, table.get(5), table.values()]).to.deep.equal([0, undefined, []]);
    table.set(6, other);
    expect(table.get(6)).to.equal(other);
  });
});
