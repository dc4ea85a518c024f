import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import type { PendingRequest } from "../../dist/requests/pending-request.js";
import { SendQueue } from "../../dist/requests/send-queue.js";

// `SendQueue` keeps a client's requests until a connection can take them. It gives each an id, and adds writes to the
// session, by which the cluster detects duplicates. An appender's batches share a `chain`, and each names its
// predecessor in `after`.

const WRITE = { isWrite: true };
const CHAIN = { failure: null };

// Builds a queue with one fake connection. `sent` has the ids of the sent requests. `events` has the codes of failed
// requests, and the queue's attempts to "open" a session, to "seek" a node or to "disconnect".
function newQueue(usesSessions = true) {
  const sent: number[] = [];
  const events: string[] = [];
  const connection = {
    isWritable: true,
    congested: false,
    welcome: { version: 6 },
    inFlight: { values: () => [] },
    send: ({ id }: PendingRequest) => sent.push(id),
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
  const queue = new SendQueue(finder as never, sessions as never, usesSessions, (_, { code }) =>
    events.push(code),
  );
  const send = (call: object, fields = {}) => {
    const request = {
      id: 0,
      session: null,
      chain: null,
      after: null,
      ended: false,
      isOver: () => false,
      call: { op: Op.put, route: "write", ...call },
      ...fields,
    } as unknown as PendingRequest;
    queue.add(request);
    queue.flush();
    return request;
  };
  return { connection, events, queue, send, sent, session, sessions };
}

describe("SendQueue", () => {
  it("gives writes odd ids and reads even ones, and keeps the id of a resent write (F3)", () => {
    const { events, send, sent } = newQueue();
    const requests = [
      WRITE,
      {},
      { ...WRITE, isIdempotent: true },
      { ...WRITE, isOutsideSessions: true },
      WRITE,
    ].map((call) => send(call));
    // The idempotent write above is numbered like a read. Of the next three, only the resent write goes out: the others
    // have settled or expired.
    send(WRITE, { id: 1 });
    send(WRITE, { ended: true });
    send(WRITE, { isOver: () => true });
    expect([sent, events]).to.deep.equal([[1, 2, 4, 3, 5, 1], []]);
    expect(requests.map(({ session }) => session !== null)).to.deep.equal([true, false, false, false, true]);
  });

  it("gives only an appender's writes a session if sessions are off", () => {
    const { send, session } = newQueue(false);
    expect([send(WRITE).session, send(WRITE, { chain: CHAIN }).session]).to.deep.equal([null, session]);
  });

  it("holds a write until both its connection and its session can take it", () => {
    for (const [part, obstacle, remedies] of [
      ["connection", { congested: true }, []],
      ["connection", { isWritable: false }, ["disconnect"]],
      ["session", { isFull: true }, []],
      ["sessions", { currentAt: () => null }, ["open"]],
    ] as const) {
      const scene = newQueue();
      const before = { ...scene[part] };
      Object.assign(scene[part], obstacle);
      scene.send(WRITE);
      expect([scene.sent, scene.events]).to.deep.equal([[], [...remedies, "seek"]]);
      Object.assign(scene[part], before);
      scene.queue.flush();
      expect(scene.sent).to.deep.equal([1]);
    }
  });

  it("knows which waiting requests lack a session", () => {
    const { connection, queue, send } = newQueue();
    connection.congested = true;
    send({});
    send({ ...WRITE, isIdempotent: true });
    send(WRITE, { session: {} });
    const lacking = send(WRITE);
    expect(queue.withoutSession()).to.deep.equal([lacking]);
  });

  it("orders a batch after its predecessor, and waits for one in another session (F3)", () => {
    const { events, send, sent } = newQueue();
    const batchAfter = (after: object | null) => send(WRITE, { chain: CHAIN, after });
    expect(batchAfter(batchAfter(null)).predecessor).to.equal(1);
    const elsewhere = { id: 9, session: {}, ended: false, waiter: null };
    expect(batchAfter({ ...elsewhere, ended: true }).predecessor).to.equal(0);
    expect(batchAfter(elsewhere)).to.equal(elsewhere.waiter);
    send(WRITE, { chain: { failure: new Error("refused") } });
    expect([sent, events]).to.deep.equal([[1, 3, 5], ["CLOSED"]]);
  });

  it("sends a call only to a node that speaks its version of the protocol", () => {
    const calls = [
      [1, {}],
      [3, { isOfVersion3: true }],
      [4, { isOfVersion4: true }],
      [5, { isOfVersion5: true }],
      [6, { isOfVersion5: true, isOfVersion6: true }],
    ] as const;
    for (const [needed, call] of calls)
      for (let version = 2; version <= 6; version += 1) {
        const { connection, events, send, sent } = newQueue();
        connection.welcome.version = version;
        send(call);
        expect([sent, events], `${needed} at ${version}`).to.deep.equal(
          version >= needed ? [[2], []] : [[], ["NOT_UPGRADED"]],
        );
      }
  });
});
