// A pack is one LevelDB record with the changes of eight revisions. A note lists, for a series of packs, the revisions
// that their changes supersede, so that the garbage collector need not read the packs.

import { expect } from "chai";
import { PACK_REVISIONS } from "../../../dist/record/change-ref.js";
import type { DatabaseBatch } from "../../../dist/disk/database.js";
import { StoreCorruptError } from "../../../dist/bytes/errors.js";
import { NotedPacks, PackNotes, UNNOTED, isNote } from "../../../dist/disk/packs/pack-notes.js";

const PACK_BYTES = 2_400;

/** A fake batch that records its puts. */
class Batch implements DatabaseBatch {
  readonly puts: [Buffer, Buffer][] = [];
  put(key: Buffer, value: Buffer): void {
    this.puts.push([Buffer.from(key), Buffer.from(value)]);
  }
  del(): void {
    throw new Error("notes remove nothing");
  }
  write = (): Promise<void> => Promise.resolve();
  close = (): Promise<void> => Promise.resolve();
}

/** Returns the revisions that the pack at `first` supersedes: for each change, `distance` earlier, or 0 for none. */
function supersededFrom(first: number, distance = 3): Float64Array {
  return Float64Array.from({ length: PACK_REVISIONS }, (_, i) => Math.max(0, first + i - distance));
}

function readBack(batch: Batch): NotedPacks[] {
  for (const entry of batch.puts) expect(isNote(...entry)).to.equal(true);
  return batch.puts.map(([key, note]) => new NotedPacks(key, note, "here"));
}

describe("PackNotes", () => {
  it("writes one note for any number of consecutive packs", () => {
    const [notes, batch] = [new PackNotes(), new Batch()];
    const packs = 300;
    for (let i = 1; i <= packs; i++)
      notes.add(batch, i * PACK_REVISIONS, PACK_BYTES + i, supersededFrom(i * PACK_REVISIONS));
    notes.putInto(batch);
    const [noted, ...others] = readBack(batch);
    expect(others).to.deep.equal([]);
    expect([noted?.first, noted?.length]).to.deep.equal([PACK_REVISIONS, packs]);
    for (let i = 0; i < packs; i++) {
      const first = (i + 1) * PACK_REVISIONS;
      expect(noted?.packBytes(i)).to.equal(PACK_BYTES + i + 1);
      const superseded = Array.from({ length: PACK_REVISIONS }, (_, ref) => noted?.superseded(i, ref));
      expect(superseded).to.deep.equal([...supersededFrom(first)]);
    }
  });

  it("starts a new note after a gap, and writes none for a single pack", () => {
    const [notes, batch] = [new PackNotes(), new Batch()];
    for (const pack of [1, 2, 4, 6, 7, 8])
      notes.add(batch, pack * PACK_REVISIONS, PACK_BYTES, supersededFrom(pack * PACK_REVISIONS));
    notes.putInto(batch);
    notes.putInto(batch);
    const found = readBack(batch).map(({ first, length }) => [first / PACK_REVISIONS, length]);
    expect(found).to.deep.equal([
      [1, 2],
      [6, 3],
    ]);
  });

  it("gives size 0 for a pack that must be read: one with a deletion, or with a distance over 32 bits", () => {
    const [notes, batch] = [new PackNotes(), new Batch()];
    const far = 2 ** 33;
    const deletion = supersededFrom(far);
    deletion[5] = UNNOTED;
    notes.add(batch, far, PACK_BYTES, deletion);
    notes.add(batch, far + PACK_REVISIONS, PACK_BYTES, supersededFrom(far, 2 ** 32 + PACK_REVISIONS));
    notes.add(batch, far + 2 * PACK_REVISIONS, PACK_BYTES, supersededFrom(far, 2 ** 32 - PACK_REVISIONS * 3));
    notes.putInto(batch);
    const [noted] = readBack(batch);
    expect([0, 1, 2].map((i) => noted?.packBytes(i))).to.deep.equal([0, 0, PACK_BYTES]);
  });

  it("C6: NotedPacks throws StoreCorruptError, naming the directory, for a note of a wrong length", () => {
    const [notes, batch] = [new PackNotes(), new Batch()];
    for (const pack of [1, 2]) notes.add(batch, pack * PACK_REVISIONS, PACK_BYTES, supersededFrom(0));
    notes.putInto(batch);
    const [key, note] = batch.puts[0] as [Buffer, Buffer];
    expect(() => new NotedPacks(key, note.subarray(1), "here")).to.throw(StoreCorruptError, "here");
  });
});
