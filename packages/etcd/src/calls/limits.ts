import type { NodeOptions } from "@raftkv/node";
import type { Http2Limits } from "../http2/connection.js";
import type { DecodeLimits } from "../wire/schema.js";

/**
 * The transport accepts requests this much larger than `etcdRequestBytes`. A slightly oversized write then reaches the
 * service, which rejects it with etcd's usual error.
 */
const OVERHEAD_BYTES = 512 * 1024;
/** This limit only protects the stack. The services enforce a much lower limit on nested transactions. */
const DEPTH_MAX = 256;

/** The services enforce much lower limits on user names, passwords and URLs. */
const TEXT_BYTES_MAX = 64 * 1024;

const CONNECTION_WINDOW_BYTES_MIN = 4 * 1024 * 1024;
const CONNECTION_WINDOW_BYTES_MAX = 16 * 1024 * 1024;
/**
 * A distant client may get larger stream windows (see `WideWindow`), and can then send up to one connection window in
 * excess. This fraction of `maxPartialBytes`, the memory for unfinished requests, is set aside for that excess.
 */
const WIDE_SHARE = 1 / 4;
/** By default, all of a node's calls together can fill only a quarter of `maxPartialBytes` with this window. */
export const TIGHT_WINDOW_BYTES = 256;

export interface FieldLimits {
  /** The limit for all byte fields except values. It is the key limit plus 1, as a range end may be a key plus "\0". */
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly textBytes: number;
}

export interface ServerLimits {
  readonly fields: FieldLimits;
  readonly http2: Http2Limits;
  readonly decode: DecodeLimits;
  /** The maximum protobuf size of one request. */
  readonly messageBytes: number;
  /** A message is "long" if it exceeds a stream's window. A connection receives this many bytes of them at once. */
  readonly longMessagesBytes: number;
  /** The number of connections that may have a `WideWindow` at once. */
  readonly wideConnections: number;
  /** Windows become tight once all connections buffer this much. It leaves room for the data that is on its way. */
  readonly allBufferedBytes: number;
  /** A request whose reply may be large waits while this many bytes of finished responses are unread. */
  readonly backlogBytes: number;
  /** The number of open HTTP/2 calls over all connections, beyond which a busy connection's calls are refused. */
  readonly allCalls: number;
  readonly silenceMs: number;
  readonly requestTimeoutMs: number;
}

export function serverLimits(options: NodeOptions): ServerLimits {
  const longMessagesBytes = Math.floor(options.maxInflightBytes / 2);
  // The window is sized for the long messages, two largest requests and eight stream windows, within fixed bounds.
  const connectionWindowBytes = Math.min(
    Math.max(
      CONNECTION_WINDOW_BYTES_MIN,
      longMessagesBytes,
      2 * options.etcdRequestBytes,
      8 * options.http2WindowBytes,
    ),
    CONNECTION_WINDOW_BYTES_MAX,
  );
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
      connectionWindowBytes,
      controlFrames: options.http2ControlFrames,
      handshakeMs: options.handshakeTimeoutMs,
    },
    decode: { depth: DEPTH_MAX, parts: options.grpcMessageParts },
    messageBytes: options.etcdRequestBytes + OVERHEAD_BYTES,
    longMessagesBytes,
    wideConnections: Math.floor((WIDE_SHARE * options.maxPartialBytes) / connectionWindowBytes),
    allBufferedBytes: options.maxPartialBytes / 8,
    backlogBytes: options.maxUnreadBytes / 8,
    allCalls: options.grpcAllCalls,
    silenceMs: options.clientSilenceMs,
    requestTimeoutMs: options.requestTimeoutMs,
  };
}
