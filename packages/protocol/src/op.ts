/** The operation codes of requests. A successful reply carries the same code. */
export const Op = {
  put: 1,
  get: 2,
  delete: 3,
  range: 4,
  txn: 5,
  leaseGrant: 6,
  leaseRevoke: 7,
  leaseKeepAlive: 8,
  leaseTimeToLive: 9,
  leaseList: 10,
  sessionOpen: 11,
  sessionClose: 12,
  sessionKeepAlive: 13,
  compact: 14,
  catalog: 15,
  catalogChange: 16,
  watch: 17,
  watchCancel: 18,
  memberList: 19,
  memberChange: 20,
  leaderTransfer: 21,
  leaderLeasesShow: 22,
  leaderLeasesSet: 23,
  increment: 24,
  append: 25,
  streamChange: 26,
  streamInfo: 27,
  streamList: 28,
  revisionRaise: 29,
  expiryList: 30,
  login: 31,
  authChange: 32,
  authQuery: 33,
  keyTimeToLive: 34,
  history: 35,
  revisionAt: 36,
  undoCheck: 37,
  undo: 38,
  usage: 39,
  quotaChange: 40,
  quotaList: 41,
  leaseOwners: 42,
} as const;
export type Op = (typeof Op)[keyof typeof Op];

/** Flags of a put and of a delete. */
export const WRITE_WANTS_PREVIOUS = 1;

/** Flags of a range. */
export const RANGE_KEYS_ONLY = 1;
export const RANGE_COUNT_ONLY = 2;

/** Flags of a watch. */
export const WATCH_WANTS_PREVIOUS = 1;
export const WATCH_NO_PUT = 2;
export const WATCH_NO_DELETE = 4;
export const WATCH_PROGRESS = 8;

/** Flags of a watch frame. */
export const EVENTS_PROGRESS = 1;
export const EVENTS_MORE_OF_REVISION = 2;

/** The first field of a frame from a client. */
export const CLIENT_FRAME_REQUESTS = 1;

/** The first field of a frame from a node. */
export const NODE_FRAME_REPLIES = 1;
export const NODE_FRAME_LEADER = 2;
export const NODE_FRAME_EVENTS = 3;
export const NODE_FRAME_WATCH_END = 4;
export const NODE_FRAME_MEMBERS = 5;
export const NODE_FRAME_WARNING = 6;

/** The number of fields in a `WireKeyValue`. */
export const ENTRY_FIELDS = 6;

/** An error reply has this in place of the operation code. */
export const REPLY_ERROR = 0;

export type WireRequest = [id: number, op: Op, deadlineMs: number, ...fields: unknown[]];

/** A reply in wire form. docs/internals/protocol.md lists the fields. */
export type WireReply = readonly [requestId: number, op: number, ...fields: unknown[]];
