import { expect } from "chai";
import type { Search } from "../../dist/history/selection.js";
import { Walk, lastDeletion, lastRun, runFrom } from "../../dist/history/selection.js";
import { dueMark } from "../../dist/state/lease-numbers.js";
import { keyHistory } from "../support/key-history.js";

/** Prepares a search for Ann's changes. */
function searching(script: string, key = "k") {
  const { at, latest, past } = keyHistory(
    script.replaceAll(/~(\d)/g, (_, ms) => `@${dueMark(Number(ms))}`),
    { key },
  );
  const search: Search = {
    past,
    toRevision: past.revision,
    isSelected: ({ modRevision }) => at(modRevision).author === "ann",
    back: async (from, revision) => past.back(from, revision),
    valueOf: (change) => past.valueOf(change),
  };
  return { at, latest, search };
}

// A script lists one key's changes at revisions 1, 2, 3 and so on. "ann=1@7" means that Ann writes the value 1 with
// lease 7, and "ann=" that she deletes the key. "ann=1~7" expires at the time 7. A run is a sequence of changes, from
// `revision` to `last`, that is taken back as a whole.
describe("the selection of a key's changes to take back (F17)", () => {
  it("lastDeletion finds Ann's last deletion", async () => {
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

  it("lastRun finds Ann's last run, and omits `last` if it was overwritten or undone", async () => {
    for (const [script, run] of Object.entries({
      "bob=1": null,
      "bob=1 bob=2 undo=1": null,
      "ann=1 ann=2": { revision: 1, last: 2 },
      "ann=1 bob=2 ann=3": { revision: 3, last: 3, remaining: 1 },
      "bob=0 ann=1 undo=0 bob=2 ann=3": { revision: 5, last: 5 },
      "ann=1~5 bob=1~6 ann=2~6": { revision: 1, last: 3, wasTouched: true },
      "ann=1~5 bob=1~5": { revision: 1, last: 2, wasTouched: true },
      "bob=1~5 bob=1~6 ann=2~6": { revision: 3, last: 3 },
      "ann=1~5 bob=2~6": { revision: 1 },
      "ann=1 bob=1": { revision: 1 },
      "ann=1 bob=1~6": { revision: 1 },
      "ann=1~5 bob=1": { revision: 1 },
      "ann=1 bob=2": { revision: 1 },
      "ann=1 expiry= ann=2 expiry=": { revision: 1, last: 4 },
      "ann=1 bob=2 undo=1": { revision: 1, last: 3 },
      "ann=1 bob=1@7 undo=1": { revision: 1, last: 3 },
      "ann=1 bob= undo=1": { revision: 1, last: 3 },
      "bob=1 ann= bob=2 undo=": { revision: 2, last: 4 },
      "ann=1 bob=2 ann=3 ann=4 undo=2": { revision: 3, remaining: 1 },
    })) {
      const { latest, search } = searching(script);
      expect(await lastRun(latest, search), script).to.deep.equal(run);
      // A search that is stopped after every step, and goes on from its walk, finds the same.
      const walk = new Walk();
      for (let isStopped = true; isStopped;) {
        let steps = 0;
        const back: Search["back"] = async (from, to) => (++steps > 1 ? null : search.back(from, to));
        const found = await lastRun(latest, { ...search, back }, walk);
        isStopped = steps > 1;
        if (!isStopped) expect(found, `${script}, in steps`).to.deep.equal(run);
      }
    }
  });

  it("lastRun ignores the key of a lock", async () => {
    const { latest, search } = searching("ann=1@7", "lock/7");
    expect(await lastRun(latest, search)).to.equal(null);
  });

  it("runFrom extends a run only if undos have returned the key to the run's first change", async () => {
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
      "ann=1 bob=2 bob=1 undo=2 undo=1": undefined,
      "ann= bob=2 bob= undo=2 undo=": undefined,
      "ann=1 bob=2 bob=1 undo:3=2 undo:2=1": 5,
      "ann=1 bob=2 bob=1 undo:3=2 undo:4=1": undefined,
      "ann=1 bob=2 bob=1 undo:3=2 undo:4=1 undo:5=2 undo:2=1": 7,
      "ann=1 bob=2 bob=1 bob=3 undo:2=1": 5,
    })) {
      const { at, search } = searching(script);
      expect((await runFrom(at(1), search)).last, script).to.equal(last);
    }
  });

  it("runFrom follows at most 1,024 later changes", async () => {
    for (const [writes, last] of [
      [1_023, 1_025],
      [1_024, undefined],
    ] as const) {
      const { at, search } = searching(`ann=1 ${"bob=2 ".repeat(writes)}undo=1`);
      expect((await runFrom(at(1), search)).last).to.equal(last);
    }
  });

  it("lastRun finds nothing if the search yields no change", async () => {
    const { latest, search } = searching("ann=1");
    expect(await lastRun(latest, { ...search, back: async () => null })).to.equal(null);
  });

  it("runFrom does not extend a run if the search gives up, at whichever step", async () => {
    const { at, search } = searching("ann=1 bob=2 undo=1 bob=3 undo=1");
    for (let stepsMax = 0, hasGivenUp = true; hasGivenUp; stepsMax++) {
      let steps = 0;
      const back: Search["back"] = async (from, to) => (++steps > stepsMax ? null : search.back(from, to));
      const { last } = await runFrom(at(1), { ...search, back });
      hasGivenUp = steps > stepsMax;
      expect(last, `${stepsMax} steps`).to.equal(hasGivenUp ? undefined : 5);
    }
  });

  it("runFrom tells an empty value from a deletion", async () => {
    for (const revision of [1, 3]) {
      const { at, search } = searching("ann= bob=2 undo=");
      // A script cannot express an empty value, so one of its deletions is turned into a put.
      Object.assign(at(revision), { version: 1 });
      expect(await runFrom(at(1), search), `empty at ${revision}`).to.deep.equal({ revision: 1 });
    }
  });
});
