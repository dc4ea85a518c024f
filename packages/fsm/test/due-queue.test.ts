import { array, assert, constantFrom, nat, property, record } from "fast-check";
import { expect } from "chai";
import { seed } from "@raftkv/kit";
import { DueQueue } from "../dist/state/due-queue.js";

interface Item {
  readonly id: number;
  dueMs: number;
  removed: boolean;
}

const item = (id: number, dueMs: number): Item => ({ id, dueMs, removed: false });
const byTimeThenId = (a: Item, b: Item): number => a.dueMs - b.dueMs || a.id - b.id;
const ids = (items: readonly Item[]): number[] => items.map(({ id }) => id);

describe("DueQueue", () => {
  it("due returns items by time and then id, up to the limit, and leaves them in the queue", () => {
    const queue = new DueQueue<Item>();
    queue.add(item(4, 20));
    queue.add(item(1, 30));
    queue.add(item(3, 10));
    queue.add(item(2, 10));
    const dueIds = ({ nowMs, limit = 10 }: { nowMs: number; limit?: number }) => ids(queue.due(nowMs, limit));
    expect(queue.first()?.id).to.equal(2);
    expect(dueIds({ nowMs: 20 })).to.deep.equal([2, 3, 4]);
    expect(dueIds({ nowMs: 20 }), "a second time").to.deep.equal([2, 3, 4]);
    expect(dueIds({ nowMs: 20, limit: 2 })).to.deep.equal([2, 3]);
    expect(dueIds({ nowMs: 9 })).to.deep.equal([]);
  });

  it("does not accumulate removed items, however far off their deadlines are", () => {
    const queue = new DueQueue<Item>();
    const stays = item(1, 5_000_000);
    queue.add(stays);
    let heapSizeMax = 0;
    for (let id = 2; id < 10_000; id++) {
      const goes = item(id, 1_000_000 + id);
      queue.add(goes);
      queue.remove(goes);
      queue.remove(goes); // a second removal must not count twice
      heapSizeMax = Math.max(heapSizeMax, queue.heapSize);
    }
    // Removed items stay in the heap until there are 64 of them, and at most two items are live.
    expect(heapSizeMax).to.be.at.most(64 + 2);
    expect(queue.first()).to.equal(stays);
  });

  it("keeps its order when many removals make it rebuild the heap", () => {
    for (const every of [3, 5, 7]) {
      const queue = new DueQueue<Item>();
      // The times are in another order than the ids, and some are equal.
      const items = Array.from({ length: 300 }, (_, id) => item(id, (id * 37) % 101));
      for (const one of items) queue.add(one);
      for (const one of items) if (one.id % every !== 0) queue.remove(one);
      expect(queue.heapSize).to.be.below(items.length);
      const left = items.filter(({ removed }) => !removed).toSorted(byTimeThenId);
      expect(ids(queue.due(100, 1_000)), `one of ${every} stays`).to.deep.equal(ids(left));
    }
  });

  it("matches a sorted list after random additions, postponements and removals", () => {
    const change = record({ kind: constantFrom("add", "postpone", "remove"), which: nat(20), ms: nat(50) });
    assert(
      property(array(change, { maxLength: 200, size: "max" }), nat(80), (changes, nowMs) => {
        const queue = new DueQueue<Item>();
        const items: Item[] = [];
        for (const [id, { kind, which, ms }] of changes.entries()) {
          const chosen = items[which];
          if (kind === "add") {
            const added = item(id, ms);
            items.push(added);
            queue.add(added);
          } else if (kind === "postpone" && chosen !== undefined) {
            // The queue is not told: it must notice a later `dueMs` by itself.
            chosen.dueMs += ms;
          } else if (kind === "remove" && chosen !== undefined) {
            queue.remove(chosen);
            items.splice(which, 1);
          }
        }
        const sorted = items.toSorted(byTimeThenId);
        expect(queue.first()?.id).to.equal(sorted[0]?.id);
        const due = sorted.filter(({ dueMs }) => dueMs <= nowMs);
        expect(ids(queue.due(nowMs, 5))).to.deep.equal(ids(due.slice(0, 5)));
        expect(ids(queue.due(nowMs, 1_000))).to.deep.equal(ids(due));
      }),
      { seed: seed() },
    );
  });
});
