import { expect } from "chai";
import type { Random } from "@raftkv/kit";
import { ByNumber } from "@raftkv/protocol";
import { withSeed } from "./support/random.js";

interface Item {
  readonly number: number;
}

/** A table and the Map that it must behave like. Each operation goes to both. */
class TableAndModel {
  readonly table = new ByNumber<Item>();
  readonly model = new Map<number, Item>();

  set(number: number): void {
    const item = { number };
    this.table.set(number, item);
    this.model.set(number, item);
  }

  take(number: number): void {
    expect(this.table.take(number)).to.equal(this.model.get(number));
    this.model.delete(number);
    expect(this.table.get(number)).to.equal(undefined);
  }

  expectSameItems(): void {
    for (const [number, item] of this.model) expect(this.table.get(number)).to.equal(item);
    const ascending = [...this.model.values()].sort((one, other) => one.number - other.number);
    expect(this.table.values()).to.deep.equal(ascending);
  }
}

/** The next number is mostly one higher, as under load. One in 20 is far off, and collides with others in its slot. */
function drawGap(random: Random): number {
  return random.below(20) === 0 ? 64 * random.below(50) : 1;
}

describe("ByNumber", () => {
  it("behaves like a Map under random set, get and take", () => {
    withSeed((random) => {
      const both = new TableAndModel();
      let highest = random.below(2) === 0 ? 1 : 2 ** 40;
      for (let step = 0; step < 20_000; step += 1) {
        // The table grows for 2,000 steps, and shrinks for the next 2,000.
        const setPercent = step % 4_000 < 2_000 ? 60 : 40;
        if (random.below(100) < setPercent) {
          highest += drawGap(random);
          both.set(highest);
        } else {
          const oldest = [...both.model.keys()].slice(0, 40);
          const absent = highest + 7;
          both.take(oldest[random.below(oldest.length)] ?? absent);
        }
        expect(both.table.size).to.equal(both.model.size);
        if (step % 500 === 0) both.expectSameItems();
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
