import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { LeaderLeaseService } from "../../dist/native/leader-lease-service.js";

// `LeaderLeaseService` shows and changes the settings of leader leases. A null `group` is a node that is still
// starting.

/** Serves a request, and returns its outcome and the lease settings that were proposed. */
function effectsOf(request: object, group: object | null): unknown[] {
  const effects: unknown[] = [];
  const defaults = {
    leader: { name: "other", address: "localhost:1" },
    pace: { electionTimeoutMs: 1_000, heartbeatMs: 100 },
    members: { setLeases: (lease: unknown) => effects.push(lease) },
  };
  const service = new LeaderLeaseService({
    serving: () => group && { group: { ...defaults, ...group } },
    whyNot: () => "starting",
  } as never);
  service.serve(
    { requestId: 1, deadlineMs: 5, ...request } as never,
    {
      answer: () => effects.push("answered"),
      refused: (_: number, { code }: { code: string }) => effects.push(code),
    } as never,
  );
  return effects;
}

describe("LeaderLeaseService (R19)", () => {
  it("proposes only a lease that outlasts the time between two heartbeats", () => {
    // A margin of 90% leaves 100 ms of the election timeout, no more than the heartbeat interval. Null turns leases
    // off.
    expect(
      [null, 89, 90].flatMap((marginPercent) => effectsOf({ op: Op.leaderLeasesSet, marginPercent }, {})),
    ).to.deep.equal([null, { electionTimeoutMicros: 1_000_000, marginPercent: 89 }, "LEASES_REFUSED"]);
  });

  it("shows nothing unless it still leads when a majority has answered", () => {
    const deposed = {
      leads: true,
      readByMajority(read: { granted(): void }) {
        this.leads = false;
        read.granted();
      },
    };
    expect(
      [null, { leads: false }, deposed].flatMap((group) => effectsOf({ op: Op.leaderLeasesShow }, group)),
    ).to.deep.equal(["UNAVAILABLE", "NOT_LEADER", "NOT_LEADER"]);
  });

  it("shows the settings once a majority has answered, and times out if none does", () => {
    const leaderLeases = { settings: null, remainingMs: 0 };
    const showWhen = (readByMajority: (read: { granted(): void; refused(isLate: boolean): void }) => void) =>
      effectsOf({ op: Op.leaderLeasesShow }, { leads: true, leaderLeases, readByMajority });
    expect(showWhen((read) => read.granted())).to.deep.equal(["answered"]);
    expect(showWhen((read) => read.refused(true))).to.deep.equal(["TIMEOUT"]);
  });
});
