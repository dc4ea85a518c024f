import { expect } from "chai";
import { closeWithTest, stoppedClock, until } from "@raftkv/kit";
import type { RaftStatus } from "raft-ts";
import { serverId } from "raft-ts";
import { idleTicksOf } from "../../dist/group/raft-options.js";
import { Periodic, nextMultiple } from "../../dist/scheduling/periodic.js";
import { TickClock, Ticker } from "../../dist/scheduling/ticker.js";
import { statusWith } from "../support/core-values.js";

/** Returns the number of ticks that the clock yields at each of these times. */
function taken(clock: TickClock, times: readonly number[]): number[] {
  return times.map((nowMs) => clock.take(nowMs));
}

// The arguments of `TickClock` are the tick's length, the election timeout and the start time, in milliseconds.
// A late call gets the ticks that were planned (1 by default), and at most 20 ms of further ticks.
describe("TickClock", () => {
  it("yields one tick per tickMs in total, even if every call is a little late", () => {
    const clock = new TickClock(10, 500, 1_000);
    const everyThirteen = Array.from({ length: 100 }, (_, at) => 1_000 + 13 * (at + 1));
    const sum = taken(clock, everyThirteen).reduce((all, ticks) => all + ticks, 0);
    expect(sum).to.equal(130);
  });

  it("yields no tick before it is due", () => {
    expect(taken(new TickClock(10, 500, 0), [9.9, 10, 10.1, 19.9, 20])).to.deep.equal([0, 1, 0, 0, 1]);
  });

  it("takes no tick back that an early timer has run", () => {
    expect(taken(new TickClock(10, 500, 0), [10, 9.5, 10, 20])).to.deep.equal([1, 0, 0, 1]);
  });

  it("drops most ticks of a long stall, since the leader's heartbeats may still be unread", () => {
    expect(taken(new TickClock(10, 500, 0), [10, 2_010, 2_015, 2_020, 2_041])).to.deep.equal([1, 3, 0, 1, 2]);
  });

  it("yields at most a third of an election timeout at once, so a stall cannot depose a leader (R7)", () => {
    expect(taken(new TickClock(100, 300, 0), [100, 400, 500])).to.deep.equal([1, 1, 1]);
    expect(taken(new TickClock(10, 60, 0), [10, 60, 70])).to.deep.equal([1, 2, 1]);
  });

  it("makes up all ticks of a short delay", () => {
    expect(taken(new TickClock(1, 500, 0), [6, 12, 32])).to.deep.equal([6, 6, 20]);
  });
});

describe("a node that sleeps through ticks", () => {
  const pace = { tickMs: 10, heartbeatMs: 50, electionTimeoutMs: 500, napTicks: 5 };
  const follower = statusWith({
    role: "follower",
    leader: serverId("n1"),
    electionElapsedTicks: 0,
    electionTimeoutTicks: 60,
  });
  /** Returns how many ticks a node may sleep: `napTicks` as a leader, and up to three times that as a follower. */
  const idleTicks = (status: Partial<RaftStatus>): number =>
    idleTicksOf(statusWith(status), pace, {
      msOf: () => 0,
      hasWorkWithin: () => false,
    });

  it("counts the ticks that it planned to sleep, but not a stall on top of them", () => {
    const clock = new TickClock(10, 500, 0);
    expect([clock.take(50, 5), clock.take(200, 15), clock.take(5_000, 5)]).to.deep.equal([5, 15, 7]);
    expect(new TickClock(10, 150, 0).take(150, 15), "a third of the election timeout (R7)").to.equal(5);
  });

  it("wakes for each heartbeat as a leader, and for each tick of a transfer", () => {
    expect(idleTicks({ role: "leader" })).to.equal(5);
    expect(
      idleTicks({ role: "leader", transfer: { to: serverId("b"), elapsedTicks: 0, asked: false } }),
    ).to.equal(1);
  });

  it("never sleeps past its election timeout, nor at all once the leader is missing", () => {
    expect(idleTicks(follower)).to.equal(15);
    expect(idleTicks({ ...follower, electionTimeoutTicks: 3 })).to.equal(3);
    expect(idleTicks({ ...follower, electionElapsedTicks: 11 })).to.equal(1);
    expect(idleTicks({ ...follower, leader: null })).to.equal(1);
  });

  describe("with a Ticker that may sleep for an hour", () => {
    const HOUR_TICKS = 3_600_000;
    let calls: number[];
    let ticker: Ticker;

    beforeEach(async () => {
      calls = [];
      const onTicks = (_nowMs: number, ticks: number): number => (calls.push(ticks), HOUR_TICKS);
      ticker = new Ticker({ tickMs: 1, electionTimeoutMs: 3 * HOUR_TICKS, heardTicks: 30, onTicks });
      await until("the first tick", () => calls.length === 1);
    });
    afterEach(() => ticker.stop());

    it("runs the ticks that are due when a peer's message arrives", async () => {
      await until("a message finds enough ticks due", () => (ticker.heard(), calls.length === 2));
      expect(calls[1]).to.be.at.least(30);
    });

    it("ticks after wake(), but not once it has been stopped", async () => {
      ticker.wake();
      await until("the next tick", () => calls.length === 2);
      ticker.stop();
      ticker.wake();
      const later = new Promise<void>((resolve) => {
        const periodic = new Periodic(() => (periodic.stop(), resolve()), 40);
      });
      await later;
      ticker.heard();
      expect(calls).to.have.length(2);
    });
  });
});

const TICK_MS = 10;
const HEARD_TICKS = 5;

/** Starts a ticker that sleeps for `sleepTicks` after each run. `runs` records how many ticks each run had. */
function startTicker({ sleepTicks }: { sleepTicks: number }) {
  const runs: number[] = [];
  const ticker = new Ticker({
    tickMs: TICK_MS,
    electionTimeoutMs: 3_000,
    heardTicks: HEARD_TICKS,
    onTicks(_nowMs, ticks) {
      runs.push(ticks);
      return sleepTicks;
    },
  });
  closeWithTest({ close: () => ticker.stop() });
  return { runs, ticker };
}

describe("Ticker of an idle node", () => {
  const { pass } = stoppedClock();

  it("runs the due ticks for a peer's message once there are enough of them", () => {
    const { runs, ticker } = startTicker({ sleepTicks: 20 });
    pass(TICK_MS + HEARD_TICKS * TICK_MS - 1);
    ticker.heard();
    expect(runs).to.deep.equal([1]);
    pass(1);
    ticker.heard();
    expect(runs).to.deep.equal([1, HEARD_TICKS]);
  });

  it("shortens its sleep for a client's request, if that saves more than one tick (R34)", () => {
    for (const { sleepTicks, wakesAfterTicks } of [
      { sleepTicks: 2, wakesAfterTicks: 2 },
      { sleepTicks: HEARD_TICKS + 1, wakesAfterTicks: HEARD_TICKS + 1 },
      { sleepTicks: HEARD_TICKS + 2, wakesAfterTicks: HEARD_TICKS },
    ]) {
      const { runs, ticker } = startTicker({ sleepTicks });
      pass(TICK_MS);
      ticker.hurry();
      pass(wakesAfterTicks * TICK_MS);
      expect(runs).to.deep.equal([1, wakesAfterTicks]);
    }
  });
});

describe("Ticker of a busy node whose timer is late", () => {
  const clock = stoppedClock();

  it("leaves the due ticks to the timer when a message arrives", () => {
    const { runs, ticker } = startTicker({ sleepTicks: 1 });
    clock.nowMs = 2 * HEARD_TICKS * TICK_MS;
    ticker.heard();
    expect(runs).to.deep.equal([]);
  });

  it("drops no tick when it is woken", () => {
    const { runs, ticker } = startTicker({ sleepTicks: 1 });
    clock.nowMs = 2 * TICK_MS;
    ticker.wake();
    clock.fire();
    expect(runs[0]).to.equal(2);
  });
});

describe("nextMultiple", () => {
  it("aligns periodic tasks to the same moments, whenever they started", () => {
    expect([0, 1, 249.9, 250].map((nowMs) => nextMultiple(nowMs, 250))).to.deep.equal([250, 250, 250, 500]);
  });
});
