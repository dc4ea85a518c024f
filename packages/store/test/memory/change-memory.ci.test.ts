import { expect } from "chai";
import { ImmutableMemtableView } from "../../dist/memory/immutable-memtable-view.js";
import { ChangeRef } from "../../dist/record/change-ref.js";
import { MemtableScan } from "../../dist/memory/memtable-scan.js";
import { ValueSlabs } from "../../dist/memory/value-slabs.js";
import { TestMemtable } from "../support/memtable.js";
import { withSeeds } from "../support/random.js";
import { isWholeToV8 } from "../support/whole-number.js";

const CHANGES = 20_000;

/** Returns the number of changes that `act` visits. */
function countVisits({ changes }: TestMemtable, act: () => void): number {
  let count = 0;
  const locate = changes.locate.bind(changes);
  changes.locate = (address, ref) => {
    count += 1;
    locate(address, ref);
  };
  act();
  changes.locate = locate;
  return count;
}

/** Returns a memtable with 20,000 changes of 5,000 keys. */
function filled(): TestMemtable {
  const memtable = new TestMemtable();
  for (let i = 1; i <= CHANGES; i++) memtable.put(`k${i % 5_000}`, i, Buffer.alloc(i % 700));
  return memtable;
}

interface Cursor {
  head(): ChangeRef | null;
  pass(): void;
}

/** Opens a cursor on 2,000 keys. It must still find them after a flush, and after four times as many later puts. */
function expectIntactAfterFlush(openCursor: (memtable: TestMemtable) => Cursor): void {
  const values = new ValueSlabs(1_000_000);
  const memtable = new TestMemtable(values);
  for (let i = 1; i <= 2_000; i++) memtable.put(`k${10_000 + i}`, i, Buffer.alloc(300, i));
  const cursor = openCursor(memtable);

  // A flush drops the changes, which offers their memory to the next memtable.
  memtable.changes.drop();
  const later = new TestMemtable(values);
  for (let i = 1; i <= 8_000; i++) later.put("later", 2_000 + i, Buffer.alloc(300, 255));

  for (let i = 1; i <= 2_000; i++) {
    const ref = cursor.head();
    expect(ref?.bytes.toString("latin1", ref.keyFrom, ref.headerFrom)).to.equal(`k${10_000 + i}`);
    expect(ref?.bytes.subarray(ref.valueFrom, ref.to).equals(Buffer.alloc(300, i))).to.equal(true);
    cursor.pass();
  }
}

describe("ChangeMemory", () => {
  it("find returns a change by key and revision, and since lists the changes in order", async () => {
    await withSeeds(20, (random) => {
      const memtable = new TestMemtable();
      const made: { readonly name: string; readonly revision: number; readonly value: Buffer }[] = [];
      for (let revision = 1; revision <= 400; revision++) {
        const names = new Set(Array.from({ length: 1 + random.below(4) }, () => `k${random.below(50)}`));
        for (const name of names) {
          const value = Buffer.alloc(random.chance(0.02) ? 70_000 : random.below(300), revision);
          memtable.put(name, revision, value);
          made.push({ name, revision, value });
        }
      }
      for (let i = 0; i < 50; i++) {
        const { name, revision, value } = random.pick(made);
        const found = memtable.changes.find(Buffer.from(name), revision);
        expect(found?.source.subarray(found.valueStart, found.valueEnd).equals(value)).to.equal(true);
        expect(memtable.changes.find(Buffer.from("no key"), revision)).to.equal(null);
      }
      const from = random.below(402);
      const listed = memtable.changes
        .changesSince(from)
        .map(({ key, revision }) => `${revision} ${String(key)}`);
      expect(listed).to.deep.equal(
        made.filter(({ revision }) => revision >= from).map(({ name, revision }) => `${revision} ${name}`),
      );
    });
  });

  it("locate computes offsets that V8 stores as small integers, not as doubles", () => {
    const { changes, slots } = filled();
    expect(isWholeToV8(Number("7.5") - 0.5), "a 7 that is stored as a double").to.equal(false);
    const places: boolean[] = [];
    // Check the argument, not a field. Once any `ChangeRef` has stored a double, as after reading damaged data, V8
    // keeps that field as a double in all instances.
    class Place extends ChangeRef {
      override read(_bytes: Buffer, at: number): void {
        places.push(isWholeToV8(at));
      }
    }
    for (const slot of [0, slots.size - 1]) changes.locate(slots.address(slot), new Place());
    expect(places).to.deep.equal([true, true]);
  });

  it("C5: find and since visit only a few of 20,000 changes", () => {
    const memtable = filled();
    const { changes } = memtable;
    const key = Buffer.from(`k${9_000 % 5_000}`);
    expect(countVisits(memtable, () => changes.find(key, 9_000))).to.be.below(30);
    expect(countVisits(memtable, () => [...changes.since(CHANGES - 2)])).to.be.below(30);
  });

  it("C5, S10: an immutable view of sorted slots visits few changes, and ignores later puts", () => {
    const memtable = filled();
    // A lookup sorts the slots.
    memtable.slots.find(Buffer.from("k1"));
    const views: ImmutableMemtableView[] = [];
    expect(countVisits(memtable, () => views.push(new ImmutableMemtableView(memtable)))).to.be.below(30);
    memtable.put("k1", CHANGES + 1);
    memtable.put("later", CHANGES + 2);
    const revisions = Array.from((views[0] as ImmutableMemtableView).changes(), (ref) => ref.modRevision);
    expect(revisions).to.have.length(5_000);
    expect(Math.max(...revisions)).to.equal(CHANGES);
  });

  it("S10: does not reuse memory that a scan still reads, even after a flush", () => {
    expectIntactAfterFlush((memtable) => {
      const scan = new MemtableScan([memtable], { start: Buffer.alloc(0), end: null }, "ascending");
      return { head: () => scan.head(), pass: () => scan.pass() };
    });
  });

  it("S10: does not reuse memory that a snapshot still reads, even after a flush", () => {
    expectIntactAfterFlush((memtable) => {
      const view = new ImmutableMemtableView(memtable);
      return { head: () => view.ref, pass: () => view.pass() };
    });
  });
});
