import type { CommandLimits, Settings } from "@raftkv/fsm";
import { REQUEST_OVERHEAD_BYTES, TXN_DEPTH_MAX } from "@raftkv/protocol";
import type { Limits } from "@raftkv/protocol";
import type { NodeOptions } from "../node-options.js";

const PAGE_BYTES = 4096;

export type FrameSizes = Pick<NodeOptions, "maxFrameBytes" | "maxKeyBytes" | "maxValueBytes">;

/** Returns the frame size limit, raised if necessary to fit the largest single request. */
export function clientFrameBytes({ maxFrameBytes, maxKeyBytes, maxValueBytes }: FrameSizes): number {
  return Math.max(maxFrameBytes, maxKeyBytes + Math.max(maxKeyBytes, maxValueBytes) + REQUEST_OVERHEAD_BYTES);
}

/** Returns the limits on requests (C7), which each client receives in the welcome message. */
export function clientLimits(options: NodeOptions): Limits {
  return {
    frameBytes: clientFrameBytes(options),
    frameRequests: options.maxFrameRequests,
    keyBytes: options.maxKeyBytes,
    valueBytes: options.maxValueBytes,
    operationsInTxn: options.maxTxnOperations,
    watchesPerConnection: options.maxConnectionWatches,
    rangeEntries: options.maxRangeEntries,
    append: {
      records: options.maxAppendRecords,
      bytes: Math.min(options.maxAppendBytes, clientFrameBytes(options) >> 1),
      headers: options.maxRecordHeaders,
    },
  };
}

/** Returns the limits that a command is checked against before it is proposed (C7). */
export function commandLimits(options: NodeOptions): CommandLimits {
  return {
    keyBytesMax: options.maxKeyBytes,
    valueBytesMax: options.maxValueBytes,
    operationsMax: options.maxTxnOperations,
    nestingMax: TXN_DEPTH_MAX,
    leasesMax: options.maxTxnOperations,
    routesMax: options.maxTxnOperations,
    ttlMsMin: options.minTtlMs,
    ttlMsMax: options.maxTtlMs,
  };
}

/** Returns the limits that this node writes to the log as leader, so that all replicas apply the same ones (F1). */
export function replicatedSettings(options: NodeOptions): Omit<Settings, "logFormat"> {
  return {
    sessionsMax: options.maxSessions,
    sessionResultsMax: options.maxSessionResults,
    resultBytesMax: options.maxResultBytes,
    allResultBytesMax: options.maxAllResultBytes,
    allResultsMax: options.maxAllResults,
    rangeDeleteKeysMax: options.maxRangeDeleteKeys,
    answerBytesMax: Math.min(options.maxAnswerBytes, clientFrameBytes(options) >> 1),
    leasesMax: options.maxLeases,
    leaseKeysMax: options.maxLeaseKeys,
    leaseExpiryKeysMax: options.maxLeaseExpiryKeys,
    streamsMax: options.maxStreams,
  };
}

/** Returns how much a client may leave unread before it is disconnected: at least two of the largest replies (C2). */
export function unreadBytesMax(options: NodeOptions): number {
  return Math.max(options.maxUnreadBytes, 2 * clientFrameBytes(options));
}

/**
 * Returns `--max-kept-bytes`, raised if necessary to four times the largest request. One connection may use half of
 * this limit, and must be able to keep two such requests (C2).
 */
export function keptBytesMax(options: NodeOptions): number {
  return Math.max(options.maxKeptBytes, 4 * Math.max(clientFrameBytes(options), options.etcdRequestBytes));
}

export function segmentBytes({ walSegmentBytes }: NodeOptions): number {
  return Math.ceil(walSegmentBytes / PAGE_BYTES) * PAGE_BYTES;
}

export type ClientAddressLimits = ReturnType<typeof addressLimits>;

export function addressLimits(options: NodeOptions) {
  return {
    connections: options.maxConnections,
    waitingConnections: options.maxWaitingConnections,
    httpRequests: options.maxHttpRequests,
    handshakeMs: options.handshakeTimeoutMs,
    silenceMs: options.clientSilenceMs,
    inflightRequests: options.maxInflightRequests,
    inflightBytes: options.maxInflightBytes,
    unreadBytes: unreadBytesMax(options),
    allUnreadBytes: Math.max(options.maxAllUnreadBytes, unreadBytesMax(options)),
    partialBytes: Math.max(options.maxPartialBytes, 2 * clientFrameBytes(options)),
  };
}
