import { closeWithTest, codeOf, standIn, stopClock, stoppedClock } from "@raftkv/kit";
import { ByNumber, Op, RaftKvError, putReply, sessionOpenReply } from "@raftkv/protocol";
import type { Reply, ReplyFacts, WireRefusal } from "@raftkv/protocol";
import { expect } from "chai";
import { Chain } from "../../dist/requests/chain.js";
import { Dispatcher } from "../../dist/requests/dispatcher.js";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import type { Connection } from "../../dist/transport/connection.js";
import { settle, track } from "../support/settle.js";
import { callWith, received, refusalWith, settingsWith } from "../support/plain-parts.js";
import type { Call } from "../../dist/calls/call.js";
import type { Logins } from "../../dist/requests/logins.js";

// `Dispatcher` sends a client's requests, retries them if that is safe, and settles each once. It is told when a
// connection breaks (`lost`), when another node leads (`superseded`), and when the cluster was replaced (`gone`).

const READ = { isWrite: false };
const WRITE = { isWrite: true };
const IDEMPOTENT_WRITE = { isWrite: true, isIdempotent: true };
const DONE = received(putReply(1, 1));
const DOWN = new RaftKvError("UNAVAILABLE", "down");
const FAILING_LOGINS = { logIn: async () => DOWN };
/** What `codeOf` gives for a call that succeeds. */
const SUCCESS = "none";

/** Returns a fake connection that is always writable, and adds the id of each copy that it sends to `sentIds`. */
function recordingConnection(sentIds: number[]): Connection {
  const inFlight = new ByNumber<PendingRequest>();
  const connection: Connection = standIn({
    inFlight,
    isOpen: true,
    isWritable: true,
    flush() {},
    leaveSession() {},
    send(request: PendingRequest) {
      request.connection = connection;
      inFlight.set(request.id, request);
      sentIds.push(request.id);
    },
  });
  return connection;
}

function finderOf(connection: Connection) {
  const routes = { connectionFor: () => connection, lessBusy: () => connection, seek() {}, refused() {} };
  return { ...routes, limits: null, reports: [], otherClusters: { gone: null } };
}

/** Sends one call without a session, through a dispatcher of its own. `logins` is null without credentials. */
function sendCall(kind: Partial<Call>, logins: Pick<Logins, "logIn"> | null = null) {
  const sentIds: number[] = [];
  const connection = recordingConnection(sentIds);

  const dispatcher = new Dispatcher(finderOf(connection), settingsWith({ sessions: false }), logins);
  closeWithTest({ close: async () => dispatcher.close() });
  const caller = new AbortController();

  const outcome = codeOf(dispatcher.submit(callWith(kind), 60_000, caller.signal));
  dispatcher.flush();
  function answerLastCopy(reply: Reply = DONE): void {
    dispatcher.flush();
    dispatcher.replied(connection, [{ ...reply, requestId: sentIds.at(-1)! }]);
  }
  return { answerLastCopy, caller, connection, dispatcher, outcome, sentIds };
}

describe("Dispatcher", () => {
  it("repeats only what is safe after a broken connection (C1)", async () => {
    async function afterLoss(kind: Partial<Call>) {
      const { answerLastCopy, connection, dispatcher, outcome, sentIds } = sendCall(kind);
      dispatcher.lost(connection, DOWN);
      answerLastCopy();
      return { outcome: await outcome, copies: sentIds.length };
    }
    expect(await afterLoss(READ)).to.deep.equal({ outcome: SUCCESS, copies: 2 });
    expect(await afterLoss(IDEMPOTENT_WRITE)).to.deep.equal({ outcome: SUCCESS, copies: 2 });
    expect(await afterLoss(WRITE)).to.deep.equal({ outcome: "OUTCOME_UNKNOWN", copies: 1 });
  });

  it("resends a read under a new id to a new leader, and leaves an unsafe write waiting", async () => {
    async function afterNewLeader(kind: Partial<Call>) {
      const { answerLastCopy, connection, dispatcher, outcome, sentIds } = sendCall(kind);
      dispatcher.superseded(connection);
      answerLastCopy();
      expect(await outcome).to.equal(SUCCESS);
      return { copies: sentIds.length, distinctIds: new Set(sentIds).size };
    }
    expect(await afterNewLeader(READ)).to.deep.equal({ copies: 2, distinctIds: 2 });
    expect(await afterNewLeader(IDEMPOTENT_WRITE)).to.deep.equal({ copies: 2, distinctIds: 1 });
    expect(await afterNewLeader(WRITE)).to.deep.equal({ copies: 1, distinctIds: 1 });
  });

  it("reports an unknown outcome only for writes on a close, an abort or a replaced cluster", async () => {
    async function outcomesOf(kind: Partial<Call>) {
      const [closed, aborted, gone] = [sendCall(kind), sendCall(kind), sendCall(kind)];
      closed.dispatcher.close();
      aborted.caller.abort(DOWN);
      gone.dispatcher.gone(DOWN);
      return { closed: await closed.outcome, aborted: await aborted.outcome, gone: await gone.outcome };
    }
    const unknown = "OUTCOME_UNKNOWN";
    expect(await outcomesOf(READ)).to.deep.equal({ closed: "CLOSED", aborted: DOWN.code, gone: DOWN.code });
    expect(await outcomesOf(WRITE)).to.deep.equal({ closed: unknown, aborted: unknown, gone: unknown });
  });

  it("passes on the error of a failed login", async () => {
    const { answerLastCopy, outcome } = sendCall(IDEMPOTENT_WRITE, FAILING_LOGINS);
    answerLastCopy(refusalWith("UNAUTHENTICATED"));
    expect(await outcome).to.equal(DOWN.code);
  });

  it("reports an unknown outcome after a failed login if an earlier copy may have been applied", async () => {
    const { answerLastCopy, connection, dispatcher, outcome } = sendCall(IDEMPOTENT_WRITE, FAILING_LOGINS);
    dispatcher.lost(connection, DOWN);
    answerLastCopy(refusalWith("UNAUTHENTICATED"));
    expect(await outcome).to.equal("OUTCOME_UNKNOWN");
  });

  it("logs in again after whoami only if it has credentials and lacks a needed user", async () => {
    function afterWhoami(
      logins: Pick<Logins, "logIn"> | null,
      reply: { enabled: boolean; user: string | null },
    ) {
      const { answerLastCopy, outcome } = sendCall(READ, logins);
      answerLastCopy({ requestId: 1, op: Op.login, ticket: null, ttlMs: 0, ...reply });
      return outcome;
    }
    // Every login fails with `DOWN`, so that code shows that one was tried.
    expect(await afterWhoami(FAILING_LOGINS, { enabled: true, user: null })).to.equal(DOWN.code);
    expect(await afterWhoami(FAILING_LOGINS, { enabled: false, user: null })).to.equal(SUCCESS);
    expect(await afterWhoami(FAILING_LOGINS, { enabled: true, user: "root" })).to.equal(SUCCESS);
    expect(await afterWhoami(null, { enabled: true, user: null })).to.equal(SUCCESS);
  });
});

const TIMEOUT_MS = 10_000;
/** The session lasts so long that no keep-alive is due within a test. */
const SESSION_TTL_MS = 600_000;
const SESSION_OPENED = received(sessionOpenReply(1, 1, SESSION_TTL_MS));

/** Returns a dispatcher whose writes use a session, and a node that answers when the test says so. */
async function setUp(logins: Pick<Logins, "logIn"> | null = null) {
  const timers = stopClock();
  const sentIds: number[] = [];
  const connection = recordingConnection(sentIds);

  const settings = { sessions: true, sessionTtlMs: SESSION_TTL_MS, timeoutMs: TIMEOUT_MS };
  const dispatcher = new Dispatcher(finderOf(connection), settingsWith(settings), logins);
  closeWithTest({ close: () => dispatcher.close() });

  function reply(requestId: number, fields: Reply): Promise<void> {
    dispatcher.replied(connection, [{ ...fields, requestId }]);
    return settle();
  }

  /** Sends a call, and opens the session if the call waits for one. */
  async function send(kind: Partial<Call>, chain: Chain | null = null) {
    const outcome = track(dispatcher.submit(callWith(kind), TIMEOUT_MS, null, chain));
    await settle();
    if (dispatcher.wantsSession) await reply(sentIds.pop()!, SESSION_OPENED);
    const request = connection.inFlight.get(sentIds.at(-1)!)!;
    const refuse = (code: WireRefusal["code"], facts: ReplyFacts = {}) =>
      reply(request.id, refusalWith(code, facts));
    return { outcome, refuse, request, answer: () => reply(request.id, DONE) };
  }

  return { connection, dispatcher, send, sentIds, timers };
}

describe("Dispatcher, with sessions", () => {
  const clock = stoppedClock();
  /** This is longer than the backoff after a request's first refusals. */
  const BACKOFF_MS = 100;

  it("checks no limit before it knows the cluster's", async () => {
    const { dispatcher } = await setUp();
    expect(() => dispatcher.check(callWith({ fault: () => DOWN }))).not.to.throw();
  });

  it("paces callers while a lease is held, even failing ones, but not the lease's own renewals", async () => {
    const { dispatcher, send } = await setUp();
    let pacedCallers = 0;
    // A held lease sets this hook, which is called before a caller resumes, so that renewals are not starved.
    dispatcher.resumptions.keepUp = () => (pacedCallers += 1);
    const renewal = await send({ ...READ, op: Op.leaseKeepAlive });
    await renewal.answer();
    expect(pacedCallers).to.equal(0);
    await (await send(READ)).refuse("PERMISSION_DENIED");
    expect(pacedCallers).to.equal(1);
  });

  it("gives a long-lived call five minutes for a reply, and no more (C28)", async () => {
    const { connection, send, timers } = await setUp();
    async function hasTimedOut(id: number, afterMs: number): Promise<boolean> {
      for (let ms = 0; ms < afterMs; ms += TIMEOUT_MS) {
        timers.pass(TIMEOUT_MS);
        await settle();
      }
      return connection.inFlight.get(id) === undefined;
    }
    const { request } = await send({ ...READ, op: Op.watch });
    expect([await hasTimedOut(request.id, 290_000), await hasTimedOut(request.id, 20_000)]).to.deep.equal([
      false,
      true,
    ]);
  });

  describe("after a refusal", () => {
    it("repeats an idempotent write whose outcome is unknown", async () => {
      const { send, sentIds, timers } = await setUp();
      await (await send(IDEMPOTENT_WRITE)).refuse("OUTCOME_UNKNOWN");
      clock.nowMs += BACKOFF_MS;
      timers.fire();
      await settle();
      expect(sentIds).to.have.length(2);
    });

    it("ends a read with its last real refusal, and never with an unknown outcome", async () => {
      const { send, timers } = await setUp();
      const read = await send(READ);
      await read.refuse("OVERLOADED");
      clock.nowMs += BACKOFF_MS;
      timers.fire();
      await settle();
      await read.refuse("OUTCOME_UNKNOWN");
      clock.nowMs = TIMEOUT_MS;
      timers.fire();
      await settle();
      expect(read.outcome.state).to.equal("OVERLOADED");
    });

    it("repeats a write under a new id, but a batch under the id that its successor names (F3)", async () => {
      // A write with a `Chain` is a batch of an appender.
      async function distinctIdsOf(chain: Chain | null): Promise<number> {
        const { send, sentIds, timers } = await setUp();
        await (await send(WRITE, chain)).refuse("OVERLOADED");
        clock.nowMs += BACKOFF_MS;
        timers.fire();
        await settle();
        expect(sentIds).to.have.length(2);
        return new Set(sentIds).size;
      }
      expect(await distinctIdsOf(null)).to.equal(2);
      expect(await distinctIdsOf(new Chain())).to.equal(1);
    });

    /** Refuses a write `leftMs` before its timeout, and returns how often it has been sent after the backoff. */
    async function copiesAfter(code: WireRefusal["code"], { leftMs }: { leftMs: number }): Promise<number> {
      const { send, sentIds, timers } = await setUp();
      const write = await send(WRITE);
      clock.nowMs = TIMEOUT_MS - leftMs;
      await write.refuse(code);
      clock.nowMs += BACKOFF_MS;
      timers.fire();
      await settle();
      return sentIds.length;
    }

    it("repeats a write after NO_SPACE with 5000 ms left (C1)", async () => {
      expect(await copiesAfter("NO_SPACE", { leftMs: 5_000 })).to.equal(2);
    });

    it("does not repeat a write after NO_SPACE with 500 ms left (C1)", async () => {
      expect(await copiesAfter("NO_SPACE", { leftMs: 500 })).to.equal(1);
    });

    it("repeats a write after OVERLOADED with 500 ms left (C1)", async () => {
      expect(await copiesAfter("OVERLOADED", { leftMs: 500 })).to.equal(2);
    });

    it("logs in only for UNAUTHENTICATED, and repeats the request at once the first time", async () => {
      const { send, sentIds } = await setUp({ logIn: async () => null });
      const denied = await send(READ);
      await denied.refuse("PERMISSION_DENIED");
      expect(denied.outcome.state).to.equal("PERMISSION_DENIED");

      const read = await send(READ);
      const copies = () => sentIds.filter((id) => id === read.request.id).length;
      await read.refuse("UNAUTHENTICATED");
      expect(copies(), "repeated at once").to.equal(2);
      await read.refuse("UNAUTHENTICATED");
      expect(copies(), "not repeated at once a second time").to.equal(2);
    });

    it("passes on UNAUTHENTICATED if it has no credentials", async () => {
      const read = await (await setUp()).send(READ);
      await read.refuse("UNAUTHENTICATED");
      expect(read.outcome.state).to.equal("UNAUTHENTICATED");
    });
  });

  describe("with two batches of an appender (F3)", () => {
    // A `Chain` links an appender's batches, so that the cluster applies each only after the one before it.
    async function setUpBatches() {
      const scene = await setUp();
      const chain = new Chain();
      const first = await scene.send(WRITE, chain);
      const second = await scene.send(WRITE, chain);
      return { ...scene, chain, first, second };
    }

    it("repeats a batch that came out of order as soon as no earlier one is unsettled", async () => {
      const { first, second, sentIds } = await setUpBatches();
      const [firstId, secondId] = sentIds.splice(0);
      await second.refuse("OUT_OF_ORDER");
      await first.refuse("OUT_OF_ORDER");
      expect(sentIds.splice(0), "the second waits for the first").to.deep.equal([firstId]);

      // The second is repeated when the first is answered, and again when it is refused with nothing ahead of it.
      await first.answer();
      await second.refuse("OUT_OF_ORDER");
      expect(sentIds).to.deep.equal([secondId, secondId]);
    });

    it("keeps the first one's error as the reason why the appender has failed", async () => {
      const { chain, first } = await setUpBatches();
      await first.refuse("LEASE_NOT_FOUND");
      expect(chain.failure?.code).to.equal("LEASE_NOT_FOUND");
    });

    it("leaves the second's outcome unknown only if the first's is, and one of its own replies was lost", async () => {
      async function outcomeOfSecond(
        codeOfFirst: WireRefusal["code"],
        { hasLostReply }: { hasLostReply: boolean },
      ) {
        const { connection, dispatcher, first, second } = await setUpBatches();
        if (hasLostReply) dispatcher.lost(connection, DOWN);
        await settle();
        // With a revision, even OUTCOME_UNKNOWN is final.
        await first.refuse(codeOfFirst, { revision: 7 });
        await second.refuse("PREDECESSOR_FAILED");
        return second.outcome.state;
      }
      expect(await outcomeOfSecond("OUTCOME_UNKNOWN", { hasLostReply: true })).to.equal("OUTCOME_UNKNOWN");
      expect(await outcomeOfSecond("OUTCOME_UNKNOWN", { hasLostReply: false })).to.equal("CLOSED");
      expect(await outcomeOfSecond("LEASE_NOT_FOUND", { hasLostReply: true })).to.equal("CLOSED");
    });
  });
});
