import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { Upkeep } from "../../../dist/group/upkeep/upkeep.js";
import type { UpkeepMachine } from "../../../dist/group/upkeep/upkeep.js";

// `Upkeep` chooses the leader's next background command, which either expires keys or trims a stream. Both kinds are
// found by scans, which a call of `next` starts and a later call harvests.

const NOW_MS = 1_000;
/** One command expires at most 200 keys that are on time, so these take five. */
const DUE_KEYS = Array.from({ length: 1_000 }, (_, at) => ({ key: Buffer.from(String(at)), dueMs: NOW_MS }));

/** Returns the upkeep of a state machine with many expired keys, and two streams to trim. */
function setUp({ isHeld = false, isStreamScanStuck = false } = {}) {
  const machine: UpkeepMachine = {
    logTimeMs: NOW_MS,
    calendar: { isHeld, skippedMs: 0 },
    expiring: { takeEarliestMs: () => Infinity, between: async () => ({ keys: [...DUE_KEYS], more: false }) },
    streams: {
      chunksWaiting: 0,
      needingUpkeep: () => [Buffer.from("a"), Buffer.from("b")],
      upkeep: async (name) =>
        isStreamScanStuck
          ? new Promise<null>(() => {})
          : { kind: "streamUpkeep", name, version: 1, seq: 1, nowMs: 0 },
      sweep: () => null,
    },
  };
  const upkeep = new Upkeep(machine, () => NOW_MS);
  /** Lets the scans run, and returns the kinds of the next four commands. */
  async function nextKinds() {
    upkeep.next(NOW_MS);
    await nextTurn();
    return Array.from({ length: 4 }, () => upkeep.next(NOW_MS)?.kind ?? null);
  }
  return { nextKinds, upkeep };
}

describe("Upkeep", () => {
  it("alternates between keys and streams, so that neither starves the other", async () => {
    expect(await setUp().nextKinds()).to.deep.equal(["expire", "streamUpkeep", "expire", "streamUpkeep"]);
  });

  it("deletes nothing while a restore has suspended expiry", async () => {
    expect(await setUp({ isHeld: true }).nextKinds()).to.deep.equal([null, null, null, null]);
  });

  it("is scanning as long as the scan of the streams runs", async () => {
    for (const isStreamScanStuck of [true, false]) {
      const { nextKinds, upkeep } = setUp({ isStreamScanStuck });
      await nextKinds();
      expect(upkeep.isScanning).to.equal(isStreamScanStuck);
    }
  });
});
