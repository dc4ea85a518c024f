// `Activity` records a member's recent history for the console: samples of its load, and "marks" for notable events.
import { standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { Activity } from "../../../dist/service/vitals/activity.js";

describe("Activity", () => {
  const clock = stoppedClock();

  // `after` changes the member's state, lets time pass, and returns the activity with the last second's sample.
  // `events` returns the texts of the marks, without the first, which is the node's start.
  function node() {
    const counts = { reads: 0, received: 0 };
    const timings = { read: { buckets: [0] }, write: { buckets: [0] } };
    const data = { snapshots: { counts }, hashChecks: { state: {} } };
    const group = { leads: false, leader: null, time: { alarm: null }, data };
    const activity = new Activity(
      standIn({ name: "a", timings, reads: () => counts.reads, group: () => group, isDiskFull: () => false }),
    );
    function after(seconds: number, change = {}) {
      Object.assign(group, change);
      clock.nowMs += 1_000 * seconds;
      return activity.recent(1);
    }
    return {
      after,
      counts,
      timings,
      events: () =>
        after(1)
          .marks.slice(1)
          .map(({ text }) => text),
    };
  }

  it("samples the growth of the counters in each finished second that had requests", () => {
    const { after, counts, timings } = node();
    counts.reads = 2;
    timings.write.buckets = [0, 3, 0];
    expect(after(0).samples).to.deep.equal([]);
    expect(after(1).samples[0]).to.deep.include({ reads: 2, writeTimes: [0, 3], readTimes: [] });
    counts.reads = 3;
    expect(after(1).samples[0]).to.deep.include({ reads: 1, writeTimes: [] });
    expect(after(1).samples).to.deep.equal([]);
  });

  it("marks the first election only on its winner", () => {
    for (const leads of [true, false]) {
      const { after, events } = node();
      after(1, { leads, leader: { name: "a", term: 1 } });
      expect(events()).to.deep.equal(leads ? ["a was elected in term 1"] : []);
    }
  });

  it("marks an election in the first report that follows it", () => {
    const { after } = node();
    after(1, { leader: { name: "b", term: 1 } });
    const { marks } = after(0, { leader: { name: "c", term: 2 } });
    expect(marks.at(-1)?.text).to.equal("c was elected in term 2");
  });

  it("marks each snapshot and alarm once", () => {
    const { after, counts, events } = node();
    expect(events()).to.deep.equal([]);
    counts.received = 1;
    after(1, { healing: { isUnderWay: true }, time: { alarm: "off" } });
    expect(events()).to.deep.equal([
      "a installed a snapshot",
      "a found its store damaged",
      "a found a wrong clock",
    ]);
  });

  it("keeps at most 100 marks, for ten minutes", () => {
    const { after } = node();
    expect([after(600).marks.length, after(1).marks.length]).to.deep.equal([1, 0]);
    for (let term = 1; term < 110; term += 1) after(1, { leader: { term } });
    expect(after(1).marks).to.have.length(100);
  });
});
