import * as wire from "@raftkv/protocol";
import type { Op, WireRequest } from "@raftkv/protocol";
import { DATA } from "./support.js";

/** It lies in the second half of `DATA`. */
export const KEY = Buffer.from("d/z");
export const STREAM = Buffer.from("d/stream");
export const LEASE = 77;

const SELECTION = {
  range: DATA,
  limit: 0,
  order: "ascending",
  keysOnly: false,
  countOnly: false,
  minModRevision: 0,
  maxModRevision: 0,
  minCreateRevision: 0,
  maxCreateRevision: 0,
} as const;
export const WATCH = {
  watchId: 1,
  range: DATA,
  fromRevision: 0,
  wantPrevious: false,
  noPut: false,
  noDelete: false,
  progress: false,
};
const SPAN = { range: DATA, fromRevision: 0, toRevision: 0 };
const APPEND = {
  name: STREAM,
  records: Buffer.of(0, 0),
  matchSeq: null,
  fence: Buffer.of(),
  timestampMs: null,
};

/** One request for every operation. Some would fail anyway, which shows that permissions are checked first. */
export const REQUESTS: Readonly<Record<keyof typeof Op, WireRequest>> = {
  put: wire.putRequest(1, 0, KEY, Buffer.from("1"), LEASE),
  get: wire.getRequest(1, 0, KEY, true, 2 ** 40),
  range: wire.rangeRequest(1, 0, { ...SELECTION, countOnly: true, linearizable: false, revision: 0 }),
  txn: wire.txnRequest(1, 0, {
    compares: [{ range: DATA, target: "version", relation: ">", operand: 0 }],
    then: [],
    else: [],
  }),
  increment: wire.incrementRequest(1, 0, KEY, 1),
  append: wire.appendRequest(1, 0, APPEND),
  streamInfo: wire.streamInfoRequest(1, 0, STREAM, true),
  streamList: wire.streamListRequest(1, 0, {
    prefix: Buffer.of(),
    after: null,
    limit: 0,
    linearizable: true,
  }),
  streamChange: wire.streamChangeRequest(1, 0, STREAM, { kind: "trim", seq: 0 }),
  keyTimeToLive: wire.keyTimeToLiveRequest(1, 0, KEY),
  expiryList: wire.expiryListRequest(1, 0, null),
  history: wire.historyRequest(1, 0, { ...SPAN, limit: 1, isDeleted: false }),
  revisionAt: wire.revisionAtRequest(1, 0, 0),
  undoCheck: wire.undoCheckRequest(1, 0, { ...SPAN, revision: 1, by: null }),
  undo: wire.undoRequest(1, 0, { kind: "undo", changes: [{ key: KEY, revision: 1 }], isPartial: false }),
  leaseGrant: wire.leaseGrantRequest(1, 0, 600_000),
  leaseKeepAlive: wire.leaseKeepAliveRequest(1, 0, [LEASE]),
  leaseTimeToLive: wire.leaseTimeToLiveRequest(1, 0, LEASE, true),
  leaseList: wire.leaseListRequest(1, 0),
  leaseRevoke: wire.leaseRevokeRequest(1, 0, LEASE),
  delete: wire.deleteRangeRequest(1, 0, DATA),
  sessionOpen: wire.sessionOpenRequest(1, 0, 600_000),
  sessionKeepAlive: wire.sessionKeepAliveRequest(1, 0),
  sessionClose: wire.sessionCloseRequest(1, 0),
  compact: wire.compactRequest(1, 0, 2 ** 40),
  revisionRaise: wire.revisionRaiseRequest(1, 0, 1, false),
  catalog: wire.catalogRequest(1, 0),
  catalogChange: wire.catalogChangeRequest(1, 0, 99, [
    { routeId: 1, start: Buffer.of(), end: null, groupId: 1 },
  ]),
  watch: wire.watchRequest(1, 0, WATCH),
  watchCancel: wire.watchCancelRequest(1, 0, 1),
  memberList: wire.memberListRequest(1, 0, true),
  memberChange: wire.memberChangeRequest(1, 0, { kind: "promote", name: "none", force: false }),
  leaderTransfer: wire.leaderTransferRequest(1, 0, "none"),
  leaderLeasesShow: wire.leaderLeasesShowRequest(1, 0),
  leaderLeasesSet: wire.leaderLeasesSetRequest(1, 0, null),
  quotaChange: [1, wire.Op.quotaChange, 0, true, KEY, [null, null]],
  quotaList: [1, wire.Op.quotaList, 0, 0],
  leaseOwners: [1, wire.Op.leaseOwners, 0, 0],
  usage: [1, wire.Op.usage, 0, KEY, false],
  login: wire.loginRequest(1, 0, { kind: "connection" }),
  authChange: wire.authChangeRequest(1, 0, { kind: "userAdd", name: "root", password: Buffer.from("x") }),
  authQuery: wire.authQueryRequest(1, 0, { kind: "user", name: "nobody" }),
};
