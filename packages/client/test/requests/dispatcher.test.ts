import { closeWithTest, codeOf } from "@raftkv/kit";
import { ByNumber, Op, REPLY_ERROR, RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { Dispatcher } from "../../dist/requests/dispatcher.js";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import type { Connection } from "../../dist/transport/connection.js";

// `Dispatcher` sends a client's requests, retries them if that is safe, and settles each once. It is told when a
// connection breaks (`lost`), when another node leads (`superseded`), and when the cluster was replaced (`gone`).

const READ = { isWrite: false };
const WRITE = { isWrite: true };
const IDEMPOTENT_WRITE = { isWrite: true, isIdempotent: true };
const DOWN = new RaftKvError("UNAVAILABLE", "down");
const FAILING_LOGINS = { logIn: async () => DOWN };
/** What `codeOf` gives for a call that succeeds. */
const SUCCESS = "none";

/** Returns a fake connection that is always writable, and adds the id of each copy that it sends to `sentIds`. */
function recordingConnection(sentIds: number[]): Connection {
  const inFlight = new ByNumber<PendingRequest>();
  const connection: Connection = {
    inFlight,
    welcome: { version: 6 },
    isOpen: true,
    isWritable: true,
    flush() {},
    send(request: PendingRequest) {
      request.connection = connection;
      inFlight.set(request.id, request);
      sentIds.push(request.id);
    },
  } as never;
  return connection;
}

/** Sends one call without a session, through a dispatcher of its own. `logins` is null without credentials. */
function sendCall(kind: object, logins: object | null = null) {
  const sentIds: number[] = [];
  const connection = recordingConnection(sentIds);
  const finder = { limits: null, connectionFor: () => connection, refused() {} };
  const dispatcher = new Dispatcher(finder as never, { sessions: false } as never, logins as never);
  closeWithTest({ close: async () => dispatcher.close() });
  const caller = new AbortController();
  const call = { op: Op.put, route: "write", fault: () => null, resultOf: () => "done", ...kind };
  const outcome = codeOf(dispatcher.submit(call as never, 60_000, caller.signal));
  dispatcher.flush();
  function answerLastCopy(fields = {}): void {
    dispatcher.flush();
    dispatcher.replied(connection, [{ requestId: sentIds.at(-1), op: Op.put, ...fields } as never]);
  }
  return { answerLastCopy, caller, connection, dispatcher, outcome, sentIds };
}

describe("Dispatcher", () => {
  it("repeats only what is safe after a broken connection (C1)", async () => {
    async function afterLoss(kind: object) {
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
    async function afterNewLeader(kind: object) {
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
    async function outcomesOf(kind: object) {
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
    answerLastCopy({ op: REPLY_ERROR, code: "UNAUTHENTICATED" });
    expect(await outcome).to.equal(DOWN.code);
  });

  it("reports an unknown outcome after a failed login if an earlier copy may have been applied", async () => {
    const { answerLastCopy, connection, dispatcher, outcome } = sendCall(IDEMPOTENT_WRITE, FAILING_LOGINS);
    dispatcher.lost(connection, DOWN);
    answerLastCopy({ op: REPLY_ERROR, code: "UNAUTHENTICATED" });
    expect(await outcome).to.equal("OUTCOME_UNKNOWN");
  });

  it("logs in again after whoami only if it has credentials and lacks a needed user", async () => {
    function afterWhoami(logins: object | null, reply: { enabled: boolean; user: string | null }) {
      const { answerLastCopy, outcome } = sendCall(READ, logins);
      answerLastCopy({ op: Op.login, ...reply });
      return outcome;
    }
    // Every login fails with `DOWN`, so that code shows that one was tried.
    expect(await afterWhoami(FAILING_LOGINS, { enabled: true, user: null })).to.equal(DOWN.code);
    expect(await afterWhoami(FAILING_LOGINS, { enabled: false, user: null })).to.equal(SUCCESS);
    expect(await afterWhoami(FAILING_LOGINS, { enabled: true, user: "root" })).to.equal(SUCCESS);
    expect(await afterWhoami(null, { enabled: true, user: null })).to.equal(SUCCESS);
  });
});
