// Clients usually write again as soon as they are answered. `Linger` decides how long the first of those writes wait
// for the rest, so that all form one batch.
import { expect } from "chai";
import { Linger } from "../../../dist/group/writes/linger.js";

const MAX_MS = 5;
/** The latency of a batch, from its proposal to its replies. */
const TOOK_MS = 4;
const WAIT_MS = TOOK_MS / 2;

/** Drives a `Linger` in simulated time. Writes `arrive`, `leave` as a proposed batch, and are then `answered`. */
class Clients {
  readonly linger = new Linger(MAX_MS);
  nowMs = 1_000;
  arrived = 0;
  unanswered = 0;

  /** Returns how much longer the arrived writes should wait. */
  waitMs(): number {
    return this.linger.waitMs(this.arrived, this.unanswered, this.nowMs);
  }

  /** Adds `writes` writes, and returns how long they should wait. */
  arrive(writes: number): number {
    this.arrived += writes;
    return this.waitMs();
  }

  leave(): number {
    const left = this.arrived;
    this.linger.leave(left, this.nowMs);
    this.unanswered += left;
    this.arrived = 0;
    return left;
  }

  answered(writes = this.unanswered, tookMs = TOOK_MS): void {
    this.nowMs += tookMs;
    this.unanswered -= writes;
    this.waitMs();
  }

  /** Returns the state just after a batch of `count` writes was answered. */
  static who(count: number): Clients {
    const clients = new Clients();
    clients.arrive(count);
    clients.leave();
    clients.answered();
    return clients;
  }

  /** Takes `coming` writes through their wait, proposal and replies. No other write arrives meanwhile. */
  batch(coming: number): { readonly writes: number; readonly waitedMs: number } {
    const beganMs = this.nowMs;
    const waitMs = this.arrive(coming);
    this.nowMs += waitMs;
    expect(this.waitMs(), "the wait is over").to.equal(0);
    const waitedMs = this.nowMs - beganMs;
    const writes = this.leave();
    this.answered();
    return { writes, waitedMs };
  }
}

describe("Linger", () => {
  it("never makes a single client wait", () => {
    const clients = new Clients();
    for (let i = 0; i < 200; i++) expect(clients.batch(1)).to.deep.equal({ writes: 1, waitedMs: 0 });
  });

  it("waits until 90% of the clients that were answered together have written again", () => {
    const clients = Clients.who(64);
    expect(clients.arrive(1)).to.equal(WAIT_MS);
    clients.nowMs += 1;
    expect(clients.arrive(56)).to.equal(WAIT_MS - 1);
    expect(clients.arrive(1)).to.equal(0);
    clients.leave();
    // The next batch waits only for the clients that missed the previous one.
    expect(clients.arrive(5)).to.be.above(0);
    expect(clients.arrive(1)).to.equal(0);
  });

  it("does not wait for a client whose write is still in flight", () => {
    const clients = Clients.who(2);
    clients.arrive(1);
    clients.nowMs += TOOK_MS;
    clients.leave();
    for (let i = 0; i < 100; i++) {
      clients.nowMs += 2;
      expect(clients.arrive(1)).to.equal(0);
      clients.leave();
      clients.answered(1, 2);
    }
  });

  it("expects the clients of two batches that were answered in quick succession", () => {
    const clients = new Clients();
    clients.arrive(10);
    clients.leave();
    clients.arrive(10);
    clients.leave();
    clients.answered(10);
    clients.answered(10, 1);
    expect(clients.arrive(17)).to.equal(WAIT_MS - 1);
    expect(clients.arrive(1)).to.equal(0);
  });

  it("waits until half a batch's latency after the replies, and at most maxMs", () => {
    const clients = Clients.who(64);
    clients.nowMs += 1;
    expect(clients.batch(40)).to.deep.equal({ writes: 40, waitedMs: WAIT_MS - 1 });
    clients.arrive(64);
    clients.leave();
    clients.answered(64, 30);
    expect(clients.batch(40)).to.deep.equal({ writes: 40, waitedMs: MAX_MS });
    clients.nowMs += MAX_MS;
    expect(clients.batch(1)).to.deep.equal({ writes: 1, waitedMs: 0 });
  });

  it("does not extend a wait when more writes are answered at its end", () => {
    const clients = new Clients();
    clients.arrive(10);
    clients.leave();
    clients.arrive(10);
    clients.leave();
    clients.answered(10);
    expect(clients.arrive(1)).to.equal(WAIT_MS);
    clients.answered(10, WAIT_MS);
    expect(clients.waitMs()).to.equal(0);
  });

  it("does not wait if the wait would be shorter than a timer's 1 ms", () => {
    const clients = new Clients();
    clients.arrive(64);
    clients.leave();
    clients.answered(64, 1.9);
    expect(clients.arrive(1)).to.equal(0);
  });

  it("stops waiting for 64 batches if the expected writes do not come, and then doubles that pause", () => {
    const clients = new Clients();
    const waits: number[] = [];
    for (let batches = 0; batches < 600; batches += 2) {
      // Twenty are answered together, and two come back.
      clients.arrive(20);
      clients.leave();
      clients.answered();
      if (clients.batch(2).waitedMs > 0) waits.push(batches);
      clients.nowMs += MAX_MS;
    }
    expect(waits.map((at, index) => at - (waits[index - 1] ?? at))).to.deep.equal([0, 2, 66, 130, 258]);
  });

  it("also stops waiting if only three quarters of the expected writes come", () => {
    const clients = new Clients();
    let waits = 0;
    for (let batches = 0; batches < 64; batches += 2) {
      clients.arrive(16);
      clients.leave();
      clients.answered();
      if (clients.batch(12).waitedMs > 0) waits += 1;
      clients.nowMs += MAX_MS;
    }
    expect(waits).to.equal(2);
  });

  it("hardly delays a fast client that shares batches with a slower one", () => {
    const clients = new Clients();
    const SLOWER_MS = 3;
    let waitedMs = 0;
    let slowDueMs = 0;
    for (let batches = 0; batches < 1_000; batches += 1) {
      const beganMs = clients.nowMs;
      let waitMs = clients.arrive(1);
      if (slowDueMs <= beganMs + waitMs) {
        clients.nowMs = Math.max(beganMs, slowDueMs);
        waitMs = clients.arrive(1);
        slowDueMs = Infinity;
      }
      clients.nowMs += waitMs;
      waitedMs += clients.nowMs - beganMs;
      const both = clients.leave() === 2;
      clients.answered();
      if (both) slowDueMs = clients.nowMs + SLOWER_MS;
    }
    expect(waitedMs / 1_000, "milliseconds of each of its writes").to.be.below(0.2);
  });

  it("never waits if maxMs is 0", () => {
    const linger = new Linger(0);
    linger.waitMs(64, 0, 0);
    linger.leave(64, 0);
    linger.waitMs(0, 64, 0);
    linger.waitMs(0, 0, 4);
    expect(linger.waitMs(1, 0, 4)).to.equal(0);
  });
});
