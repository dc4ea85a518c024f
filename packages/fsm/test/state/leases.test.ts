// `Leases` holds the live leases, with their deadlines and the number of their keys.
import { expect } from "chai";
import { Leases } from "../../dist/state/leases.js";

const TTL_MS = 100;

/** Grants the leases at the log time 0, in the given order. */
function leasesWith(ids: readonly number[]): Leases {
  const leases = new Leases();
  for (const id of ids) leases.grant(id, TTL_MS, 0);
  return leases;
}

describe("Leases", () => {
  it("lists a page of the lowest ids from a given one on, whatever the order of their grants", () => {
    const leases = leasesWith([50, 30, 10, 60, 20, 40]);
    expect(leases.idsFrom(20, 3)).to.deep.equal([20, 30, 40]);
    expect(leases.idsFrom(41, 3)).to.deep.equal([50, 60]);
    expect(leases.idsFrom(0, 10)).to.deep.equal([10, 20, 30, 40, 50, 60]);
  });

  it("F5: finds a lease due at its deadline, which a renewal postpones", () => {
    const leases = leasesWith([1]);
    expect(leases.isDue(1, TTL_MS - 1, null)).to.equal(false);
    expect(leases.isDue(1, TTL_MS, null)).to.equal(true);
    const renewedMs = 1;
    expect(leases.isDue(1, TTL_MS, renewedMs)).to.equal(false);
  });

  it("ignores a lease that does not exist", () => {
    const leases = leasesWith([1]);
    const unknown = 2;
    leases.keysChanged(unknown, 1);
    leases.remove(unknown);
    expect(leases.keysOf(unknown)).to.equal(0);
    expect(leases.isDue(unknown, TTL_MS, null)).to.equal(false);
    expect(leases.size).to.equal(1);
  });
});
