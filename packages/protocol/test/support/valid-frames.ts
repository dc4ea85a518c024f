// Valid frames of every kind, as clients and nodes make them, for tests to damage. Their contents are arbitrary.
import {
  DEFAULT_LIMITS,
  EVERYTHING,
  answerHello,
  catalogChangeRequest,
  catalogReply,
  deleteReply,
  deleteRequest,
  encodeHello,
  encodeLeaderNotice,
  encodeReplies,
  encodeRequests,
  encodeWatchEnd,
  WireEvent,
  encodeWatchEvents,
  errorReply,
  getReply,
  getRequest,
  leaseKeepAliveRequest,
  leaseListReply,
  leaseTimeToLiveRequest,
  putReply,
  putRequest,
  rangeReply,
  rangeRequest,
  txnReply,
  txnRequest,
  watchRequest,
} from "@raftkv/protocol";
import type { KeyValue, Txn, TxnResult, WatchEvent } from "@raftkv/protocol";

const leader = { name: "n2", address: "127.0.0.1:7402", term: 9 };

export function validFrames(): Buffer[] {
  const key = Buffer.from("key");
  const value = Buffer.alloc(300, 7);
  const entry = { value, createRevision: 2 ** 40, modRevision: 2 ** 41, version: 70_000, lease: 3 };
  const refusal = { code: "NOT_LEADER", message: "not me", retryable: true } as const;
  const kv = { key, ...entry };
  return [
    ...otherFrames(kv),
    encodeHello({ versionMin: 7, versionMax: 7, clusterId: "c1", clientName: "app" }),
    answerHello(
      { versionMin: 7, versionMax: 7, clusterId: null, clientName: "app" },
      { clusterId: "c1", nodeName: "n1", leader, limits: DEFAULT_LIMITS, members: [] },
    ).bytes,
    encodeRequests([
      putRequest(1, 5000, key, value),
      getRequest(2, 0, key, true),
      deleteRequest(2 ** 40, 9, key),
    ]),
    ...encodeReplies(
      [putReply(1, 2 ** 40), getReply(2, 3, entry), deleteReply(3, 4, 1), errorReply(4, refusal, { leader })],
      100_000,
    ),
    encodeLeaderNotice(leader),
  ];
}

/** Returns frames for the operations other than put and get. */
function otherFrames(kv: KeyValue): Buffer[] {
  const { key, value } = kv;
  const range = { start: key, end: null };
  const get = { kind: "get", range, ...EVERYTHING } as const;
  const txn: Txn = {
    compares: [{ range, target: "version", relation: ">", operand: 0 }],
    then: [{ kind: "put", key, value, lease: 5, wantPrevious: true }, get],
    else: [{ kind: "txn", compares: [], then: [{ kind: "delete", range, wantPrevious: false }], else: [] }],
  };
  const watch = { watchId: 7, range, fromRevision: 3, wantPrevious: true, noPut: false, noDelete: true };
  const found = { entries: [kv], more: true, count: 5 };
  const route = { routeId: 1, ...range, groupId: 1, version: 2 };
  const result: TxnResult = {
    succeeded: true,
    results: [
      { kind: "put", previous: kv },
      { kind: "get", ...found },
      { kind: "txn", succeeded: false, results: [{ kind: "delete", deleted: 1, previous: [kv] }] },
    ],
  };
  const events: WatchEvent[] = [
    { kind: "delete", key, modRevision: 4, previous: kv },
    { kind: "put", ...kv, previous: null },
  ];
  return [
    encodeRequests(
      [
        rangeRequest(1, 5, { range, linearizable: true, revision: 0, ...EVERYTHING }),
        txnRequest(9, 0, txn, 8),
        leaseKeepAliveRequest(2, 0, [1, 2 ** 40]),
        leaseTimeToLiveRequest(3, 0, 4, true),
        watchRequest(4, 0, { ...watch, progress: true }),
        catalogChangeRequest(5, 0, 3, [route]),
      ],
      { session: 77, answeredBelow: 3 },
    ),
    ...encodeReplies(
      [
        rangeReply(1, 9, found),
        txnReply(2, 9, result),
        leaseListReply(3, [{ lease: 1, ttlMs: 2, remainingMs: 3 }]),
        catalogReply(4, 3, [route]),
      ],
      100_000,
    ),
    ...encodeWatchEvents(
      [7, 2 ** 20],
      events.map((event) => new WireEvent(event)),
      100_000,
    ),
    encodeWatchEnd(7, { code: "COMPACTED", message: "gone", retryable: false }, { floor: 9 }),
  ];
}
