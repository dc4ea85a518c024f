import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { unavailable } from "../../../dist/base/refusals.js";
import { ElectionWait } from "../../../dist/service/reads/election-wait.js";
import type { Service } from "../../../dist/service/service.js";

// `ElectionWait` repeats a read that was refused for lack of a leader. `willRetry` takes the reason for the refusal, and
// returns whether the read will be repeated.

function leaderless() {
  const service = { leader: null as Service["leader"], options: { requestTimeoutMs: 100 } };
  const wait = new ElectionWait(service);
  const read = { repeats: 0 };
  return {
    read,
    service,
    willRetry: (why?: string) =>
      wait.willRetry(
        read,
        why === undefined ? { ...unavailable(""), lacksLeader: true } : unavailable(why),
        () => (read.repeats += 1),
      ),
  };
}

describe("ElectionWait (E4)", () => {
  const { pass } = stoppedClock();

  it("repeats a read that lacked only a leader, once there is one", () => {
    const { read, willRetry, service } = leaderless();
    expect([willRetry("the store is damaged"), willRetry()]).to.deep.equal([false, true]);
    pass(50);
    expect(read.repeats).to.equal(0);
    service.leader = { name: "n1", address: "", term: 1, serverId: "1" };
    pass(25);
    expect(read.repeats).to.equal(1);
  });

  it("tries a last time at the request timeout", () => {
    const { read, willRetry } = leaderless();
    willRetry();
    pass(100);
    expect([read.repeats, willRetry()]).to.deep.equal([1, false]);
  });
});
