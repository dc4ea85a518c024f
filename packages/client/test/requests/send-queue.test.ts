import { standIn } from "@raftkv/kit";
import { expect } from "chai";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import { SendQueue } from "../../dist/requests/send-queue.js";
import { requestWith } from "../support/plain-parts.js";

// `SendQueue` keeps a client's requests until a connection can take them. It gives each an id, and adds writes to the
// session, by which the cluster detects duplicates. An appender's batches share a `chain`, and each names its
// predecessor in `after`.

const READ = {};
const WRITE = { isWrite: true };
const CHAIN = { failure: null };

/** Builds a queue with one fake connection and one fake session. */
function newQueue({ usesSessions = true } = {}) {
  const sentIds: number[] = [];
  // The codes of failed requests, and the queue's attempts to "open" a session, to "seek" a node or to "disconnect".
  const events: string[] = [];
  const connection = {
    isWritable: true,
    congested: false,
    inFlight: { values: () => [] },
    send: ({ id }: PendingRequest) => sentIds.push(id),
    flush() {},
    fail: () => events.push("disconnect"),
  };
  const session = {
    isFull: false,
    add(request: object): void {
      Object.assign(request, { session });
    },
  };
  const sessions = { currentAt: (): object | null => session, open: () => events.push("open") };
  const finder = {
    connectionFor: (route: string) => (route === "write" ? connection : null),
    seek: () => events.push("seek"),
  };
  const onFailure = (_request: unknown, { code }: { code: string }) => events.push(code);
  const queue = new SendQueue(standIn(finder), standIn(sessions), usesSessions, onFailure);
  /** Queues a request for `call`, and sends whatever can be sent. `state` overrides the fields of a new request. */
  const send = (call: object, state = {}) => {
    const request = requestWith(call, state);
    queue.add(request);
    queue.flush();
    return request;
  };
  return { connection, events, queue, send, sentIds, session, sessions };
}

describe("SendQueue", () => {
  it("gives writes odd ids and reads even ones, and keeps the id of a resent write (F3)", () => {
    const { events, send, sentIds, session } = newQueue();
    expect(send(WRITE)).to.include({ id: 1, session });
    expect(send(READ)).to.include({ id: 2, session: null });
    // An idempotent write is numbered like a read.
    expect(send({ ...WRITE, isIdempotent: true })).to.include({ id: 4, session: null });
    expect(send({ ...WRITE, isOutsideSessions: true })).to.include({ id: 3, session: null });
    expect(send(WRITE)).to.include({ id: 5, session });
    send(WRITE, { id: 1 });
    expect(sentIds).to.deep.equal([1, 2, 4, 3, 5, 1]);
    expect(events).to.deep.equal([]);
  });

  it("drops a write that has settled or expired", () => {
    const { events, send, sentIds } = newQueue();
    send(WRITE, { ended: true });
    send(WRITE, { isOver: () => true });
    expect({ sentIds, events }).to.deep.equal({ sentIds: [], events: [] });
  });

  it("gives only an appender's writes a session if sessions are off", () => {
    const { send, session } = newQueue({ usesSessions: false });
    expect(send(WRITE).session).to.equal(null);
    expect(send(WRITE, { chain: CHAIN }).session).to.equal(session);
  });

  for (const { when, part, obstacle, remedies } of [
    {
      when: "the connection is congested",
      part: "connection",
      obstacle: { congested: true },
      remedies: ["seek"],
    },
    {
      when: "the connection is not writable",
      part: "connection",
      obstacle: { isWritable: false },
      remedies: ["disconnect", "seek"],
    },
    { when: "the session is full", part: "session", obstacle: { isFull: true }, remedies: ["seek"] },
    {
      when: "no session is open",
      part: "sessions",
      obstacle: { currentAt: () => null },
      remedies: ["open", "seek"],
    },
  ] as const)
    it(`holds a write for as long as ${when}`, () => {
      const { events, queue, send, sentIds, ...fakes } = newQueue();
      const unobstructed = { ...fakes[part] };
      Object.assign(fakes[part], obstacle);
      send(WRITE);
      expect(sentIds).to.deep.equal([]);
      expect(events).to.deep.equal(remedies);

      Object.assign(fakes[part], unobstructed);
      queue.flush();
      expect(sentIds).to.deep.equal([1]);
    });

  it("knows which waiting requests lack a session", () => {
    const { connection, queue, send } = newQueue();
    connection.congested = true;
    send(READ);
    send({ ...WRITE, isIdempotent: true });
    send(WRITE, { session: {} });
    const lacking = send(WRITE);
    expect(queue.withoutSession()).to.deep.equal([lacking]);
  });

  it("orders a batch after its predecessor, and waits for one in another session (F3)", () => {
    const { events, send, sentIds } = newQueue();
    const sendBatchAfter = (after: object | null) => send(WRITE, { chain: CHAIN, after });
    const first = sendBatchAfter(null);
    expect(sendBatchAfter(first)).to.include({ id: 3, predecessor: 1 });

    const inOtherSession = { id: 9, session: {}, ended: false, waiter: null };
    expect(sendBatchAfter({ ...inOtherSession, ended: true })).to.include({ id: 5, predecessor: 0 });
    const waiting = sendBatchAfter(inOtherSession);
    expect(inOtherSession.waiter).to.equal(waiting);
    expect({ sentIds, events }).to.deep.equal({ sentIds: [1, 3, 5], events: [] });
  });

  it("fails a batch with CLOSED, unsent, if an earlier one of its chain has failed (F3)", () => {
    const { events, send, sentIds } = newQueue();
    send(WRITE, { chain: { failure: new Error("refused") } });
    expect({ sentIds, events }).to.deep.equal({ sentIds: [], events: ["CLOSED"] });
  });
});
