import { expect } from "chai";
import { CollectionPace } from "../../dist/collection/collection-pace.js";

/** One revision is written in a millisecond, unless a test says otherwise. */
function begun(revisions: number, settings: { writtenPerMs?: number; changesPerRevision?: number } = {}) {
  const position = { revision: 1 };
  const slept: number[] = [];
  let stopsAfter = Infinity;
  const pace = new CollectionPace({
    position,
    writtenPerMs: () => settings.writtenPerMs ?? 1,
    changesPerRevision: () => settings.changesPerRevision ?? 1,
    isStopped: () => slept.length >= stopsAfter,
    sleep: async (ms) => void slept.push(ms),
  });
  pace.begin(revisions);
  /** How long it rests behind a merge of so many changes that took 20 ms: at least 40, and 200 at most. */
  const merged = async (changes: number): Promise<number> => {
    const before = slept.length;
    await pace.restAfterMerge(changes, 20);
    return Math.round(slept.slice(before).reduce((sum, ms) => sum + ms, 0));
  };
  const stopAfter = (rests: number): void => void (stopsAfter = rests);
  return { pace, position, slept, merged, stopAfter };
}

describe("The pace of the collection", () => {
  it("C5: rests as long as it is ahead of its time", async () => {
    const { merged, position } = begun(10_000);
    expect(await merged(230)).to.equal(100);
    position.revision += 100;
    expect(await merged(230)).to.equal(100);
  });

  it("makes good what is late: it rests as little as it may until it is ahead again", async () => {
    const { merged, position } = begun(10_000);
    position.revision += 150;
    expect(await merged(230)).to.equal(40);
    expect(await merged(230)).to.equal(50);
  });

  it("is late when five sixths of what it began with were written, however much is left to do", async () => {
    const { merged, position } = begun(600);
    expect(await merged(1_000_000)).to.equal(200);
    position.revision += 500;
    expect(await merged(1_000_000)).to.equal(40);
  });

  it("does not take the changes of one revision for as many revisions", async () => {
    expect(await begun(10_000, { changesPerRevision: 2 }).merged(230)).to.equal(50);
  });

  it("has ten minutes for what piled up", async () => {
    expect(await begun(10 * 600_000).merged(2_300)).to.equal(100);
  });

  it("is done soon where little is written, or nothing", async () => {
    expect(await begun(10_000, { writtenPerMs: 1e-3 }).merged(2_300)).to.equal(200);
    expect(await begun(10_000, { writtenPerMs: 0 }).merged(2_300)).to.equal(40);
  });

  it("rests behind many changes, and ends when the store closes", async () => {
    const { pace, slept, stopAfter } = begun(10_000);
    pace.passed(511);
    await pace.rest();
    expect(slept).to.deep.equal([]);
    pace.passed(1);
    await pace.rest();
    expect(slept.length).to.be.above(0);
    stopAfter(slept.length + 1);
    const before = slept.length;
    await pace.restAfterMerge(2_300, 1_000);
    expect(slept.length).to.equal(before + 1);
  });
});
