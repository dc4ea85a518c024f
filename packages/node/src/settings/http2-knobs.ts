import { KIB, MIB } from "./knob.js";
import type { Knob } from "./knob.js";

/** These settings limit what clients of gRPC and of the JSON gateway can make a node keep or do. */
export const HTTP2_KNOBS = {
  grpcConnectionCalls: {
    default: 16_384,
    min: 1,
    max: 1_000_000,
    unit: "count",
    description: "gRPC calls open on one connection, streams included; its client holds more back",
  },
  grpcAllCalls: {
    default: 65_536,
    min: 1,
    max: 10_000_000,
    unit: "count",
    description: "gRPC calls open on all connections, before those that have 64 are refused more",
  },
  grpcMessageParts: {
    default: 65_536,
    min: 16,
    max: 10_000_000,
    unit: "count",
    description: "nested messages and elements of lists in one request, by gRPC or as JSON",
  },
  http2HeaderBytes: {
    default: 64 * KIB,
    min: 1 * KIB,
    max: 1 * MIB,
    unit: "bytes",
    description: "headers of one HTTP/2 request, each counted 32 bytes longer than its name and value",
  },
  http2WindowBytes: {
    default: 32 * KIB,
    min: 1 * KIB,
    max: 16 * MIB,
    unit: "bytes",
    description: "what a gRPC call may send at once; longer messages take turns within --max-inflight-bytes",
  },
  http2ControlFrames: {
    default: 32_768,
    min: 100,
    max: 100_000_000,
    unit: "count",
    description:
      "pings, resets, settings and other frames without a request that a connection may send in 10 s",
  },
} as const satisfies Readonly<Record<string, Knob>>;
