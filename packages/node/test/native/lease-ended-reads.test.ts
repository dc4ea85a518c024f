import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { FutureRevisionError } from "@raftkv/store";
import type { Requester } from "../../dist/native/requester.js";
import { readsOver } from "../support/reads-over.js";
import type { ReadOperation, Reads } from "../../dist/native/reads/reads.js";
import type { ReadPermit, ReadRequest } from "../../dist/group/reads/pending-reads.js";

const HEAD = { requestId: 7, deadlineMs: 0 };
const KEY = Buffer.from("k");

function get(revision = 0): ReadOperation {
  return { ...HEAD, op: Op.get, key: KEY, revision, linearizable: true };
}

const RANGE = {
  ...HEAD,
  op: Op.range,
  linearizable: true,
  revision: 0,
  range: { start: KEY, end: null },
  limit: 0,
  order: "ascending",
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
} as unknown as ReadOperation;

const TIME_TO_LIVE = { ...HEAD, op: Op.leaseTimeToLive, lease: 3, withKeys: false } as const;

const READS: Record<string, ReadOperation> = {
  "a get": get(),
  "a get of a revision that is not there yet": get(99),
  "a range": RANGE,
  "a transaction that writes nothing": {
    ...HEAD,
    op: Op.txn,
    predecessor: 0,
    compares: [],
    then: [],
    else: [],
  },
  "the catalog": { ...HEAD, op: Op.catalog },
  "the list of leases": { ...HEAD, op: Op.leaseList },
  "a lease's time": TIME_TO_LIVE,
  "a lease's keys": { ...TIME_TO_LIVE, withKeys: true },
  "a lease that is not there": { ...TIME_TO_LIVE, lease: 4 },
};

/**
 * The real `Reads` over a fake leader. Its `state` is stale until a majority confirms a read. The replies contain
 * `state` or its length, so a stale reply differs from a current one. `granted` records how each attempt was confirmed.
 */
class FakeLeader {
  state = "old";
  readonly told: unknown[] = [];
  readonly granted: ("lease" | "majority")[] = [];
  readonly reads: Reads;
  leaseHolds = true;

  constructor() {
    const value = (): Buffer => Buffer.from(this.state);
    const store = {
      get revision() {
        return value().length;
      },
      get: (key: Buffer, at?: { revision: number }) => {
        if (at?.revision === 99) throw new FutureRevisionError(99, value().length);
        return { key, value: value(), createRevision: 1, modRevision: 1, version: 1, lease: 0 };
      },
      rangeList: async () => ({
        revision: value().length,
        entries: { length: 0, sources: [], numbers: new Float64Array(0) },
        more: false,
        count: value().length,
      }),
      keysOfLease: async () => ({ keys: [value()], more: false }),
    };
    const status = () => ({ lease: 3, ttlMs: value().length, remainingMs: 1 });
    const machine = {
      users: { enabled: false, rightsOf: () => ({ readable: { has: () => true } }) },
      get catalog() {
        return { version: value().length, routes: [] };
      },
      leases: () => [status()],
      lease: (lease: number) => (lease === 3 ? status() : null),
      read: async () => ({ kind: "txn", revision: value().length, succeeded: true, results: [] }),
    };
    const group = {
      hasData: true,
      leads: true,
      logTimeMs: 1,
      leader: null,
      activity: { noteRead: () => undefined, noteLongRead: () => undefined },
      willRead: () => undefined,
      read: (request: ReadRequest) => this.#grant(request, "lease"),
      readByMajority: (request: ReadRequest) => {
        this.state = "the new one";
        this.#grant(request, "majority");
      },
    };
    this.reads = readsOver({
      limits: { frameRequests: 100, rangeEntries: 10, frameBytes: 1_000_000 },
      requestTimeoutMs: 30_000,
      timings: { read: { observe: () => undefined } },
      serving: () => ({ group, store, data: { replica: { machine } } }),
      onFailed: (error: unknown) => {
        throw error as Error;
      },
    }).reads;
  }

  async answerTo(request: ReadOperation): Promise<unknown> {
    const requester = {
      closed: false,
      isBehind: false,
      largeAnswerAtMs: -Infinity,
      answer: (reply: WireReply) => this.told.push(reply),
      refused: (_id: number, refusal: unknown) => this.told.push(refusal),
    } as unknown as Requester;
    this.reads.serve(request, requester);
    for (let turns = 0; turns < 10; turns += 1) await new Promise((resolve) => setImmediate(resolve));
    expect(this.told).to.have.length(1);
    return JSON.parse(JSON.stringify(this.told[0]));
  }

  #grant(request: ReadRequest, by: "lease" | "majority"): void {
    this.granted.push(by);
    const permit: ReadPermit = { isValid: () => by === "majority" || this.leaseHolds };
    request.granted(permit);
  }
}

describe("Reads, when the leader lease expires before the reply (R19)", () => {
  for (const [what, request] of Object.entries(READS)) {
    it(`repeats the read once, confirmed by a majority, for ${what}`, async () => {
      // A leader with the current state and a valid lease gives the expected reply.
      const confirmed = new FakeLeader();
      confirmed.state = "the new one";
      const wanted = await confirmed.answerTo(request);
      expect(confirmed.granted).to.deep.equal(["lease"]);

      const expired = new FakeLeader();
      expired.leaseHolds = false;
      expect(await expired.answerTo(request)).to.deep.equal(wanted);
      expect(expired.granted).to.deep.equal(["lease", "majority"]);
    });
  }

  it("needs neither the lease nor a majority for a serializable read", async () => {
    const expired = new FakeLeader();
    expired.leaseHolds = false;
    await expired.answerTo({ ...HEAD, op: Op.get, key: KEY, revision: 0, linearizable: false });
    expect(expired.granted).to.deep.equal([]);
  });
});
