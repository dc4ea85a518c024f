import {
  DEFAULT_LIMITS,
  EVERYTHING,
  Op,
  TTL_MS_MAX,
  catalogChangeRequest,
  catalogChangeReply,
  catalogReply,
  catalogRequest,
  compactReply,
  compactRequest,
  decodeClientFrame,
  decodeNodeFrame,
  deleteRangeRequest,
  deleteReply,
  encodeReplies,
  encodeRequests,
  leaseGrantReply,
  leaseGrantRequest,
  leaseKeepAliveReply,
  leaseKeepAliveRequest,
  leaseListReply,
  leaseListRequest,
  leaseRevokeReply,
  leaseRevokeRequest,
  leaseTimeToLiveReply,
  leaseTimeToLiveRequest,
  putReply,
  putRequest,
  getRequest,
  rangeReply,
  rangeRequest,
  replyBytes,
  requestBytes,
  sessionCloseReply,
  sessionCloseRequest,
  sessionKeepAliveReply,
  sessionKeepAliveRequest,
  sessionOpenReply,
  sessionOpenRequest,
  leaderLeasesSetReply,
  leaderLeasesSetRequest,
  leaderLeasesShowReply,
  leaderLeasesShowRequest,
  leaderTransferReply,
  leaderTransferRequest,
  memberChangeReply,
  memberChangeRequest,
  memberListReply,
  memberListRequest,
  watchCancelReply,
  watchCancelRequest,
  watchReply,
  watchRequest,
} from "@raftkv/protocol";
import { isSingleKey, prefixRange, singleKey } from "@raftkv/base";
import { listPageReply, quotaChangeReply, quotaChangeRequest } from "../dist/cluster/quotas.js";
import { usageReply, usageRequest } from "../dist/cluster/usage.js";
import type { KeyValue, MemberInfo, MembersChange, WireReply, WireRequest } from "@raftkv/protocol";
import { expect } from "chai";
import { Packr } from "msgpackr";

const QUOTA = { scope: "user", name: Uint8Array.of(97), limits: { leases: 0, streams: null } } as const;
const packr = new Packr({ useRecords: false });
const [a, b] = [Buffer.from("a"), Buffer.from("b")];
const limits = { ...DEFAULT_LIMITS, keyBytes: 10, valueBytes: 20, operationsInTxn: 3, frameRequests: 8 };
const head = { requestId: 7, deadlineMs: 9 };
const kv: KeyValue = { key: a, value: b, createRevision: 1, modRevision: 2, version: 2, lease: 2 ** 40 };

const peer = "127.0.0.1:7501";
const changes: MembersChange[] = [
  { kind: "add", name: "n4", peer, witness: true, learnerOnly: false },
  { kind: "promote", name: "n4", force: true },
  { kind: "update", name: "n4", peer: "[::1]:7501" },
  { kind: "remove", name: "n4", serverId: "0123456789abcdef", force: false },
];
const leader = { name: "n2", address: "127.0.0.1:7402", term: 9 };
const unstarted = { name: "n4", serverId: null, peer, client: null, role: "unstarted" } as const;
const members: MemberInfo[] = [
  { ...unstarted, witness: true, willVote: true, leader: false, alive: null, lag: null },
  {
    ...unstarted,
    serverId: "01",
    role: "voter",
    witness: false,
    willVote: false,
    leader: true,
    alive: true,
    lag: 7,
  },
];

const filteredRange = {
  range: { start: a, end: b },
  linearizable: false,
  revision: 2 ** 40,
  limit: 5,
  order: "descending",
  keysOnly: true,
  countOnly: false,
  minModRevision: 1,
  maxModRevision: 2,
  minCreateRevision: 3,
  maxCreateRevision: 4,
} as const;
const countOfAll = {
  ...EVERYTHING,
  range: { start: Buffer.alloc(0), end: null },
  linearizable: true,
  revision: 0,
  countOnly: true,
};
const watch = {
  watchId: 0,
  range: { start: a, end: b },
  fromRevision: 12,
  wantPrevious: true,
  noPut: false,
  noDelete: true,
  progress: true,
};

/** Sample requests, each with the fields that it must decode to. All have request id 7 and a deadline of 9 ms. */
const requests: Record<string, [wire: WireRequest, decoded: object]> = {
  "put with lease and previous value": [
    putRequest(7, 9, a, b, 2 ** 40, true),
    { op: Op.put, key: a, value: b, lease: 2 ** 40, wantPrevious: true },
  ],
  "get of a revision": [
    getRequest(7, 9, a, false, 5),
    { op: Op.get, key: a, linearizable: false, revision: 5 },
  ],
  "delete of one key": [
    deleteRangeRequest(7, 9, singleKey(a), true),
    { op: Op.delete, range: { start: a, end: Buffer.from("a\0") }, wantPrevious: true },
  ],
  "delete of a range": [
    deleteRangeRequest(7, 9, { start: a, end: b }),
    { op: Op.delete, range: { start: a, end: b }, wantPrevious: false },
  ],
  "delete of all behind": [
    deleteRangeRequest(7, 9, { start: a, end: null }),
    { op: Op.delete, range: { start: a, end: null }, wantPrevious: false },
  ],
  range: [rangeRequest(7, 9, filteredRange), { op: Op.range, ...filteredRange }],
  "count of everything": [rangeRequest(7, 9, countOfAll), { op: Op.range, ...countOfAll }],
  leaseGrant: [leaseGrantRequest(7, 9, TTL_MS_MAX), { op: Op.leaseGrant, ttlMs: TTL_MS_MAX }],
  leaseRevoke: [leaseRevokeRequest(7, 9, 5), { op: Op.leaseRevoke, lease: 5 }],
  leaseKeepAlive: [leaseKeepAliveRequest(7, 9, [5, 6]), { op: Op.leaseKeepAlive, leases: [5, 6] }],
  leaseTimeToLive: [
    leaseTimeToLiveRequest(7, 9, 5, true),
    { op: Op.leaseTimeToLive, lease: 5, withKeys: true },
  ],
  leaseList: [leaseListRequest(7, 9), { op: Op.leaseList }],
  sessionOpen: [sessionOpenRequest(7, 9, 60_000), { op: Op.sessionOpen, ttlMs: 60_000 }],
  sessionClose: [sessionCloseRequest(7, 9), { op: Op.sessionClose }],
  sessionKeepAlive: [sessionKeepAliveRequest(7, 9), { op: Op.sessionKeepAlive }],
  compact: [compactRequest(7, 9, 5), { op: Op.compact, revision: 5 }],
  catalog: [catalogRequest(7, 9), { op: Op.catalog }],
  catalogChange: [
    catalogChangeRequest(7, 9, 3, [{ routeId: 0, start: a, end: null, groupId: 1 }]),
    {
      op: Op.catalogChange,
      expectedVersion: 3,
      routes: [{ routeId: 0, start: a, end: null, groupId: 1 }],
    },
  ],
  watch: [watchRequest(7, 9, watch), { op: Op.watch, ...watch }],
  watchCancel: [watchCancelRequest(7, 9, 3), { op: Op.watchCancel, watchId: 3 }],
  memberList: [memberListRequest(7, 9, false), { op: Op.memberList, linearizable: false }],
  ...Object.fromEntries(
    changes.map((change) => [
      change.kind,
      [memberChangeRequest(7, 9, change), { op: Op.memberChange, change }],
    ]),
  ),
  leaderTransfer: [leaderTransferRequest(7, 9, "n2"), { op: Op.leaderTransfer, to: "n2" }],
  "leaderTransfer to anybody": [leaderTransferRequest(7, 9, null), { op: Op.leaderTransfer, to: null }],
  quotaChange: [quotaChangeRequest(7, 9, QUOTA), { op: Op.quotaChange, change: QUOTA }],
  quotaList: [[7, Op.quotaList, 9, 3], { op: Op.quotaList, from: 3 }],
  leaseOwners: [[7, Op.leaseOwners, 9, 3], { op: Op.leaseOwners, from: 3 }],
  "usage of folders": [usageRequest(7, 9, a, true), { op: Op.usage, prefix: a, exact: true }],
  "usage by clients": [usageRequest(7, 9, null, false), { op: Op.usage, prefix: null, exact: false }],
  leaderLeasesShow: [leaderLeasesShowRequest(7, 9), { op: Op.leaderLeasesShow }],
  "leaderLeasesSet on": [leaderLeasesSetRequest(7, 9, 25), { op: Op.leaderLeasesSet, marginPercent: 25 }],
  "leaderLeasesSet off": [
    leaderLeasesSetRequest(7, 9, null),
    { op: Op.leaderLeasesSet, marginPercent: null },
  ],
};

const leases = { settings: { electionTimeoutMs: 1_000, marginPercent: 25 }, remainingMs: 700 };
const noLeases = { settings: null, remainingMs: 0 };

/** Sample replies to request 7, each with the fields that it must decode to. */
const replies: Record<string, [wire: WireReply, decoded: object]> = {
  "put with the previous value": [putReply(7, 5, kv), { op: Op.put, revision: 5, previous: kv }],
  "put where nothing was before": [putReply(7, 5, null), { op: Op.put, revision: 5, previous: null }],
  "delete with previous values": [
    deleteReply(7, 5, 1, [kv]),
    { op: Op.delete, revision: 5, deleted: 1, previous: [kv] },
  ],
  range: [
    rangeReply(7, 5, { entries: [kv, kv], more: true, count: null }),
    { op: Op.range, revision: 5, entries: [kv, kv], more: true, count: null },
  ],
  "range out of columns": [
    rangeReply(7, 5, {
      entries: {
        length: 2,
        sources: [Buffer.from("-a-"), Buffer.from("-b"), b, Buffer.alloc(100_000)],
        // Eight numbers for each entry: the start and end of its key and of its value in their sources, then
        // createRevision, modRevision, version and lease.
        numbers: Float64Array.from(
          [
            [1, 2, 1, 2, 1, 2 ** 40, 3, 4],
            [0, 1, 5, 5, 2, 3, 4, 0],
          ].flat(),
        ),
      },
      more: false,
      count: 2,
    }),
    {
      op: Op.range,
      revision: 5,
      entries: [
        { key: a, value: b, createRevision: 1, modRevision: 2 ** 40, version: 3, lease: 4 },
        { key: b, value: Buffer.alloc(0), createRevision: 2, modRevision: 3, version: 4, lease: 0 },
      ],
      more: false,
      count: 2,
    },
  ],
  "range of nothing": [
    rangeReply(7, 5, { entries: [], more: false, count: 0 }),
    { op: Op.range, revision: 5, entries: [], more: false, count: 0 },
  ],
  leaseGrant: [leaseGrantReply(7, 5, 6), { op: Op.leaseGrant, lease: 5, ttlMs: 6 }],
  leaseRevoke: [leaseRevokeReply(7, 5, 2), { op: Op.leaseRevoke, revision: 5, deleted: 2 }],
  leaseKeepAlive: [leaseKeepAliveReply(7, [5, 0]), { op: Op.leaseKeepAlive, ttlsMs: [5, 0] }],
  leaseTimeToLive: [
    leaseTimeToLiveReply(7, { ttlMs: 5, remainingMs: 4 }, [a]),
    { op: Op.leaseTimeToLive, ttlMs: 5, remainingMs: 4, keys: [a] },
  ],
  leaseList: [
    leaseListReply(7, [{ lease: 1, ttlMs: 2, remainingMs: 3 }]),
    { op: Op.leaseList, leases: [{ lease: 1, ttlMs: 2, remainingMs: 3 }] },
  ],
  sessionOpen: [sessionOpenReply(7, 5, 6), { op: Op.sessionOpen, session: 5, ttlMs: 6 }],
  sessionClose: [sessionCloseReply(7), { op: Op.sessionClose }],
  sessionKeepAlive: [sessionKeepAliveReply(7, 6), { op: Op.sessionKeepAlive, ttlMs: 6 }],
  compact: [compactReply(7, 5), { op: Op.compact, floor: 5 }],
  catalog: [
    catalogReply(7, 3, [{ routeId: 1, start: a, end: b, groupId: 1, version: 2 }]),
    { op: Op.catalog, version: 3, routes: [{ routeId: 1, start: a, end: b, groupId: 1, version: 2 }] },
  ],
  catalogChange: [catalogChangeReply(7, 4), { op: Op.catalogChange, version: 4 }],
  watch: [watchReply(7, 5), { op: Op.watch, revision: 5 }],
  watchCancel: [watchCancelReply(7), { op: Op.watchCancel }],
  memberList: [memberListReply(7, members), { op: Op.memberList, members }],
  memberChange: [memberChangeReply(7, members), { op: Op.memberChange, members }],
  leaderTransfer: [leaderTransferReply(7, leader), { op: Op.leaderTransfer, leader }],
  quotaChange: [
    quotaChangeReply(7, { existed: true, isCounted: false }),
    { op: Op.quotaChange, existed: true, isCounted: false },
  ],
  quotaList: [listPageReply(7, Op.quotaList, { rows: [], next: 3 }), { op: Op.quotaList, rows: [], next: 3 }],
  leaseOwners: [
    listPageReply(7, Op.leaseOwners, { rows: [], next: null }),
    { op: Op.leaseOwners, rows: [], next: null },
  ],
  usage: [
    usageReply(7, { clients: [], missing: ["n2"] }),
    { op: Op.usage, report: { clients: [], missing: ["n2"] } },
  ],
  leaderLeasesShow: [leaderLeasesShowReply(7, leases), { op: Op.leaderLeasesShow, leases }],
  "leaderLeasesSet off": [leaderLeasesSetReply(7, noLeases), { op: Op.leaderLeasesSet, leases: noLeases }],
};

/** Decodes a frame of replies, and turns the entries of each range into a plain array. */
function repliesIn(bytes: Buffer): object[] {
  const frame = decodeNodeFrame(bytes);
  if (frame.kind !== "replies") throw new Error(`a frame of kind ${frame.kind}`);
  return frame.replies.map((reply) =>
    reply.op === Op.range ? { ...reply, entries: [...reply.entries] } : reply,
  );
}

/** Checks whether the field at index `at` is a member's name. */
function isNameAt(wire: WireRequest, at: number): boolean {
  const [, op] = wire;
  return (op === Op.memberChange && at === 4) || (op === Op.leaderTransfer && at === 3);
}

/** Decodes a frame with one raw request, which is [requestId, op, deadlineMs, ...fields]. */
function decodeRaw(request: readonly unknown[]) {
  return decodeClientFrame(packr.pack([1, null, [request]]), limits);
}

describe("the encoding of each operation", () => {
  for (const [what, [wire, wanted]] of Object.entries(requests)) {
    it(`request round trip: ${what}`, () => {
      const bytes = encodeRequests([wire]);
      expect(bytes.length).to.be.lessThanOrEqual(requestBytes(wire));
      const decoded = decodeClientFrame(bytes, limits);
      expect(decoded.refused).to.deep.equal([]);
      expect(decoded.requests).to.deep.equal([{ ...head, ...wanted }]);
    });

    it(`request: ${what}, with a field too many or too few, gets INVALID_ARGUMENT (C6)`, () => {
      for (const wrong of [[...wire, 0], wire.slice(0, -1)]) {
        const decoded = decodeRaw(wrong);
        expect(decoded.requests).to.deep.equal([]);
        expect(decoded.refused[0]).to.include({ requestId: 7, code: "INVALID_ARGUMENT" });
      }
    });

    it(`request: ${what}, with any field of the wrong type, gets INVALID_ARGUMENT (C6)`, () => {
      for (let at = 3; at < wire.length; at += 1) {
        for (const wrong of ["x", -1, 1.5, [[]], 2 ** 53]) {
          // "x" is a valid name for a member.
          if (typeof wrong === "string" && isNameAt(wire, at)) continue;
          const decoded = decodeRaw(wire.with(at, wrong));
          expect(decoded.requests, `field ${at} is ${String(wrong)}`).to.deep.equal([]);
          expect(decoded.refused[0]?.code).to.equal("INVALID_ARGUMENT");
        }
      }
    });
  }

  for (const [what, [wire, wanted]] of Object.entries(replies)) {
    it(`reply round trip: ${what}`, () => {
      const [bytes] = encodeReplies([wire], 100_000);
      expect(bytes!.length).to.be.lessThanOrEqual(replyBytes(wire));
      expect(repliesIn(bytes!)).to.deep.equal([{ requestId: 7, ...wanted }]);
    });

    it(`reply: ${what}, with fields missing or added, fails to decode (C6)`, () => {
      for (const wrong of [[...wire, 0, 0], wire.slice(0, -1)]) {
        // A put's reply without its last field is a whole one without a previous value.
        if (wire[1] === Op.put && wrong.length === 3) continue;
        expect(() => decodeNodeFrame(packr.pack([1, [wrong]]))).to.throw();
      }
    });
  }
});

describe("ranges", () => {
  it("a range reply decodes to the same entries before and after other replies in a frame", () => {
    const empty = { ...kv, value: Buffer.alloc(0) };
    const range = rangeReply(7, 5, { entries: [kv, empty], more: false, count: 2 });
    const [bytes] = encodeReplies([range, leaseListReply(8, []), range], 100_000);
    const [first, , last] = repliesIn(bytes!);
    expect(first).to.deep.include({ op: Op.range, entries: [kv, empty] });
    expect(last).to.deep.equal(first);
  });

  it("isSingleKey is true only for a range that holds exactly one key", () => {
    for (const key of [a, Buffer.alloc(0), Buffer.from([255]), Buffer.from([0, 0])]) {
      expect(isSingleKey(singleKey(key))).to.equal(true);
    }
    for (const [start, end] of [
      [a, b],
      [a, Buffer.from("a\x01")],
      [a, Buffer.from("b\0")],
      [a, null],
      [a, Buffer.from("a\0\0")],
    ] as const) {
      expect(isSingleKey({ start, end })).to.equal(false);
    }
  });

  it("prefixRange ends just after the last key with the prefix, and does not modify its argument", () => {
    expect(prefixRange(Buffer.from("user/")).end).to.deep.equal(Buffer.from("user0"));
    expect(prefixRange(Buffer.from([1, 255, 255])).end).to.deep.equal(Buffer.from([2]));
    expect(prefixRange(Buffer.from([255, 255])).end).to.equal(null);
    expect(prefixRange(Buffer.alloc(0)).end).to.equal(null);
    const prefix = Buffer.from("a\xff", "latin1");
    prefixRange(prefix);
    expect(prefix).to.deep.equal(Buffer.from([0x61, 0xff]));
  });
});

describe("an invalid request is refused without failing its frame (C6, C7)", () => {
  const raw = (op: number, ...fields: unknown[]): unknown[] => [7, op, 0, ...fields];
  const cases: Record<string, [request: unknown[], code: string, messagePart: string]> = {
    "an end before the start": [raw(Op.delete, b, a, 0), "INVALID_ARGUMENT", "ends at or before"],
    "an end that is the start": [raw(Op.delete, a, a, 0), "INVALID_ARGUMENT", "ends at or before"],
    "an end that is too long": [raw(Op.delete, a, Buffer.alloc(12, 99), 0), "TOO_LARGE", "12 bytes"],
    "an end of false": [raw(Op.delete, a, false, 0), "INVALID_ARGUMENT", "bytes, nil or true"],
    "an order of 2": [raw(Op.range, a, b, 0, 0, 0, 2, 0, 0, 0, 0, 0), "INVALID_ARGUMENT", "the order"],
    "range flags of 4": [raw(Op.range, a, b, 0, 0, 0, 0, 4, 0, 0, 0, 0), "INVALID_ARGUMENT", "the flags"],
    "a lease of no time": [raw(Op.leaseGrant, 0), "INVALID_ARGUMENT", "the time to live"],
    "a lease of eleven years": [raw(Op.leaseGrant, TTL_MS_MAX + 1), "INVALID_ARGUMENT", "the time to live"],
    "a session of no time": [raw(Op.sessionOpen, 0), "INVALID_ARGUMENT", "the time to live"],
    "the revoking of lease 0": [raw(Op.leaseRevoke, 0), "INVALID_ARGUMENT", "the lease is 0"],
    "a keep-alive of too many leases": [raw(Op.leaseKeepAlive, [1, 2, 3, 4]), "TOO_LARGE", "4 leases"],
    "a keep-alive of lease 0": [raw(Op.leaseKeepAlive, [0]), "INVALID_ARGUMENT", "a lease is 0"],
    "a member that nobody can dial": [
      [...memberChangeRequest(7, 0, { kind: "update", name: "n2", peer: "10.0.0.256:7501" })],
      "INVALID_ARGUMENT",
      "the peer address",
    ],
    "a compaction to revision 0": [raw(Op.compact, 0), "INVALID_ARGUMENT", "the revision is 0"],
    "a route of group 0": [
      raw(Op.catalogChange, 1, [[1, a, null, 0]]),
      "INVALID_ARGUMENT",
      "a route's group",
    ],
    "a route of three fields": [raw(Op.catalogChange, 1, [[1, a, null]]), "INVALID_ARGUMENT", "a route is"],
    "a watch of nothing": [raw(Op.watch, 1, a, null, 0, 6), "INVALID_ARGUMENT", "would report nothing"],
    "watch flags of 16": [raw(Op.watch, 1, a, null, 0, 16), "INVALID_ARGUMENT", "the flags"],
  };
  for (const [what, [request, code, message]] of Object.entries(cases)) {
    it(what, () => {
      const decoded = decodeRaw(request);
      expect(decoded.requests).to.deep.equal([]);
      expect(decoded.refused[0]).to.include({ requestId: 7, code });
      expect(decoded.refused[0]?.message).to.include(message);
      expect(decoded.refused[0]?.limit === null).to.equal(code === "INVALID_ARGUMENT");
    });
  }
});
