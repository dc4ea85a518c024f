import { expect } from "chai";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { parseKnob } from "../../../dist/settings/knobs/knob.js";
import { KNOBS } from "../../../dist/settings/knobs/knobs.js";

const MIB = 1024 * 1024;

/** Returns the wait after 32 MiB have been sent with this setting. */
function waitMs(setting: string, isQuiet?: () => boolean): number {
  const bandwidth = new Bandwidth(parseKnob(KNOBS.snapshotBytesPerSecond, setting) ?? Number.NaN, isQuiet);
  bandwidth.take(32 * MIB, 0);
  return Math.round(bandwidth.take(1, 0));
}

describe("--snapshot-bytes-per-second", () => {
  it("auto is the default while clients are active or unknown, and otherwise no limit", () => {
    expect([waitMs("auto", () => false), waitMs("auto"), waitMs("auto", () => true)]).to.deep.equal([
      1_000, 1_000, 0,
    ]);
  });

  it("holds a number without clients too, and takes no 0 for auto", () => {
    expect(waitMs("32MiB", () => true)).to.equal(1_000);
    expect(parseKnob(KNOBS.snapshotBytesPerSecond, "0")).to.equal(null);
  });
});
