import { mock } from "node:test";
import { closeWithTest, codeOf, failure, stopClock, stoppedClock } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { ClusterClock, refreshWithin } from "../../dist/queue/clock.js";
import { dueMsOf } from "../../dist/queue/layout.js";
import { settle, track } from "../support/settle.js";

// `ClusterClock` follows the cluster's time. It takes a "reading" by appending a record to a stream, whose reply has a
// timestamp.

const CLUSTER_MS = 1_000;
const WALL_MS = 5_000_000;
const PATIENT = { timeoutMs: 60_000 };
const errorOf = (code: RaftKvError["code"]) => new RaftKvError(code, code);

describe("ClusterClock (F11)", () => {
  const time = stoppedClock();

  /** Each append takes `replyMs`, and gets the sequence number `seq`. The first ones fail with `errors`. */
  function setUp({ replyMs = 0, seq = 0, errors = [] as Error[] } = {}) {
    mock.reset();
    mock.method(Date, "now", () => WALL_MS + time.nowMs);
    closeWithTest({ close: () => mock.reset() });
    const requests: string[] = [];
    const stream = {
      async append() {
        requests.push("append");
        time.nowMs += replyMs;
        const error = errors.shift();
        if (error !== undefined) throw error;
        return { first: seq, timestampMs: CLUSTER_MS };
      },
      async delete() {},
      trim: async (before: number) => requests.push(`trim ${before}`),
    };
    return { clock: new ClusterClock(stream), requests };
  }

  it("treats a timestamp as a span of one millisecond, so that no delayed job runs early", async () => {
    const { clock } = setUp();
    await clock.refresh();
    expect(clock).to.include({ earliestMs: CLUSTER_MS, latestMs: CLUSTER_MS + 1, shownMs: CLUSTER_MS });
  });

  it("knows no time before its first reading, and shows this machine's", () => {
    expect(setUp().clock).to.include({ isFresh: false, earliestMs: 0, latestMs: 0, shownMs: WALL_MS });
  });

  it("uses a reading for 30 s, or for one second if its reply took more than 100 ms", async () => {
    for (const { replyMs, freshMs } of [
      { replyMs: 100, freshMs: 30_000 },
      { replyMs: 101, freshMs: 1_000 },
    ]) {
      const { clock, requests } = setUp({ replyMs });
      await clock.refresh();
      time.nowMs += freshMs;
      await clock.refresh();
      expect(requests).to.have.length(1);
      time.nowMs += 1;
      await clock.refresh();
      expect(requests).to.have.length(2);
    }
  });

  it("counts a delay from the latest possible time, but only with a fresh reading", async () => {
    const { clock } = setUp();
    await clock.refresh();
    expect(dueMsOf(clock.nameAfter(0))).to.equal(clock.earliestMs);
    expect(dueMsOf(clock.nameAfter(50))).to.equal(clock.latestMs + 50);
    time.nowMs += 31_000;
    expect(dueMsOf(clock.nameAfter(50))).to.equal(Math.floor(clock.earliestMs + 50));
  });

  it("gives ascending names within one millisecond", () => {
    const { clock } = setUp();
    expect(clock.nameAt(5) < clock.nameAt(5)).to.equal(true);
  });

  it("trims its stream at every 64th record", async () => {
    for (const { seq, expected } of [
      { seq: 62, expected: ["append"] },
      { seq: 63, expected: ["append", "trim 63"] },
    ]) {
      const { clock, requests } = setUp({ seq });
      await clock.refresh();
      expect(requests).to.deep.equal(expected);
    }
  });

  it("reports a reading with an unknown outcome as UNAVAILABLE, and passes other errors on", async () => {
    const { clock } = setUp({ errors: [errorOf("OUTCOME_UNKNOWN")] });
    expect(await codeOf(clock.refresh())).to.equal("UNAVAILABLE");
    for (const error of [errorOf("PERMISSION_DENIED"), new Error("foreign")])
      expect(await failure(setUp({ errors: [error] }).clock.refresh())).to.equal(error);
  });

  it("tries again while a purge is deleting its stream", async () => {
    const { clock } = setUp({ errors: [errorOf("STREAM_DELETING")] });
    await time.fireUntil(clock.refresh());
    expect(clock.isFresh).to.equal(true);
  });

  it("gives up after 100 tries if its stream is still being deleted", async () => {
    const triesMax = 100;
    const timers = stopClock();
    const errors = Array.from({ length: 2 * triesMax }, () => errorOf("STREAM_DELETING"));
    const { clock, requests } = setUp({ errors });
    const refreshing = track(clock.refresh());
    await settle();
    for (let tries = 1; tries < triesMax; tries += 1) {
      timers.fire();
      await settle();
    }
    expect(refreshing.state).to.equal("STREAM_DELETING");
    expect(requests).to.have.length(triesMax);
  });

  describe("refreshWithin", () => {
    it("tries again only in an outage, and only for a caller with a timeout of its own", async () => {
      const refreshAfter = (code: RaftKvError["code"], options: object) =>
        codeOf(time.fireUntil(refreshWithin(setUp({ errors: [errorOf(code)] }).clock, options)));
      expect(await refreshAfter("UNAVAILABLE", PATIENT)).to.equal("none");
      expect(await refreshAfter("UNAVAILABLE", {})).to.equal("UNAVAILABLE");
      expect(await refreshAfter("PERMISSION_DENIED", PATIENT)).to.equal("PERMISSION_DENIED");
    });

    it("stops trying when its caller has given up", async () => {
      const { clock, requests } = setUp({ errors: [errorOf("UNAVAILABLE")] });
      const caller = new AbortController();
      const refreshing = failure(refreshWithin(clock, { ...PATIENT, signal: caller.signal }));
      caller.abort(new Error("given up"));
      await refreshing;
      await nextTurn();
      time.fire();
      await settle();
      expect(requests).to.deep.equal(["append"]);
    });
  });
});
