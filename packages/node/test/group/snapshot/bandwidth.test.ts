import { expect } from "chai";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { parseNumeric } from "../../../dist/settings/numeric/numeric-setting.js";
import { NUMERIC_SETTINGS } from "../../../dist/settings/numeric/table.js";

const MIB = 1024 * 1024;

/** Returns the wait after 32 MiB have been sent with this setting. */
function waitMs(setting: string, sender?: { isQuiet: boolean }): number {
  const bandwidth = new Bandwidth(
    parseNumeric(NUMERIC_SETTINGS.snapshotBytesPerSecond, setting) ?? Number.NaN,
  );
  bandwidth.take(32 * MIB, 0, sender);
  return Math.round(bandwidth.take(1, 0, sender));
}

describe("--snapshot-bytes-per-second", () => {
  it("with auto, applies the default limit unless clients are known to be idle", () => {
    expect([
      waitMs("auto", { isQuiet: false }),
      waitMs("auto"),
      waitMs("auto", { isQuiet: true }),
    ]).to.deep.equal([1_000, 1_000, 0]);
  });

  it("applies a number even without clients, and rejects 0", () => {
    expect(waitMs("32MiB", { isQuiet: true })).to.equal(1_000);
    expect(parseNumeric(NUMERIC_SETTINGS.snapshotBytesPerSecond, "0")).to.equal(null);
  });
});

describe("Bandwidth (C7)", () => {
  it("paces all senders together, and does not save up unused time", () => {
    const bandwidth = new Bandwidth(1_000_000);
    let nowMs = 5_000;
    let sentBytes = 0;
    for (let i = 0; i < 1_000; i += 1) {
      nowMs += bandwidth.take(10_000, nowMs);
      sentBytes += 10_000;
      expect(sentBytes / ((nowMs - 5_000 + 60) / 1_000)).to.be.at.most(1_000_001);
    }
    expect(nowMs - 5_000).to.be.within(9_900, 10_000);
    nowMs += 60_000;
    let burst = 0;
    while (bandwidth.take(10_000, nowMs) === 0) burst += 1;
    expect(burst).to.be.at.most(6);
  });

  it("is lifted for a sender that asks for auto, and only while no clients are active", () => {
    const bandwidth = new Bandwidth(1_000);
    bandwidth.take(1_000, 0);
    expect(bandwidth.take(1, 0, { asksAuto: true, isQuiet: true })).to.equal(0);
    expect(bandwidth.take(0, 0, { isQuiet: true })).to.be.above(900);
    expect(bandwidth.take(0, 0, { asksAuto: true })).to.be.above(900);
  });
});
