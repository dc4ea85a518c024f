import type { ResolvedNodeOptions } from "@raftkv/node";
import type { Http2Limits } from "../http2/connection.js";
import type { DecodeLimits } from "../wire/schema.js";

/** etcd lets gRPC take so much more than the largest write, so that it can refuse a larger write in its own words. */
const OVERHEAD_BYTES = 512 * 1024;
/** A transaction within another takes two levels, and services allow far fewer. This only guards the stack. */
const DEPTH_MAX = 256;

/** Names of users, passwords and URLs have far lower limits of their own, which their services name. */
const TEXT_BYTES_MAX = 64 * 1024;

export interface FieldLimits {
  /** This limit holds for every field of bytes except values. A range may begin or end right behind the longest key, which is one byte more. */
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly textBytes: number;
}

export interface ServerLimits {
  readonly fields: FieldLimits;
  readonly http2: Http2Limits;
  readonly decode: DecodeLimits;
  /** Of one request, as protobuf. */
  readonly messageBytes: number;
  /** Messages that are longer than a stream's window are let in up to so many bytes at a time on one connection; one at least. */
  readonly longMessagesBytes: number;
  /** A connection with so much of finished replies unread gets no more requests handed over. */
  readonly backlogBytes: number;
  readonly allCalls: number;
  readonly silenceMs: number;
  readonly requestTimeoutMs: number;
}

export function serverLimits(options: ResolvedNodeOptions): ServerLimits {
  return {
    fields: {
      keyBytes: options.maxKeyBytes + 1,
      valueBytes: options.maxValueBytes,
      textBytes: TEXT_BYTES_MAX,
    },
    http2: {
      streams: options.grpcConnectionCalls,
      headerBytes: options.http2HeaderBytes,
      windowBytes: options.http2WindowBytes,
      controlFrames: options.http2ControlFrames,
      handshakeMs: options.handshakeTimeoutMs,
    },
    decode: { depth: DEPTH_MAX, parts: options.grpcMessageParts },
    messageBytes: options.etcdRequestBytes + OVERHEAD_BYTES,
    longMessagesBytes: options.maxInflightBytes / 2,
    backlogBytes: options.maxUnreadBytes / 8,
    allCalls: options.grpcAllCalls,
    silenceMs: options.clientSilenceMs,
    requestTimeoutMs: options.requestTimeoutMs,
  };
}
