import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { HeldRevisions } from "../../../dist/native/reads/held-revisions.js";

// `HeldRevisions` protects a revision from compaction while a client pages through it. The fake store lists the
// protected revisions in `held`. `tick` takes the time, and whether the disk has spare space.

function newStore(rangeList = async (): Promise<unknown> => null) {
  const held: number[] = [];
  return {
    held,
    hold(revision: number) {
      held.push(revision);
      return { rangeList, release: () => held.splice(held.indexOf(revision), 1) } as never;
    },
  };
}

describe("HeldRevisions (S8)", () => {
  const clock = stoppedClock();
  const [ann, bob] = [{}, {}];
  let holds: HeldRevisions<object>;
  let store: ReturnType<typeof newStore>;
  const read = (revision: number, owner = ann) => holds.rangeList(owner, store, { revision } as never);
  beforeEach(() => {
    holds = new HeldRevisions();
    store = newStore();
  });

  it("releases a revision a minute after its last page", async () => {
    await read(1);
    clock.nowMs = 5_000;
    await read(1);
    holds.tick(64_000, true);
    // `tick` does not move the clock, so this read also happens at 5,000.
    await read(2);
    expect(store.held).to.deep.equal([1, 2]);
    holds.tick(65_000, true);
    expect(store.held).to.deep.equal([]);
  });

  it("holds a revision that is being read for a day at most", () => {
    store = newStore(() => new Promise(() => {}));
    void read(1);
    holds.tick(86_399_000, true);
    expect(store.held).to.deep.equal([1]);
    holds.tick(86_400_000, true);
    expect(store.held).to.deep.equal([]);
  });

  it("holds each client's 16 most recently read revisions until it disconnects", async () => {
    await read(99, bob);
    for (let revision = 1; revision <= 16; revision += 1) await read(revision);
    await read(1);
    await read(17);
    expect(store.held).to.have.length(17).and.not.include(2);
    holds.disconnected(ann);
    expect(store.held).to.deep.equal([99]);
  });

  it("releases everything when the store is replaced or the disk fills", async () => {
    await read(1);
    const replaced = store;
    store = newStore();
    await read(1);
    expect([replaced.held, store.held]).to.deep.equal([[], [1]]);
    holds.tick(0, false);
    expect(store.held).to.deep.equal([]);
  });
});
