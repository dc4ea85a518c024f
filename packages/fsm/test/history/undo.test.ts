import { expect } from "chai";
import type { Past } from "@raftkv/store";
import type { KeyChange } from "@raftkv/protocol";
import { judge, loadUndo } from "../../dist/history/undo.js";
import { dueMark } from "../../dist/state/lease-numbers.js";
import { keyHistory } from "../support/key-history.js";
import { MachineState } from "../../dist/state/machine-state.js";

// `judge` decides what an undo does with one key. Its verdict is "restore", "done" if the key already has its earlier
// state, or the reason why it cannot be restored. `loadUndo` judges all keys of an undo.

const STATE = new MachineState(1, () => null);
STATE.streams.create(Buffer.from("owned"), 0, null);
STATE.calendar.skippedMs = 10;
STATE.catalog = {
  ...STATE.catalog,
  routes: [{ routeId: 2, version: 1, groupId: 2, start: Buffer.from("x"), end: null }],
};
const LOG_TIME_MS = 90;
// A due mark is an expiry time stored in place of a lease. The current time is LOG_TIME_MS + skippedMs = 100.
const [EXPIRED, UNEXPIRED] = [dueMark(100), dueMark(101)];
const SECOND = { key: Buffer.from("k"), revision: 2 };

// A script lists one key's changes at revisions 1, 2, 3 and so on. "ann=1@7" means that Ann writes the value 1 with
// lease 7, and "ann=" that she deletes the key. A run is a sequence of changes, from `revision` to `last`, that is
// taken back as a whole.
describe("judge, for a key's second change (F14, F15)", () => {
  const judged = (script: string, change = {}, floor = 1) =>
    judge({ ...SECOND, ...change }, keyHistory(script, { floor }).past, STATE, LOG_TIME_MS);

  it("gives each history its verdict, as a single change and as a run", () => {
    for (const [script, single, run = single] of [
      ["ann=1", "changed"],
      ["ann=1 ann=2", "restore"],
      ["ann=1 ann=", "restore"],
      ["ann=1 ann=2 bob=1", "done"],
      ["ann= ann=2 bob=", "done"],
      ["ann=1 ann=2 bob=", "changed"],
      ["ann=1 ann=2 expiry=", "changed", "restore"],
      ["ann=1 ann=2 bob=3 expiry=", "changed"],
      ["ann=1@7 ann=2", "lease"],
      ["ann=1 ann=1@7", "lease"],
      [`ann=1@${UNEXPIRED} ann=1`, "restore"],
      [`ann=1@${EXPIRED} ann=2`, "expired"],
      [`ann=1@${EXPIRED} ann=`, "expired", "done"],
    ] as [string, string, string?][])
      expect([judged(script).verdict, judged(script, { last: 2 }).verdict], script).to.deep.equal([
        single,
        run,
      ]);
  });

  it("wants the earlier value with its expiry, or no key if the change created it", () => {
    expect(judged(`ann=1@${UNEXPIRED} ann=2`).wanted).to.deep.equal({
      value: Buffer.from("1"),
      lease: UNEXPIRED,
    });
    expect(judged("ann= ann=2")).to.include({ verdict: "restore", wanted: null });
  });

  it("skips a key that has no history", () => {
    const past = Object.assign(keyHistory("ann=1 ann=2").past, { lastChange: () => null });
    expect(judge(SECOND, past, STATE, LOG_TIME_MS).verdict).to.equal("changed");
  });

  it("restores neither compacted changes nor the keys of streams", () => {
    expect(judged("ann=1 ann=2", {}, 2).verdict).to.equal("compacted");
    for (const key of ["owned\0key", `s\0${"0".repeat(16)}`])
      expect(judged("ann=1 ann=2", { key: Buffer.from(key) }).verdict).to.equal("stream");
  });
});

describe("loadUndo", () => {
  const load = (past: Past, changes: KeyChange[]) =>
    loadUndo({ kind: "undo", changes, isPartial: false }, past, STATE, LOG_TIME_MS);

  it("restores up to 4 MiB and reads up to 64 MiB, unless there is only one key", async () => {
    const mib = 2 ** 20;
    const bytes = Buffer.alloc(4 * mib + 1);
    for (const [keys, before, now, fits] of [
      [2, 2 * mib, 1, true],
      [2, 2 * mib + 1, 1, false],
      [1, 4 * mib + 1, 1, true],
      [16, 1, 4 * mib - 1, true],
      [16, 1, 4 * mib, false],
    ] as const) {
      // Here the script's values stand for sizes in bytes.
      const valueOf = ({ text }: { text: string }) => bytes.subarray(0, Number(text));
      const loaded = await load(
        Object.assign(keyHistory(`ann=${before} ann=${now}`).past, { valueOf }),
        Array.from({ length: keys }, () => SECOND),
      );
      expect(Array.isArray(loaded), `${keys} keys, from ${now} to ${before} bytes`).to.equal(fits);
    }
  });

  it("deletes a key whose earlier version has expired, but only when it takes back a run", async () => {
    const loaded = await load(keyHistory(`ann=1@${EXPIRED} ann=2`).past, [
      SECOND,
      { ...SECOND, last: 2 },
      { ...SECOND, last: 3 },
    ]);
    expect({ loaded }).to.nested.include({
      "loaded[0].verdict": "expired",
      "loaded[1].verdict": "restore",
      "loaded[1].wanted": null,
      "loaded[2].verdict": "changed",
    });
  });

  it("refuses a key of another group", async () => {
    expect(await load(keyHistory("ann=1").past, [{ ...SECOND, key: Buffer.from("x") }])).to.include({
      code: "WRONG_ROUTE",
    });
  });
});
