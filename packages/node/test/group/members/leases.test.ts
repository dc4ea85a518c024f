import { expect } from "chai";
import { isSameLease, leasesOf, leasesRefusal } from "../../../dist/group/members/leases.js";
import { configurationWith, statusWith } from "../../support/core-values.js";

const LEASE = { electionTimeoutMicros: 500_000, marginPercent: 10 };

describe("leasesRefusal (R8)", () => {
  it("allows leases only once log format 3 is known to be in force", () => {
    const codes = [null, 2, 3].map((inForce) => leasesRefusal(inForce)?.code);
    expect(codes).to.deep.equal(["UNAVAILABLE", "UNAVAILABLE", undefined]);
  });
});

describe("isSameLease", () => {
  it("compares both settings", () => {
    expect(isSameLease(LEASE, { ...LEASE })).to.equal(true);
    expect(isSameLease(null, null)).to.equal(true);
    for (const other of [null, { ...LEASE, marginPercent: 11 }, { ...LEASE, electionTimeoutMicros: 1 }])
      expect(isSameLease(LEASE, other)).to.equal(false);
  });
});

describe("leasesOf", () => {
  it("reports the settings and the whole milliseconds that are left", () => {
    // `leasesOf` takes the current time in microseconds: 9,900 - 2,000 leaves 7 whole milliseconds.
    const status = statusWith({
      configuration: { ...configurationWith("a"), lease: LEASE },
      leaseEndMicros: 9_900,
    });
    expect(leasesOf(status, 2_000)).to.deep.equal({
      settings: { electionTimeoutMs: 500, marginPercent: 10 },
      remainingMs: 7,
    });
    expect(leasesOf(status, 20_000).remainingMs).to.equal(0);
    expect(leasesOf(statusWith(), 0)).to.deep.equal({
      settings: null,
      remainingMs: 0,
    });
  });
});
