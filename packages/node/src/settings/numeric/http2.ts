import { KIB, MIB } from "./numeric-setting.js";
import type { NumericSetting } from "./numeric-setting.js";

/** These settings limit the memory and work that clients of gRPC and of the JSON gateway can cost a node. */
export const HTTP2_SETTINGS = {
  grpcConnectionCalls: {
    default: 16_384,
    min: 1,
    max: 1_000_000,
    unit: "count",
    description: "open gRPC calls and streams per connection",
  },
  grpcAllCalls: {
    default: 65_536,
    min: 1,
    max: 10_000_000,
    unit: "count",
    description: "once this many gRPC calls are open on the node, each connection may have only 64",
  },
  grpcMessageParts: {
    default: 65_536,
    min: 16,
    max: 10_000_000,
    unit: "count",
    description: "nested messages and list elements per gRPC or JSON request, and fields per JSON request",
  },
  http2HeaderBytes: {
    default: 64 * KIB,
    min: 1 * KIB,
    max: 1 * MIB,
    unit: "bytes",
    description: "header bytes per HTTP/2 request, counting 32 extra per header",
  },
  http2WindowBytes: {
    default: 32 * KIB,
    min: 1 * KIB,
    max: 16 * MIB,
    unit: "bytes",
    description: "the initial flow-control window of a gRPC call; larger messages share --max-inflight-bytes",
  },
  http2ControlFrames: {
    default: 32_768,
    min: 100,
    max: 100_000_000,
    unit: "count",
    description: "pings, resets and other non-request frames per connection in 10 s",
  },
} as const satisfies Readonly<Record<string, NumericSetting>>;
