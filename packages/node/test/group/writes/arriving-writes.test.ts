import { NO_SESSION } from "@raftkv/fsm";
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { ArrivingWrites } from "../../../dist/group/writes/arriving-writes.js";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";

const WAIT_MS_MAX = 5;

describe("writes that arrive", () => {
  let nowMs = 0;
  let refused = 0;
  let woken = 0;
  const write = {
    refused: () => (refused += 1),
    expiresAtMs: Infinity,
    bytes: 100,
    envelope: NO_SESSION,
  } as unknown as LogProposal;

  function arriving(): { target: ArrivingWrites; taken: (unanswered?: number) => number | null } {
    nowMs = 100;
    refused = 0;
    woken = 0;
    const target = new ArrivingWrites(
      WAIT_MS_MAX,
      () => (woken += 1),
      () => nowMs,
    );
    return { target, taken: (unanswered = 0) => target.take(unanswered)?.length ?? null };
  }

  it("are proposed at once while nothing is being synced: a lone client never waits", () => {
    const { target, taken } = arriving();
    expect(taken()).to.equal(null);
    target.add(write);
    target.add(write);
    expect(taken()).to.equal(2);
    expect(taken()).to.equal(null);
  });

  it("are no more at one time than the log takes, however large they may be", () => {
    const { target, taken } = arriving();
    const large = { ...write, bytes: 100 * 1024 * 1024 };
    for (let i = 0; i < 3; i += 1) target.add({ ...large });
    target.add({ ...large, bytes: 300 * 1024 * 1024 });
    for (let i = 0; i < 4; i += 1) {
      expect(taken()).to.equal(1);
      expect(woken, "another turn follows where something is left").to.equal(Math.min(i + 1, 3));
    }
    expect(taken()).to.equal(null);
  });

  it("C2: keep those that came in while others were refused for their deadline", () => {
    const { target, taken } = arriving();
    const large = { ...write, bytes: 100 * 1024 * 1024 };
    const late = { ...write, expiresAtMs: nowMs, refused: () => target.add({ ...write }) };
    for (const each of [late, { ...large }, { ...large }]) target.add(each);
    expect(taken()).to.equal(1);
    expect(taken()).to.equal(2);
    expect(taken()).to.equal(null);
  });

  it("are proposed together when this server's disk is done with what is before them", () => {
    const { target, taken } = arriving();
    target.writing();
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    target.synced();
    target.add(write);
    expect(taken()).to.equal(null);
    target.synced();
    expect(taken()).to.equal(2);
  });

  it("do not wait for a disk that is slow: the followers may be enough (thesis §10.2.1)", () => {
    const { target, taken } = arriving();
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    nowMs += 3;
    expect(taken()).to.equal(1);
    // Each batch anew, however long the disk takes.
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    nowMs += 3;
    expect(taken()).to.equal(1);
  });

  it("wait for those that were answered together with them, and a turn is asked for when that is over", async () => {
    const { target, taken } = arriving();
    for (let i = 0; i < 16; i++) target.add(write);
    expect(taken()).to.equal(16);
    expect(taken(16)).to.equal(null);
    nowMs += 4;
    expect(taken()).to.equal(null);
    target.add(write);
    expect(taken()).to.equal(null);
    await until("somebody asks for a turn", () => woken > 0);
    nowMs += 2;
    target.add(write);
    expect(taken()).to.equal(2);
  });

  for (const [who, before, now, expected] of [
    ["a pipeline that is alone does not wait for company", [7], 7, 1],
    ["a pipeline waits for those of other clients that were answered with it", [7, 8], 7, null],
    ["a pipeline waits for another that was just answered", [7], 8, null],
  ] as const) {
    it(who, () => {
      const { target, taken } = arriving();
      const batchOf = (session: number) => ({
        ...write,
        envelope: { ...NO_SESSION, session, predecessor: 1 },
      });
      for (let i = 0; i < 8; i++) for (const session of before) target.add(batchOf(session));
      expect(taken()).to.equal(8 * before.length);
      nowMs += 4;
      expect(taken()).to.equal(null);
      target.add(batchOf(now));
      expect(taken()).to.equal(expected);
      target.abandon();
    });
  }

  describe("passed on by members", () => {
    const passedOn = { ...write, isPassedOn: true };
    function behind(writes: number): ReturnType<typeof arriving> {
      const made = arriving();
      for (let i = 0; i < writes; i++) made.target.add(passedOn);
      expect(made.taken()).to.equal(writes);
      made.target.add(passedOn);
      return made;
    }

    it("wait for the answers of a crowd that is under way, but only so long", () => {
      const { taken } = behind(16);
      expect(taken(16)).to.equal(null);
      nowMs += WAIT_MS_MAX - 1;
      expect(taken(16)).to.equal(null);
      nowMs += 1;
      expect(taken(16)).to.equal(1);
    });

    it("do not wait behind a few", () => {
      expect(behind(7).taken(7)).to.equal(1);
    });

    it("do not hold up a write of the node's own protocol", () => {
      const { target, taken } = behind(16);
      target.add(write);
      expect(taken(16)).to.equal(2);
    });

    it("linger for a crowd as long as its batch took, however often part of it stays away", () => {
      const { target, taken } = behind(64);
      for (const writes of [50, 40, 32, 25, 20, 16]) {
        nowMs += 4;
        expect(taken()).to.equal(null);
        nowMs += 3;
        expect(taken()).to.equal(null);
        nowMs += 1;
        for (let i = 1; i < writes; i++) target.add(passedOn);
        expect(taken()).to.equal(writes);
        target.add(passedOn);
      }
    });
  });

  it("a turn is asked for when the disk has held them up for long enough, whatever else happens", async () => {
    const { target, taken } = arriving();
    target.writing();
    target.add(write);
    expect(taken()).to.equal(null);
    await until("somebody asks for a turn", () => woken > 0);
  });

  it("those that nobody waits for any more are refused: nothing of them was begun (C1)", () => {
    const { target, taken } = arriving();
    target.writing();
    target.add({ ...write, expiresAtMs: nowMs + 1 });
    target.add(write);
    expect(taken()).to.equal(null);
    nowMs += 3;
    expect(taken()).to.equal(1);
    expect(refused).to.equal(1);
    target.add({ ...write, expiresAtMs: nowMs });
    target.synced();
    expect(taken()).to.equal(null);
    expect(refused).to.equal(2);
  });

  it("are refused when the node stops, while they wait for others too: nothing of them was begun (C4)", () => {
    const { target, taken } = arriving();
    for (let i = 0; i < 16; i++) target.add(write);
    expect(taken()).to.equal(16);
    nowMs += 4;
    expect(taken()).to.equal(null);
    target.add(write);
    expect(taken()).to.equal(null);
    target.abandon();
    expect(refused).to.equal(1);
    nowMs += 10;
    expect(taken()).to.equal(null);
    expect(woken).to.equal(0);
  });

  it("are refused when the node stops: nothing of them was begun (C4)", () => {
    const { target, taken } = arriving();
    target.writing();
    target.add(write);
    target.abandon();
    expect(refused).to.equal(1);
    nowMs += 10;
    expect(taken()).to.equal(null);
  });
});
