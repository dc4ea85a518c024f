// `Forwarding` joins both ends of forwarding to the connections between members. Here a follower's frames go straight
// to a leader, and the leader's answers straight back. The test applies the leader's proposals by hand.
import { stoppedClock } from "@raftkv/kit";
import type { PackedFrame } from "@raftkv/protocol";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { WriteCall } from "../../../dist/service/forward/call.js";
import { Forwarding } from "../../../dist/service/forward/forwarding.js";
import { Scheduler } from "../../../dist/scheduling/scheduler.js";
import { forwardingOptions } from "../../support/forwarding-member.js";

/** Any result will do, since it is only carried back to the follower. */
const RESULT = { kind: "sessionOpen", session: 1, ttlMs: 1 } as const;

function setUp() {
  const counts = { answerFrames: 0 };
  const proposals: LogProposal[] = [];
  const outcomes: string[] = [];
  const [leaderScheduler, followerScheduler] = [
    new Scheduler({ requests: 1, bytes: 1 }),
    new Scheduler({ requests: 1, bytes: 1 }),
  ];
  const leader = new Forwarding(
    forwardingOptions({
      admission: { admit: (proposal: LogProposal) => proposals.push(proposal) },

      scheduler: leaderScheduler,
    }),
  );
  const lane = {
    open: () => true,
    send(frame: PackedFrame): boolean {
      leader.onCalls(frame, wayBack);
      return true;
    },
  };
  const follower = new Forwarding(
    forwardingOptions({
      serving: () => null,
      laneTo: () => lane,
      scheduler: followerScheduler,
      onAnswered: () => (counts.answerFrames += 1),
    }),
  );
  const wayBack = { closed: false, send: (frame: PackedFrame) => follower.onAnswers(frame) };
  follower.forwarder.leaderChanged({ name: "n1", address: "", term: 1 });

  /** Forwards a write that needs no session, in a frame of its own. */
  async function forward(): Promise<void> {
    const call = new WriteCall(
      { kind: "sessionOpen", ttlMs: 1_000 },
      {
        caller: { closed: false, permitted() {}, ended() {} },
        expiresAtMs: 60_000,
        answer: { done: () => void outcomes.push("done"), refused: ({ code }) => void outcomes.push(code) },
      },
    );
    follower.forwarder.add(call, false);
    await nextTurn();
  }

  function applyAll(): void {
    for (const proposal of proposals.splice(0)) proposal.applied(RESULT);
    leader.applied();
  }
  return { applyAll, counts, follower, followerScheduler, forward, leaderScheduler, outcomes, proposals };
}

describe("Forwarding", () => {
  const { pass } = stoppedClock();

  it("returns the results of one batch in one frame, as soon as the batch is applied", async () => {
    const { applyAll, counts, forward, outcomes } = setUp();
    await forward();
    await forward();
    applyAll();
    expect(outcomes).to.deep.equal(["done", "done"]);
    expect(counts.answerFrames).to.equal(1);
  });

  it("returns a refusal at the end of the turn, although no batch is applied", async () => {
    const { forward, outcomes, proposals } = setUp();
    await forward();
    proposals[0]?.refused({ code: "NO_SPACE", message: "the disk is full" });
    await nextTurn();
    expect(outcomes).to.deep.equal(["NO_SPACE"]);
  });

  it("bounds the follower's heavy clients only if the leader knows of light ones (C5)", async () => {
    for (const hasOtherClients of [false, true]) {
      const { applyAll, followerScheduler, forward, leaderScheduler } = setUp();
      if (hasOtherClients) leaderScheduler.askedElsewhere(0);
      await forward();
      applyAll();
      followerScheduler.refresh();
      expect(followerScheduler.hasLightClients).to.equal(hasOtherClients);
    }
  });

  describe("drain", () => {
    const POLL_MS = 10;

    /** Drains, and returns how long that took. It gives up after two seconds. */
    async function timeToDrain(forwarding: Forwarding): Promise<number> {
      const drain = { isOver: false, tookMs: 0 };
      void forwarding.drain().then(() => (drain.isOver = true));
      for (await nextTurn(); !drain.isOver && drain.tookMs < 2_000; await nextTurn()) {
        pass(POLL_MS);
        drain.tookMs += POLL_MS;
      }
      return drain.tookMs;
    }

    it("does not wait if every call is answered", async () => {
      expect(await timeToDrain(setUp().follower)).to.equal(0);
    });

    it("waits a second for an answer that never comes", async () => {
      const { follower, forward } = setUp();
      await forward();
      expect(await timeToDrain(follower)).to.equal(1_000);
    });
  });
});
