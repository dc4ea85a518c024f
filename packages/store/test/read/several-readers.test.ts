import { expect } from "chai";
import type { Store } from "@raftkv/store";
import { until } from "@raftkv/kit";
import { RevisionPins } from "../../dist/read/revision-pins.js";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { HeldDisk } from "../support/held-disk.js";
import { applyTo, durableNow, modelOf, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";

const range = { start: Buffer.alloc(0), end: null };
const REVISIONS = 9;
/** Overwrites two keys in turn, and then compacts the whole history. */
const OPERATIONS: readonly Operation[] = [
  ...Array.from({ length: REVISIONS }, (_, i): Operation => ({
    kind: "put",
    key: Buffer.from(`key-${i % 2}`),
    value: Buffer.from(`${i}`),
  })),
  { kind: "compact", behind: 0 },
];
const model = modelOf(OPERATIONS);

/** Returns all permutations of the items. */
function orders<Item>(items: readonly Item[]): Item[][] {
  if (items.length === 0) return [[]];
  return items.flatMap((item, at) => orders(items.toSpliced(at, 1)).map((rest) => [item].concat(rest)));
}

describe("RevisionPins (S8)", () => {
  it("lowest is the minimum pinned revision, for any order of pins and releases", () => {
    for (const revisions of orders([2, 4, 4, 6])) {
      for (const leaving of orders([0, 1, 2, 3])) {
        const pins = new RevisionPins();
        const releases = revisions.map((revision) => pins.pin(revision));
        for (const [step, at] of leaving.entries()) {
          const held = leaving.slice(step).map((one) => revisions[one] ?? 0);
          expect(pins.lowest, `${held.join()} of ${revisions.join()}`).to.equal(Math.min(...held));
          releases[at]?.();
          // A second call must not release another reader's pin.
          releases[at]?.();
        }
        expect(pins.lowest).to.equal(Infinity);
      }
    }
  });

  it("hasSnapshot stays true until the last of several snapshots is closed", () => {
    const pins = new RevisionPins();
    const closes = [pins.snapshotOpened(), pins.snapshotOpened(), pins.snapshotOpened()];
    const seen: boolean[] = [];
    pins.onRelease = () => void seen.push(pins.hasSnapshot);
    for (const close of closes) close();
    expect(seen).to.deep.equal([true, true, false]);
  });
});

describe("The garbage collector, when readers have pinned revisions (S8)", () => {
  let disk: HeldDisk;
  let store: Store;

  beforeEach(async () => {
    disk = new HeldDisk();
    // Without caches, old versions are read from LevelDB, so a premature removal would show.
    store = await openWithGroup(await makeDirectory(), { cacheBytes: 0, headerBytesMax: 0 }, disk);
    await applyTo(store, OPERATIONS, REVISIONS);
    await store.checkpoint(durableNow);
  });
  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  async function compact(): Promise<void> {
    await applyTo(store, OPERATIONS, OPERATIONS.length);
    await store.checkpoint(durableNow);
  }

  /** This small history is collected in one step, so a collector that overshoots is never seen at `revision`. */
  async function expectCollected(revision: number): Promise<void> {
    await until(`history is collected up to ${revision}`, () => store.collected >= revision);
    expect(store.collected).to.equal(revision);
  }

  for (const { revisions, ended } of [
    { revisions: [2, 5], ended: 0 },
    { revisions: [5, 2], ended: 0 },
    { revisions: [1, 3, 6], ended: 1 },
    { revisions: [3, 3, 7], ended: 1 },
  ]) {
    it(`stops at each of the pins ${revisions.join(", ")} in turn, with ${ended} released beforehand`, async () => {
      const holds = revisions.map((revision) => store.hold(revision));
      for (const held of holds.splice(0, ended)) held.release();
      await compact();
      for (const held of holds.toSorted((a, b) => a.revision - b.revision)) {
        await expectCollected(held.revision);
        const { entries } = await held.range({ range });
        expect(entries).to.deep.equal(model.range({ range, revision: held.revision }));
        held.release();
      }
      await expectCollected(REVISIONS);
    });
  }

  it("waits for a running range, even if the pin that it was started from is released", async () => {
    const held = store.hold(2);
    const nextStep = disk.holdScans();
    const page = held.range({ range });
    held.release();
    try {
      await compact();
      await expectCollected(2);
    } finally {
      nextStep();
    }
    expect((await page).entries).to.deep.equal(model.range({ range, revision: 2 }));
    await expectCollected(REVISIONS);
  });
});
