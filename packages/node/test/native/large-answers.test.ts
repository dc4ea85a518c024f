import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import type { GetRequest, RangeRequest } from "@raftkv/protocol";
import type { RangeQuery } from "@raftkv/store";
import type { Requester } from "../../dist/native/requester.js";
import { ReadScheduler } from "../../dist/service/reads/read-scheduler.js";
import { ConnectionMonitor } from "../../dist/net/connection-monitor.js";
import type { ClientConnection } from "../../dist/native/connection.js";
import { readsOver } from "../support/reads-over.js";
import { standIn } from "../support/stand-in.js";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function getOf(requestId: number, key: string): GetRequest {
  const head = { op: Op.get, requestId, deadlineMs: 0 } as const;
  return { ...head, key: Buffer.from(key), revision: 0, linearizable: false };
}

/** Returns a request that counts all keys. */
function countOf(requestId: number, { deadlineMs = 0 } = {}): RangeRequest {
  const range = { start: Buffer.alloc(0), end: null };
  const head = { op: Op.range, requestId, deadlineMs, revision: 0, linearizable: false } as const;
  const bounds = { minModRevision: 0, maxModRevision: 0, minCreateRevision: 0, maxCreateRevision: 0 };
  return { ...head, range, limit: 0, order: "ascending", keysOnly: false, countOnly: true, ...bounds };
}

function rethrow(error: unknown): never {
  throw error as Error;
}

/** Returns a scheduler that starts no more reads in a turn once their replies have reached 100 bytes. */
function schedulerOf({ concurrency }: { concurrency: number }): ReadScheduler<object> {
  const limits = { concurrency, waitingMax: 10, turnBytesMax: 100 };
  return new ReadScheduler<object>({ ...limits, otherRequests: () => 0, onFailed: rethrow });
}

/** Returns the native reads, and the read path that queues them, of a node with `store` and no authentication. */
function readsOf(store: object, options: { limits: object; requestTimeoutMs: number }) {
  const activity = { noteRead() {}, noteLongRead() {} };
  const group = { hasData: true, activity, willRead() {} };
  const data = { replica: { machine: { users: { enabled: false } } } };
  return readsOver({ ...options, serving: () => ({ group, store, data }), onFailed: rethrow });
}

const SLOW_READ_TURNS = 100_000;

/** A store whose range read takes `SLOW_READ_TURNS` turns of the event loop, unless it is aborted. */
class SlowStore {
  readsRunning = 0;
  turnsOfLastRead = 0;

  async rangeList({ isWanted }: RangeQuery) {
    this.readsRunning += 1;
    for (this.turnsOfLastRead = 0; this.turnsOfLastRead < SLOW_READ_TURNS; this.turnsOfLastRead += 1) {
      if (isWanted?.() === false) break;
      await turn();
    }
    this.readsRunning -= 1;
    const entries = { length: 0, sources: [], numbers: new Float64Array(0) };
    return { revision: 7, entries, more: false, count: 0 };
  }
}

/** The state of a connection that has had no reply yet. */
const NEW_CLIENT = { closed: false, isBehind: false, largeAnswerAtMs: null };

// A turn is one pass of the event loop. `answered(n)` charges a reply of n bytes to the turn's budget, `turnBytesMax`.
describe("ReadScheduler, with large replies (C5, C7)", () => {
  it("starts reads until turnBytesMax is reached, and the others in later turns", async () => {
    const queue = schedulerOf({ concurrency: 16 });
    const order: string[] = [];
    const [a, b] = [{ name: "a" }, { name: "b" }];
    for (const owner of [a, a, a, b]) {
      queue.add(owner, async () => {
        order.push(owner.name);
        queue.answered(60);
      });
    }
    await Promise.resolve();
    expect(order, "the second goes over the bound, the third waits").to.deep.equal(["a", "a"]);
    expect(queue.waiting).to.equal(2);
    while (order.length < 4) await turn();
    expect(order).to.deep.equal(["a", "a", "a", "b"]);
  });

  it("resets the byte budget once per turn, however many replies the previous turn had (C5)", async () => {
    const queue = schedulerOf({ concurrency: 10 });
    const owner = {};
    for (let i = 0; i < 3; i += 1) queue.answered(100);
    for (let i = 0; i < 3; i += 1) queue.add(owner, async () => queue.answered(100));
    await turn();
    expect(queue.waiting).to.equal(2);
  });

  it("retains no finished read, even if its client's queue never empties (C7)", async () => {
    const queue = schedulerOf({ concurrency: 1 });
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
});

describe("Reads, with large replies (C5, C7)", () => {
  it("defers the gets of heavy and new clients, but answers a known light client at once", async () => {
    const values = new Map([
      ["large", Buffer.alloc(512 * 1024)],
      ["small", Buffer.from("s")],
    ]);
    const store = { revision: 7, get: (key: Buffer) => ({ key, value: values.get(key.toString()) }) };
    const { reads, readPath } = readsOf(store, { limits: { frameRequests: 100 }, requestTimeoutMs: 30_000 });
    const answered: string[] = [];
    const clientNamed = (name: string) =>
      standIn<Requester>({ ...NEW_CLIENT, answer: () => answered.push(name) });
    const [heavy, light, newcomer] = [clientNamed("heavy"), clientNamed("light"), clientNamed("newcomer")];
    // One small reply makes a client known as light.
    reads.serve(getOf(11, "small"), light);
    answered.length = 0;

    for (let i = 0; i < 10; i += 1) reads.serve(getOf(i, "large"), heavy);
    reads.serve(getOf(10, "small"), light);
    reads.serve(getOf(12, "large"), newcomer);
    expect(answered).to.deep.equal(["heavy", "light"]);
    expect(readPath.waiting, "nine of the heavy client, and the newcomer's").to.equal(9 + 1);

    while (readPath.waiting > 0) await turn();
    expect(answered.slice(2, 4), "the waiting clients take turns").to.have.members(["heavy", "newcomer"]);
    expect(answered).to.have.length(10 + 1 + 1);
  });

  it("aborts a long read at its deadline, or when its client disconnects", async () => {
    const store = new SlowStore();
    const { reads } = readsOf(store, {
      limits: { frameRequests: 100, rangeEntries: 10, frameBytes: 1_000_000 },
      requestTimeoutMs: 600_000,
    });
    const outcomes: string[] = [];
    const client = {
      ...NEW_CLIENT,
      answer: () => outcomes.push("an answer"),
      refused: (_id: number, { code }: { code: string }) => outcomes.push(code),
    };

    reads.serve(countOf(1, { deadlineMs: 5 }), standIn<Requester>(client));
    while (outcomes.length === 0) await turn();
    expect(outcomes).to.deep.equal(["TIMEOUT"]);

    reads.serve(countOf(2), standIn<Requester>(client));
    await turn();
    expect(store.readsRunning).to.equal(1);
    client.closed = true;
    while (store.readsRunning > 0) await turn();
    expect(store.turnsOfLastRead).to.be.below(SLOW_READ_TURNS);
  });
});

/** A client's connection, with the bytes of its unread replies and of its incomplete frame. */
class FakeConnection {
  unsentBytes: number;
  partialBytes: number;
  droppedFor: string | null = null;

  constructor({ unsentBytes = 0, partialBytes = 0 }) {
    this.unsentBytes = unsentBytes;
    this.partialBytes = partialBytes;
  }

  look(): void {}

  drop(why: string): void {
    this.droppedFor = why;
    this.unsentBytes = 0;
    this.partialBytes = 0;
  }
}

describe("ConnectionMonitor (C7)", () => {
  function monitorOver(clients: readonly FakeConnection[]): ConnectionMonitor {
    const limits = { silenceMs: 1e9, allUnreadBytesMax: 1_000, partialBytesMax: 1_000 };
    return new ConnectionMonitor(limits, new Set(standIn<ClientConnection[]>(clients)));
  }

  /** Repeats `report` until a client is dropped. Once may not do, since the monitor limits how often it recounts. */
  async function untilOneIsDropped(clients: readonly FakeConnection[], report: () => void): Promise<void> {
    for (let tries = 0; clients.every(({ droppedFor }) => droppedFor === null); tries += 1) {
      if (tries > 100_000) throw new Error("nobody was dropped");
      report();
      await turn();
    }
  }

  it("disconnects the client with the largest incomplete frame, without waiting for a tick", async () => {
    const clients = [300, 600, 200].map((partialBytes) => new FakeConnection({ partialBytes }));
    const monitor = monitorOver(clients);
    await untilOneIsDropped(clients, () => monitor.received(300 + 600 + 200));
    expect(clients.map(({ droppedFor }) => droppedFor)).to.deep.equal([
      null,
      "incomplete frames use too much memory, and this client has the most",
      null,
    ]);
  });

  it("disconnects the client with the most unread replies, but only if a recount confirms the excess", async () => {
    const smaller = new FakeConnection({ unsentBytes: 300 });
    const larger = new FakeConnection({ unsentBytes: 400 });
    const monitor = monitorOver([smaller, larger]);
    // The monitor takes all that it has sent for unread, until it recounts.
    monitor.sent(5_000);
    expect(monitor.isCrowded).to.equal(true);
    monitor.look(performance.now(), 250);
    expect(monitor.isCrowded, "700 of 1,000 is more than half").to.equal(true);
    expect([smaller.droppedFor, larger.droppedFor]).to.deep.equal([null, null]);

    larger.unsentBytes = 800;
    await untilOneIsDropped([smaller, larger], () => monitor.sent(1));
    expect(smaller.droppedFor).to.equal(null);
    expect(larger.droppedFor).to.not.equal(null);
  });
});
