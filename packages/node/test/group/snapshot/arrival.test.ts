import { expect } from "chai";
import { Arrival } from "../../../dist/group/snapshot/arrival.js";
import { SILENT } from "../../support/silent-logger.js";

// `Arrival` describes the progress of an incoming snapshot, here of an estimated 10.0 MiB. Each row has the amount
// received, the time since the start, and the expected text.

const MIB = 1024 * 1024;

describe("Arrival", () => {
  for (const [mebibytes, nowMs, text] of [
    [5, 999, null],
    [0, 1_000, "0 B so far"],
    [10, 1_000, "10.0 MiB so far"],
    [2, 1_000, "20% of 10.0 MiB, about 4s left"],
    [5, 119_000, "50% of 10.0 MiB, about 119s left"],
    [5, 120_000, "50% of 10.0 MiB, about 2m left"],
  ] as const)
    it(`says ${text ?? "nothing"} after ${nowMs} ms`, () => {
      const arrival = new Arrival(SILENT, 0);
      arrival.estimatedBytes = 10 * MIB;
      arrival.add(mebibytes * MIB, 0);
      expect(arrival.textAt(nowMs)).to.equal(text && `receiving a snapshot: ${text}`);
    });
});
