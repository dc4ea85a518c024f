// `MachineState` is all replicated state except the keys. What it does depends on the log format that is in force.
import { expect } from "chai";
import { CALENDAR_FORMAT, PERMISSIONS_FORMAT, STAMPS_FORMAT } from "../../dist/command/log-format.js";
import { MachineState } from "../../dist/state/machine-state.js";
import { range } from "../auth/support.js";

const ORIGIN_MS = 1_800_000_000_000;
const REVISION = 5;

function stateIn(logFormat: number): MachineState {
  const state = new MachineState(1, () => null);
  state.changeSettings({ logFormat });
  return state;
}

describe("MachineState", () => {
  it("F11: lets the calendar lapse when its format begins, and at no other change of settings", () => {
    const state = stateIn(CALENDAR_FORMAT - 1);
    expect(state.calendar.isCurrent).to.equal(true);
    state.changeSettings({ logFormat: CALENDAR_FORMAT });
    expect(state.calendar.isCurrent).to.equal(false);
    state.setOrigin(ORIGIN_MS, REVISION);
    state.changeSettings({ leasesMax: 1 });
    expect(state.calendar.isCurrent).to.equal(true);
  });

  it("F11: lets the calendar lapse at a new term, from its format on", () => {
    const isCurrentInNewTerm = (logFormat: number) => {
      const state = stateIn(logFormat);
      state.calendar.agree(ORIGIN_MS);
      state.beginTerm(REVISION);
      return state.calendar.isCurrent;
    };
    expect(isCurrentInNewTerm(CALENDAR_FORMAT - 1)).to.equal(true);
    expect(isCurrentInNewTerm(CALENDAR_FORMAT)).to.equal(false);
  });

  it("merges a role's two forms of all keys when the format of permissions begins, and not before", () => {
    const state = stateIn(PERMISSIONS_FORMAT - 1);
    state.users.change({ kind: "roleAdd", name: "r" });
    for (const allKeys of [range("", null), range("\0", null)])
      state.users.change({ kind: "roleAllow", name: "r", permission: { access: "read", range: allKeys } });
    state.changeSettings({ leasesMax: 1 });
    expect(state.users.permissionsOf("r")).to.have.length(2);
    state.changeSettings({ logFormat: PERMISSIONS_FORMAT });
    expect(state.users.permissionsOf("r")).to.have.length(1);
  });

  it("F16: remembers an origin for later revisions only if they have stamps", () => {
    const originOfNextRevision = (logFormat: number) => {
      const state = stateIn(logFormat);
      state.setOrigin(ORIGIN_MS, REVISION);
      return state.origins.of(REVISION + 1);
    };
    expect(originOfNextRevision(STAMPS_FORMAT - 1)).to.equal(0);
    expect(originOfNextRevision(STAMPS_FORMAT)).to.equal(ORIGIN_MS);
  });

  it("is next due at the earliest deadline of a session or lease, without the leases while expiry is held", () => {
    const state = stateIn(CALENDAR_FORMAT);
    const [leaseTtlMs, sessionTtlMs] = [100, 200];
    expect(state.nextDueMs).to.equal(null);
    state.sessions.open(1, sessionTtlMs, 0);
    expect(state.nextDueMs).to.equal(sessionTtlMs);
    state.leases.grant(2, leaseTtlMs, 0);
    expect(state.nextDueMs).to.equal(leaseTtlMs);
    state.calendar.isHeld = true;
    expect(state.nextDueMs).to.equal(sessionTtlMs);
  });
});
