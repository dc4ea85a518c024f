import { stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { Resumptions } from "../../dist/requests/resumptions.js";

// `Resumptions` resumes the callers of answered requests one at a time. In between it calls `keepUp`, which renews
// leases, so that callers that block the event loop do not let a lease expire.
describe("Resumptions (C15)", () => {
  const clock = stoppedClock();

  it("renews before each caller, and leaves the rest to the next turn after 20 ms", async () => {
    const resumptions = new Resumptions();
    const events: string[] = [];
    resumptions.keepUp = () => {
      if (events.at(-1) !== "renew") events.push("renew");
    };
    // Each caller blocks for 20 ms, so the second one exceeds the turn's limit.
    for (const name of "abcd")
      resumptions.add(() => {
        events.push(name);
        clock.nowMs += 20;
      });
    await nextTurn();
    expect(events.join(" ")).to.equal("renew a renew b renew");
    await nextTurn();
    expect(events.join(" ")).to.equal("renew a renew b renew c renew d");
  });

  it("is needed while a caller waits or a lease is held, until it is flushed", () => {
    const resumptions = new Resumptions();
    let resumed = 0;
    resumptions.add(() => (resumed += 1));
    expect(resumptions.isNeeded).to.equal(true);
    resumptions.flush();
    expect(resumed).to.equal(1);
    resumptions.keepUp = () => {};
    expect(resumptions.isNeeded).to.equal(true);
    resumptions.flush();
    expect(resumptions.isNeeded).to.equal(false);
  });
});
