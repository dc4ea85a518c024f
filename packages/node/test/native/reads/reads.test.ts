import { DUE_MARKS_FROM } from "@raftkv/fsm";
import {
  DEFAULT_LIMITS,
  EVERYTHING,
  Op,
  expiryListReply,
  getReply,
  keyTimeToLiveReply,
  leaseTimeToLiveReply,
  replyBytes,
  singleKey,
} from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { expect } from "chai";
import { Reads } from "../../../dist/native/reads/reads.js";
import { TOO_LATE } from "../../../dist/service/reads/read-path.js";
import type { PathRead } from "../../../dist/service/reads/read-path.js";
import { standIn } from "../../support/stand-in.js";

// `Reads` computes the replies to the native protocol's reads. It hands each request to the "read path", which decides
// when the read runs. Here the test plays that part.

const ID = 1;
const KEY = Buffer.from("k");
const REVISION = 9;
const [LOG_TIME_MS, SKIPPED_MS] = [100, 20];
const LEASE = { ttlMs: 5_000, remainingMs: 3_000 };
const ENTRY = { value: Buffer.from("value"), createRevision: 1, modRevision: 2, version: 2, lease: 0 };

/** A key's own expiry time is stored in its `lease` field. */
const expiringIn = (ms: number) => DUE_MARKS_FROM + LOG_TIME_MS + SKIPPED_MS + ms;

/** Returns the reads of a leader without users. Every scan of its store finds `page`, and is listed in `scans`. */
function setUp(limits = {}) {
  const scans: { isWanted(): boolean }[] = [];
  const page = { keys: [] as { key: Buffer; lease: number }[], more: false };
  const rangeList = async (query: { isWanted(): boolean }) => {
    scans.push(query);
    return { more: page.more, entries: Object.assign([], { toArray: () => page.keys }) };
  };
  const store = {
    revision: REVISION,
    rangeList,
    hold: () => ({ rangeList }),
    get: (_key: Buffer, _at?: { revision: number }): object | null => ENTRY,
    keysOfLease: async () => ({ keys: [KEY], more: false }),
    usage: async (_query: { sampleBytes: number }): Promise<object> => ({ folders: [] }),
  };
  const readable = { has: (): boolean => true };
  const machine = {
    users: { enabled: false, rightsOf: () => ({ readable }), numbered: () => null },
    calendar: { skippedMs: SKIPPED_MS },
    lease: () => LEASE,
    past: { hasStamps: false },
    expiring: { between: async () => ({ keys: [] }) },
  };
  const group = { leads: true, leader: { name: "n2", address: "n2:1" }, logTimeMs: LOG_TIME_MS };
  const context = { isWanted: (): boolean => true };
  const requester = { isOld: false };
  const served: PathRead[] = [];
  const options = {
    readPath: { serve: (read: PathRead) => served.push(read) },
    limits: { ...DEFAULT_LIMITS, ...limits },
    requestTimeoutMs: 1_000,
    clients: async (): Promise<object> => ({ clients: [] }),
  };
  const reads = new Reads(standIn(options));

  /** Returns what the read path gets for a request. */
  function readOf(request: object): PathRead {
    reads.serve(standIn({ requestId: ID, deadlineMs: 0, ...request }), standIn(requester));
    return served.pop() ?? expect.fail("the read path got no read");
  }
  const answerTo = async (request: object) =>
    readOf(request).run(standIn({ group, machine, store }), standIn(context));
  return { answerTo, context, group, machine, options, page, readOf, readable, requester, scans, store };
}

const GET = { op: Op.get, key: KEY, revision: 0 };
const RANGE = { ...EVERYTHING, op: Op.range, range: singleKey(KEY), revision: 0 };
const PAST_EXPIRY = { op: Op.expiryList, past: { range: singleKey(KEY), revision: 4 } };
const KEY_TTL = { op: Op.keyTimeToLive, key: KEY };
const LEASE_TTL = { op: Op.leaseTimeToLive, lease: 7, withKeys: false };
const LEASE_KEYS = { ...LEASE_TTL, withKeys: true };
const FOLDER_USAGE = { op: Op.usage, prefix: KEY, exact: false };
const CLIENT_USAGE = { ...FOLDER_USAGE, prefix: null };

describe("Reads", () => {
  it("names the keys of a get or a range, so that it need not wait for writes to other keys", () => {
    const { readOf } = setUp();
    expect(readOf(GET).subject).to.include(GET);
    expect(readOf(RANGE).subject).to.include(RANGE);
    expect(readOf({ op: Op.leaseList }).subject).to.equal(null);
  });

  it("tells the reads that scan from those that do not, and those whose reply is always small (C5)", () => {
    const { readOf } = setUp();
    for (const request of [RANGE, LEASE_KEYS])
      expect(readOf(request)).to.include({ isLarge: true, isAlwaysSmall: false });
    for (const request of [GET, { op: Op.leaseList }])
      expect(readOf(request)).to.include({ isLarge: false, isAlwaysSmall: false });
    for (const request of [LEASE_TTL, KEY_TTL, { op: Op.catalog }])
      expect(readOf(request)).to.include({ isLarge: false, isAlwaysSmall: true });
  });

  it("leaves every question about time left to the leader (F5)", async () => {
    const { answerTo, group } = setUp();
    group.leads = false;
    for (const request of [{ op: Op.leaseList }, LEASE_TTL, PAST_EXPIRY, KEY_TTL])
      expect(await answerTo(request)).to.include({ code: "NOT_LEADER" });
  });

  it("sends a scan's result only if it is still wanted, since it may otherwise be incomplete", async () => {
    const { answerTo, context } = setUp();
    const requests = [RANGE, PAST_EXPIRY, FOLDER_USAGE, { op: Op.revisionAt }];
    for (const request of requests) expect(await answerTo(request)).not.to.equal(TOO_LATE);
    context.isWanted = () => false;
    for (const request of requests) expect(await answerTo(request)).to.equal(TOO_LATE);
  });

  it("lets a scan go on as long as the read is wanted", async () => {
    const { answerTo, context, machine, scans } = setUp();
    const checkUndo = (_query: unknown, _viewer: unknown, isWanted: () => boolean) => {
      scans.push({ isWanted });
      return new Promise(() => {});
    };
    Object.assign(machine.past, { checkUndo });
    void answerTo({ op: Op.undoCheck });
    for (const request of [RANGE, PAST_EXPIRY]) await answerTo(request);
    expect(scans.map((scan) => scan.isWanted())).to.deep.equal([true, true, true]);
    context.isWanted = () => false;
    expect(scans.map((scan) => scan.isWanted())).to.deep.equal([false, false, false]);
  });

  it("lists the keys that have a TTL now without a scan of all keys", async () => {
    const { answerTo, scans } = setUp();
    expect(await answerTo({ op: Op.expiryList, after: null })).to.deep.equal(expiryListReply(ID, [], null));
    expect(scans).to.deep.equal([]);
  });

  it("gets a key as it is now, or as it was at a revision", async () => {
    const { answerTo, store } = setUp();
    // The key did not exist at any past revision.
    store.get = (_key, at) => (at === undefined ? ENTRY : null);
    expect(await answerTo(GET)).to.deep.equal(getReply(ID, REVISION, ENTRY));
    expect(await answerTo({ ...GET, revision: 4 })).to.deep.equal(getReply(ID, 4, null));
  });

  it("takes 0 for no bound in a range, and limits every page (C7)", async () => {
    const { answerTo, scans } = setUp({ rangeEntries: 50 });
    const bounds = { revision: 8, maxModRevision: 7, maxCreateRevision: 6, limit: 5 };
    for (const request of [RANGE, { ...RANGE, ...bounds }, { ...RANGE, limit: 51 }]) await answerTo(request);
    const [unbounded, bounded, overLimit] = scans;
    expect(unbounded).to.include({ limit: 50 });
    expect(unbounded).not.to.have.any.keys("revision", "maxModRevision", "maxCreateRevision");
    expect(bounded).to.include(bounds);
    expect(overLimit).to.include({ limit: 50 });
  });

  it("lists the keys that had a TTL at a past revision, with a cursor only if more follow", async () => {
    const { answerTo, page } = setUp();
    const leasedKey = Buffer.from("leased");
    page.keys = [
      { key: KEY, lease: expiringIn(500) },
      { key: leasedKey, lease: 7 },
    ];
    const expiring = [{ key: KEY, remainingMs: 500 }];
    expect(await answerTo(PAST_EXPIRY)).to.deep.equal(expiryListReply(ID, expiring, null));
    page.more = true;
    const cursor = singleKey(leasedKey).end;
    expect(await answerTo(PAST_EXPIRY)).to.deep.equal(expiryListReply(ID, expiring, cursor));
  });

  it("reports a key's time to live from its own expiry or its lease, and none for other keys", async () => {
    const { answerTo, store } = setUp();
    for (const { entry, remainingMs } of [
      { entry: null, remainingMs: null },
      { entry: { lease: 0 }, remainingMs: null },
      { entry: { lease: 7 }, remainingMs: LEASE.remainingMs },
      { entry: { lease: expiringIn(500) }, remainingMs: 500 },
    ]) {
      store.get = () => entry;
      expect(await answerTo(KEY_TTL)).to.deep.equal(keyTimeToLiveReply(ID, entry !== null, remainingMs));
    }
  });

  it("lists a lease's keys only on request", async () => {
    const { answerTo } = setUp();
    expect(await answerTo(LEASE_TTL)).to.deep.equal(leaseTimeToLiveReply(ID, LEASE, []));
    expect(await answerTo(LEASE_KEYS)).to.deep.equal(leaseTimeToLiveReply(ID, LEASE, [KEY]));
  });

  it("refuses to list a lease's keys if they do not fit, or if the user may not read one (A3)", async () => {
    const { answerTo, readable, store } = setUp();
    store.keysOfLease = async () => ({ keys: [KEY], more: true });
    expect(await answerTo(LEASE_KEYS)).to.include({ code: "TOO_LARGE" });
    readable.has = () => false;
    expect(await answerTo(LEASE_KEYS)).to.include({ code: "PERMISSION_DENIED" });
  });

  it("hides the permission to append from a client that is too old to decode it", async () => {
    const { answerTo, machine, requester } = setUp();
    Object.assign(machine.users, { permissionsOf: () => [{ access: "append", range: singleKey(KEY) }] });
    const rolesShown = async () =>
      ((await answerTo({ op: Op.authQuery, query: { kind: "role", name: "app" } })) as WireReply).at(-1);
    expect(await rolesShown()).not.to.deep.equal([["app", []]]);
    requester.isOld = true;
    expect(await rolesShown()).to.deep.equal([["app", []]]);
  });

  it("passes on the refusal of a query about users", async () => {
    const { answerTo, machine } = setUp();
    machine.users.enabled = true;
    const answer = await answerTo({ op: Op.authQuery, query: { kind: "users" } });
    expect(answer).to.include({ code: "PERMISSION_DENIED" });
  });
});

describe("Reads, for a report of usage", () => {
  const ROWS = ["largest", "second", "third", "smallest"];
  const replyOf = (report: object): WireReply => [ID, Op.usage, JSON.stringify(report)];

  it("reads the whole store only for an exact report", async () => {
    const { answerTo, store } = setUp();
    const samples: number[] = [];
    store.usage = async ({ sampleBytes }) => {
      samples.push(sampleBytes);
      return { folders: [] };
    };
    for (const exact of [true, false]) await answerTo({ ...FOLDER_USAGE, exact });
    expect(samples.map(Number.isFinite)).to.deep.equal([false, true]);
  });

  for (const [kind, request] of Object.entries({ folders: FOLDER_USAGE, clients: CLIENT_USAGE }))
    it(`halves the ${kind} until they fit into a frame, but keeps the largest`, async () => {
      const answerWithin = (frameBytes: number) => {
        const { answerTo, options, store } = setUp({ frameBytes });
        store.usage = async () => ({ folders: ROWS });
        options.clients = async () => ({ clients: ROWS });
        return answerTo(request);
      };
      const whole = replyOf({ [kind]: ROWS });
      expect(await answerWithin(replyBytes(whole))).to.deep.equal(whole);
      expect(await answerWithin(replyBytes(whole) - 1)).to.deep.equal(replyOf({ [kind]: ROWS.slice(0, 2) }));
      const largestOnly = replyOf({ [kind]: ["largest"] });
      expect(await answerWithin(replyBytes(largestOnly) - 1)).to.deep.equal(largestOnly);
    });
});
