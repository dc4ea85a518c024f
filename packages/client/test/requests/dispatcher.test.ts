import { codeOf } from "@raftkv/kit";
import { ByNumber, Op, REPLY_ERROR, RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { Dispatcher } from "../../dist/requests/dispatcher.js";
import type { PendingRequest } from "../../dist/requests/pending-request.js";

// `Dispatcher` sends a client's requests, retries them if that is safe, and settles each once. It is told when a
// connection breaks (`lost`), when another node leads (`superseded`), and when the cluster was replaced (`gone`). The
// fake connection records the id of each copy in `sent`, and `reply` answers the last copy.

const DOWN = new RaftKvError("UNAVAILABLE", "down");
const WRITE = { isWrite: true };
const READ = { isWrite: false };
const IDEMPOTENT = { isWrite: true, isIdempotent: true };

describe("Dispatcher", () => {
  const opened: Dispatcher[] = [];
  afterEach(() => opened.splice(0).forEach((dispatcher) => dispatcher.close()));

  /** Sends one call without a session. `outcome` resolves with its error's code, or with "none". */
  function sending(kind: object, logins: object | null = null) {
    const sent: number[] = [];
    const inFlight = new ByNumber<PendingRequest>();
    const connection: never = {
      inFlight,
      welcome: { version: 6 },
      isOpen: true,
      isWritable: true,
      flush() {},
      send(request: PendingRequest) {
        request.connection = connection;
        inFlight.set(request.id, request);
        sent.push(request.id);
      },
    } as never;
    const dispatcher = new Dispatcher(
      { limits: null, connectionFor: () => connection, refused() {} } as never,
      { sessions: false } as never,
      logins as never,
    );
    opened.push(dispatcher);
    const abort = new AbortController();
    const call = { op: Op.put, route: "write", fault: () => null, resultOf: () => "done", ...kind };
    const outcome = codeOf(dispatcher.submit(call as never, 60_000, abort.signal));
    dispatcher.flush();
    const reply = (fields: object) => {
      dispatcher.flush();
      dispatcher.replied(connection, [{ requestId: sent.at(-1), op: Op.put, ...fields } as never]);
    };
    return { abort, connection, dispatcher, outcome, reply, sent };
  }

  it("repeats only what is safe after a broken connection (C1)", async () => {
    for (const [kind, code, copies] of [
      [READ, "none", 2],
      [IDEMPOTENT, "none", 2],
      [WRITE, "OUTCOME_UNKNOWN", 1],
    ] as const) {
      const { connection, dispatcher, outcome, reply, sent } = sending(kind);
      dispatcher.lost(connection, DOWN);
      reply({});
      expect([await outcome, sent.length]).to.deep.equal([code, copies]);
    }
  });

  it("resends a read under a new id to a new leader, and leaves an unsafe write waiting", async () => {
    for (const [kind, copies, ids] of [
      [READ, 2, 2],
      [IDEMPOTENT, 2, 1],
      [WRITE, 1, 1],
    ] as const) {
      const { connection, dispatcher, outcome, reply, sent } = sending(kind);
      dispatcher.superseded(connection);
      reply({});
      expect([await outcome, sent.length, new Set(sent).size]).to.deep.equal(["none", copies, ids]);
    }
  });

  it("reports an unknown outcome only for writes on a close, an abort or a replaced cluster", async () => {
    for (const kind of [READ, WRITE]) {
      const [closed, aborted, gone] = [sending(kind), sending(kind), sending(kind)];
      closed.dispatcher.close();
      aborted.abort.abort(DOWN);
      gone.dispatcher.gone(DOWN);
      expect([await closed.outcome, await aborted.outcome, await gone.outcome]).to.deep.equal(
        kind.isWrite ? Array(3).fill("OUTCOME_UNKNOWN") : ["CLOSED", DOWN.code, DOWN.code],
      );
    }
  });

  it("passes on a failed login, unless an earlier copy may have been applied", async () => {
    for (const wasLost of [false, true]) {
      const { connection, dispatcher, outcome, reply } = sending(IDEMPOTENT, { logIn: async () => DOWN });
      if (wasLost) dispatcher.lost(connection, DOWN);
      reply({ op: REPLY_ERROR, code: "UNAUTHENTICATED" });
      expect(await outcome).to.equal(wasLost ? "OUTCOME_UNKNOWN" : DOWN.code);
    }
  });

  it("logs in again after whoami only if it has credentials and lacks a needed user", async () => {
    const logins = { logIn: async () => DOWN };
    // Each row has the client's credentials, the reply (whether authentication is on, and the user), and the outcome.
    // Every login fails with `DOWN`, so that code shows that one was tried.
    for (const [own, enabled, user, code] of [
      [logins, true, null, DOWN.code],
      [null, true, null, "none"],
      [logins, false, null, "none"],
      [logins, true, "root", "none"],
    ] as const) {
      const { outcome, reply } = sending(READ, own);
      reply({ op: Op.login, enabled, user });
      expect(await outcome).to.equal(code);
    }
  });
});
