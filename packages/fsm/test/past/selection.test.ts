import { expect } from "chai";
import type { Search } from "../../dist/past/selection.js";
import { lastDeletion, lastRun, runFrom } from "../../dist/past/selection.js";
import { keyHistory } from "../support/key-history.js";

/** Prepares a search for Ann's changes. */
function searching(script: string, key = "k") {
  const { at, latest, past } = keyHistory(script, { key });
  const search: Search = {
    past,
    toRevision: past.revision,
    isSelected: ({ modRevision }) => at(modRevision).author === "ann",
    back: async (from, revision) => past.back(from, revision),
  };
  return { at, latest, search };
}

describe("the selection of a key's changes to take back (F17)", () => {
  it("finds Ann's last deletion", async () => {
    for (const [script, revision] of [
      ["ann=1", undefined],
      ["ann=1 bob=", undefined],
      ["bob=1 ann=", 2],
      ["bob=1 ann= ann=2 ann=3 bob=", 2],
      ["bob=1 ann= bob=2 ann= bob=3", 4],
    ] as const) {
      const { latest, search } = searching(script);
      expect((await lastDeletion(latest, search))?.revision, script).to.equal(revision);
    }
  });

  it("finds Ann's last run, which has no end if it was overwritten or undone", async () => {
    for (const [script, run] of Object.entries({
      "bob=1": null,
      "bob=1 bob=2 undo=1": null,
      "ann=1 ann=2": { revision: 1, last: 2 },
      "ann=1 bob=2 ann=3": { revision: 3, last: 3 },
      "ann=1 bob=2": { revision: 1 },
      "ann=1 expiry= ann=2 expiry=": { revision: 1, last: 4 },
      "ann=1 bob=2 undo=1": { revision: 1, last: 3 },
      "ann=1 bob=1@7 undo=1": { revision: 1, last: 3 },
      "ann=1 bob= undo=1": { revision: 1, last: 3 },
      "bob=1 ann= bob=2 undo=": { revision: 2, last: 4 },
      "ann=1 bob=2 ann=3 ann=4 undo=2": { revision: 3 },
    })) {
      const { latest, search } = searching(script);
      expect(await lastRun(latest, search), script).to.deep.equal(run);
    }
  });

  it("leaves the key of a lock alone", async () => {
    const { latest, search } = searching("ann=1@7", "lock/7");
    expect(await lastRun(latest, search)).to.equal(null);
  });

  it("extends the first change only if undos have returned the key to that very change", async () => {
    for (const [script, last] of Object.entries({
      "ann=1": undefined,
      "undo=1": undefined,
      "ann=1 bob=2 bob=1": undefined,
      "ann=1 bob=2 undo=1": 3,
      "ann=1 bob=2 bob=3 undo=2": undefined,
      "ann=1 bob=2 bob=3 undo=1": 4,
      "ann=1 bob=2 bob=3 undo=2 undo=1": 5,
      "ann=1 bob=2 bob=1 bob=3 undo=1": undefined,
      "ann=1 bob=2 undo=1 undo=2 undo=1": 5,
    })) {
      const { at, search } = searching(script);
      expect((await runFrom(at(1), search)).last, script).to.equal(last);
    }
  });

  it("follows at most 1,024 later changes", async () => {
    for (const [writes, last] of [
      [1_023, 1_025],
      [1_024, undefined],
    ] as const) {
      const { at, search } = searching(`ann=1 ${"bob=2 ".repeat(writes)}undo=1`);
      expect((await runFrom(at(1), search)).last).to.equal(last);
    }
  });
});
