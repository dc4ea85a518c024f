import type { ResolvedNodeOptions } from "@raftkv/node";
import type { Http2Limits } from "../http2/connection.js";
import type { DecodeLimits } from "../wire/schema.js";

/** etcd lets gRPC take so much more than the largest write, so that it can refuse a larger write in its own words. */
const OVERHEAD_BYTES = 512 * 1024;
/** A transaction within another takes two levels, and services allow far fewer. This only guards the stack. */
const DEPTH_MAX = 256;

export interface ServerLimits {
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
}

export function serverLimits(options: ResolvedNodeOptions): ServerLimits {
  return {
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
  };
}
