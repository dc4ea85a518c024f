import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { nextTurn } from "@raftkv/base/timers";
import { leave } from "../../../dist/group/leadership/leave.js";
import { configurationWith, progressAt, statusWith } from "../../support/core-values.js";

// `leave` prepares a planned stop: it transfers leadership if it can, and waits for pending writes.
const LEADER = { name: "b", address: "", term: 1 };

describe("leave", () => {
  const { pass } = stoppedClock();

  /** Stops a leader whose follower B never takes over. The election timeout is 2 ms. */
  async function stop({ recentlyActive = true, reaches = true, hasFailed = false, roles = {}, state = {} }) {
    const seen = { handsOver: false, refusesWrites: false, tookMs: 0 };
    const status = statusWith({
      configuration: { ...configurationWith("B"), ...roles },
      progress: [progressAt("B", 0, { recentlyActive })],
    });
    const group = {
      leads: true,
      leader: LEADER,
      pendingWrites: 0,
      status,
      handOver: () => (seen.handsOver = true),
      ...state,
    };
    const left = leave(group, {
      electionTimeoutMs: 2,
      transport: { reaches: () => reaches },
      hasFailed: () => hasFailed,
      takeNoMore: () => (seen.refusesWrites = true),
    }).then(() => true);
    for (; seen.tookMs < 20 && !(await Promise.race([left, nextTurn().then(() => false)])); seen.tookMs += 1)
      pass(1);
    return seen;
  }

  it("tries to hand over for three election timeouts, and then refuses writes", async () => {
    expect(await stop({})).to.deep.equal({ handsOver: true, refusesWrites: true, tookMs: 6 });
  });

  it("does not wait without a successor, or after a failure", async () => {
    for (const obstacle of [
      { recentlyActive: false },
      { reaches: false },
      { roles: { voters: [] } },
      { roles: { witnesses: ["B"] } },
      { hasFailed: true },
    ])
      expect(await stop(obstacle)).to.deep.equal({ handsOver: false, refusesWrites: true, tookMs: 0 });
  });

  it("waits for a follower's pending writes only while there is a leader", async () => {
    for (const [leader, tookMs] of [
      [LEADER, 6],
      [null, 0],
    ] as const)
      expect(await stop({ state: { leads: false, pendingWrites: 1, leader } })).to.deep.equal({
        handsOver: false,
        refusesWrites: false,
        tookMs,
      });
  });
});
