import { expect } from "chai";
import { ExpiryPace } from "../../../dist/group/upkeep/expiry-pace.js";

const ENTRY_MS = 4;

interface Entry {
  readonly nowMs: number;
  readonly keys: number;
  readonly lateMs: number;
}

/** The entries that end `count` keys, one entry at a time. `dueMsOf` ascends. */
function entriesFor(count: number, dueMsOf: (key: number) => number): Entry[] {
  const pace = new ExpiryPace();
  const entries: Entry[] = [];
  for (let nowMs = 0, first = 0; first < count; nowMs += ENTRY_MS) {
    const dueMs = dueMsOf(first);
    if (dueMs > nowMs) continue;
    const end = Math.min(count, first + pace.keysMax(nowMs, dueMs));
    let keys = 0;
    while (first + keys < end && dueMsOf(first + keys) <= nowMs) keys += 1;
    pace.named(keys, nowMs, dueMs);
    entries.push({ nowMs, keys, lateMs: nowMs - dueMs });
    first += keys;
  }
  return entries;
}

const most = (entries: readonly Entry[], field: keyof Entry): number =>
  Math.max(...entries.map((entry) => entry[field]));

describe("the pace of expiries", () => {
  it("ends a few keys at once", () => {
    expect(entriesFor(30, () => 8)).to.deep.equal([{ nowMs: 8, keys: 30, lateMs: 0 }]);
  });

  it("spreads bursts over the second between them", () => {
    const entries = entriesFor(160_000, (key) => 1_000 * Math.floor(key / 16_000) + (key % 16_000) / 40);
    expect(most(entries, "keys")).to.be.below(120);
    expect(most(entries, "lateMs")).to.be.below(1_000);
  });

  it("catches up with a steady flow", () => {
    const settled = entriesFor(300_000, (key) => key / 30).filter(({ nowMs }) => nowMs > 8_000);
    expect(most(settled, "lateMs")).to.be.within(0, ENTRY_MS);
  });

  it("goes at full speed once keys are a second late", () => {
    const late = entriesFor(100_000, () => 8).filter(({ lateMs }) => lateMs >= 1_000);
    expect(new Set(late.slice(0, -1).map(({ keys }) => keys))).to.deep.equal(new Set([200]));
  });
});
