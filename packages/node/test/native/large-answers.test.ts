import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import type { GetRequest, RangeRequest } from "@raftkv/protocol";
import type { RangeQuery } from "@raftkv/store";
import type { Requester } from "../../dist/native/requester.js";
import { ReadScheduler } from "../../dist/service/reads/read-scheduler.js";
import { readsOver } from "../support/reads-over.js";
import { ConnectionMonitor } from "../../dist/net/connection-monitor.js";
import type { ClientConnection } from "../../dist/native/connection.js";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function getOf(requestId: number, key: string): GetRequest {
  const head = { op: Op.get, requestId, deadlineMs: 0 } as const;
  return { ...head, key: Buffer.from(key), revision: 0, linearizable: false };
}

/** Returns a request that counts all keys. */
function countOf(requestId: number, deadlineMs: number): RangeRequest {
  const range = { start: Buffer.alloc(0), end: null };
  const head = { op: Op.range, requestId, deadlineMs, revision: 0, linearizable: false } as const;
  const bounds = { minModRevision: 0, maxModRevision: 0, minCreateRevision: 0, maxCreateRevision: 0 };
  return { ...head, range, limit: 0, order: "ascending", keysOnly: false, countOnly: true, ...bounds };
}

// A turn is one pass of the event loop. `answered(n)` charges a reply of n bytes to the turn's budget, `turnBytesMax`.
describe("scheduling reads with large replies (C5, C7)", () => {
  it("starts reads until turnBytesMax is reached, and the others in later turns", async () => {
    const order: string[] = [];
    const queue = new ReadScheduler<{ name: string }>({
      concurrency: 16,
      waitingMax: 10,
      turnBytesMax: 100,
      otherRequests: () => 0,
      onFailed: (error) => {
        throw error as Error;
      },
    });
    let done: () => void = () => undefined;
    const all = new Promise<void>((resolve) => (done = resolve));
    const [a, b] = [{ name: "a" }, { name: "b" }];
    for (const owner of [a, a, a, b]) {
      queue.add(owner, async () => {
        order.push(owner.name);
        queue.answered(60);
        if (order.length === 4) done();
      });
    }
    await Promise.resolve();
    expect(order, "the second goes over the bound, the third waits").to.deep.equal(["a", "a"]);
    expect(queue.waiting).to.equal(2);
    await all;
    expect(order).to.deep.equal(["a", "a", "a", "b"]);
  });

  it("resets the byte budget once per turn, however many replies the previous turn had (C5)", async () => {
    const limits = { concurrency: 10, waitingMax: 10, turnBytesMax: 100 };
    const queue = new ReadScheduler<object>({ ...limits, otherRequests: () => 0, onFailed: () => {} });
    for (let i = 0; i < 3; i += 1) queue.answered(100);
    for (let i = 0; i < 3; i += 1) queue.add(limits, async () => queue.answered(100));
    await turn();
    expect(queue.waiting).to.equal(2);
  });

  it("retains no finished read, even if its client's queue never empties (C7)", async () => {
    const queue = new ReadScheduler<object>({
      concurrency: 1,
      waitingMax: 10,
      turnBytesMax: 100,
      otherRequests: () => 0,
      onFailed: (error) => {
        throw error as Error;
      },
    });
    const owner = {};
    const begun: WeakRef<object>[] = [];
    for (let i = 0; i < 1_000; i += 1) {
      const request = { number: i };
      begun.push(new WeakRef(request));
      queue.add(owner, async () => {
        expect(request.number).to.equal(i);
        await turn();
      });
      // One read runs while the next one waits, so the queue is never empty.
      while (queue.waiting > 1) await turn();
    }
    collectGarbage();
    expect(begun.filter((request) => request.deref() !== undefined).length).to.be.below(200);
  });

  it("defers the gets of heavy and new clients, but answers a known light client at once", async () => {
    const values = new Map([
      ["large", Buffer.alloc(512 * 1024)],
      ["small", Buffer.from("s")],
    ]);
    const store = { revision: 7, get: (key: Buffer) => ({ key, value: values.get(key.toString()) }) };
    const { reads, readPath } = readsOver({
      limits: { frameRequests: 100 },
      requestTimeoutMs: 30_000,
      serving: () => ({
        group: {
          hasData: true,
          activity: { noteRead: () => undefined, noteLongRead: () => undefined },
          willRead: () => undefined,
        },
        store,
        data: { replica: { machine: { users: { enabled: false } } } },
      }),
      onFailed: (error: unknown) => {
        throw error as Error;
      },
    });
    const answered: string[] = [];
    const requester = (name: string): Requester =>
      ({
        closed: false,
        isBehind: false,
        largeAnswerAtMs: null,
        answer: () => answered.push(name),
      }) as unknown as Requester;
    const [greedy, modest, unknown] = [requester("greedy"), requester("modest"), requester("unknown")];
    // This first small reply makes `modest` known as a light client.
    reads.serve(getOf(11, "small"), modest);
    answered.length = 0;
    for (let i = 0; i < 10; i += 1) reads.serve(getOf(i, "large"), greedy);
    reads.serve(getOf(10, "small"), modest);
    reads.serve(getOf(12, "large"), unknown);
    expect(answered).to.deep.equal(["greedy", "modest"]);
    expect(readPath.waiting).to.equal(10);
    while (readPath.waiting > 0) await turn();
    expect(answered.slice(2, 4), "by turns").to.have.members(["greedy", "unknown"]);
    expect(answered.length).to.equal(12);
  });

  it("aborts a long read at its deadline, or when its client disconnects", async () => {
    const turnsMax = 100_000;
    const seen = { reading: 0, turns: 0 };
    const store = {
      rangeList: async ({ isWanted }: RangeQuery) => {
        seen.reading += 1;
        for (seen.turns = 0; seen.turns < turnsMax; seen.turns += 1) {
          if (isWanted?.() === false) break;
          await turn();
        }
        seen.reading -= 1;
        const entries = { length: 0, sources: [], numbers: new Float64Array(0) };
        return { revision: 7, entries, more: false, count: 0 };
      },
    };
    const { reads } = readsOver({
      limits: { frameRequests: 100, rangeEntries: 10, frameBytes: 1_000_000 },
      requestTimeoutMs: 600_000,
      serving: () => ({
        group: {
          hasData: true,
          activity: { noteRead: () => undefined, noteLongRead: () => undefined },
          willRead: () => undefined,
        },
        store,
        data: { replica: { machine: { users: { enabled: false } } } },
      }),
      onFailed: (error: unknown) => {
        throw error as Error;
      },
    });
    const outcomes: unknown[] = [];
    const requester = {
      closed: false,
      isBehind: false,
      largeAnswerAtMs: null,
      answer: () => outcomes.push("an answer"),
      refused: (_id: number, { code }: { code: string }) => outcomes.push(code),
    };
    reads.serve(countOf(1, 5), requester as unknown as Requester);
    while (outcomes.length === 0) await turn();
    expect(outcomes).to.deep.equal(["TIMEOUT"]);
    reads.serve(countOf(2, 0), requester as unknown as Requester);
    await turn();
    expect(seen.reading).to.equal(1);
    requester.closed = true;
    while (seen.reading > 0) await turn();
    expect(seen.turns).to.be.below(turnsMax);
  });
});

describe("ConnectionMonitor (C7)", () => {
  interface Fake {
    unsentBytes: number;
    partialBytes: number;
    cut: string | null;
  }

  /** Allows all clients together 1,000 bytes of each kind. A disconnected client gets the reason in `cut`. */
  function monitorOver(clients: readonly Fake[]): ConnectionMonitor {
    const connections = clients.map((client) =>
      Object.assign(client, {
        look: () => undefined,
        drop: (why: string) => {
          client.cut = why;
          client.unsentBytes = 0;
          client.partialBytes = 0;
        },
      }),
    );
    return new ConnectionMonitor(
      { silenceMs: 1e9, allUnreadBytesMax: 1_000, partialBytesMax: 1_000 },
      new Set(connections as unknown as ClientConnection[]),
    );
  }

  /**
   * Calls `feed` until a client is disconnected. One call may not do, since the monitor limits how often it recounts.
   */
  async function untilCut(clients: readonly Fake[], feed: () => void): Promise<void> {
    for (let tries = 0; clients.every(({ cut }) => cut === null); tries += 1) {
      if (tries > 100_000) throw new Error("nobody was cut");
      feed();
      await turn();
    }
  }

  it("disconnects the client with the largest incomplete frame, without waiting for a tick", async () => {
    const clients = [300, 600, 200].map((bytes) => ({ unsentBytes: 0, partialBytes: bytes, cut: null }));
    const monitor = monitorOver(clients);
    await untilCut(clients, () => monitor.received(1_100));
    expect(clients.map(({ cut }) => cut)).to.deep.equal([
      null,
      "incomplete frames use too much memory, and this client has the most",
      null,
    ]);
  });

  it("disconnects the client with the most unread replies, but only if a recount confirms the excess", async () => {
    const clients = [300, 400].map((bytes) => ({
      unsentBytes: bytes,
      partialBytes: 0,
      cut: null as string | null,
    }));
    const monitor = monitorOver(clients);
    monitor.sent(5_000);
    expect(monitor.isCrowded).to.equal(true);
    monitor.look(performance.now(), 250);
    expect(monitor.isCrowded, "700 of 1,000 is more than half").to.equal(true);
    expect(clients.map(({ cut }) => cut)).to.deep.equal([null, null]);
    (clients[1] as Fake).unsentBytes = 800;
    await untilCut(clients, () => monitor.sent(1));
    expect(clients.map(({ cut }) => cut !== null)).to.deep.equal([false, true]);
  });
});
