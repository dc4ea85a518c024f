import { expect } from "chai";
import { CollectionPace } from "../../dist/collection/collection-pace.js";

/**
 * Begins a garbage collection of `revisions` revisions, with a fake sleep. By default, clients write one revision per
 * millisecond. Merges are scheduled at 2.3 times that rate, so the schedule allows 100 ms for 230 changes. A test lets
 * time pass by raising `position.revision`.
 */
function setUp(revisions: number, settings: { writtenPerMs?: number; changesPerRevision?: number } = {}) {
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
  /** Returns the pause in ms after a merge of `changes` changes that took 20 ms. It is between 40 and 200. */
  const merged = async (changes: number): Promise<number> => {
    const before = slept.length;
    await pace.restAfterMerge(changes, 20);
    return Math.round(slept.slice(before).reduce((sum, ms) => sum + ms, 0));
  };
  const stopAfter = (rests: number): void => void (stopsAfter = rests);
  return { pace, position, slept, merged, stopAfter };
}

describe("CollectionPace", () => {
  it("C5: pauses for as long as the collector is ahead of schedule", async () => {
    const { merged, position } = setUp(10_000);
    expect(await merged(230)).to.equal(100);
    position.revision += 100;
    expect(await merged(230)).to.equal(100);
  });

  it("takes only the minimum pause while the collector is behind schedule", async () => {
    const { merged, position } = setUp(10_000);
    position.revision += 150;
    expect(await merged(230)).to.equal(40);
    expect(await merged(230)).to.equal(50);
  });

  it("is behind schedule once clients have written 5/6 as many revisions as it has to collect", async () => {
    const { merged, position } = setUp(600);
    expect(await merged(1_000_000)).to.equal(200);
    position.revision += 500;
    expect(await merged(1_000_000)).to.equal(40);
  });

  it("C29: takes larger steps and no pause while it is late", async () => {
    const { merged, pace, position } = setUp(10_000);
    position.revision += 1_150;
    expect([await merged(230), pace.stepFactor]).to.deep.equal([0, 8]);
    expect([await merged(230), pace.stepFactor]).to.deep.equal([40, 1]);
  });

  it("is not late while it has to wait, but can be once it has resumed", () => {
    const { pace, position } = setUp(10_000);
    pace.end();
    position.revision += 1_000_000;
    pace.resume();
    expect(pace.isLate).to.equal(false);
    position.revision += 1_001;
    expect(pace.isLate).to.equal(true);
  });

  it("is not late for missing the ten minutes, as long as it gains on the writers", async () => {
    const { merged, pace, position } = setUp(10 * 600_000);
    await merged(2_300_000);
    position.revision += 1_000_000;
    expect(pace.isLate).to.equal(false);
  });

  it("halves the pause if each revision has two changes", async () => {
    expect(await setUp(10_000, { changesPerRevision: 2 }).merged(230)).to.equal(50);
  });

  it("schedules a large backlog to be collected within ten minutes", async () => {
    expect(await setUp(10 * 600_000).merged(2_300)).to.equal(100);
  });

  it("caps the pause if little is written, and takes the minimum if nothing is", async () => {
    expect(await setUp(10_000, { writtenPerMs: 1e-3 }).merged(2_300)).to.equal(200);
    expect(await setUp(10_000, { writtenPerMs: 0 }).merged(2_300)).to.equal(40);
  });

  it("pauses after 512 scanned changes, and cuts a pause short when the store closes", async () => {
    const { pace, slept, stopAfter } = setUp(10_000);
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
