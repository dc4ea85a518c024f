import type { Logger } from "../log-lines/logger.js";
import { clientFrameBytes } from "../settings/limits/limits.js";
import type { FrameSizes } from "../settings/limits/limits.js";
import type { NodeOptions } from "../settings/node-options.js";
import { entryBytes } from "./writes/entry-bodies.js";

/** The most bytes that an entry adds to the client's request, for the log time, session, sequence number and so on. */
const COMMAND_OVERHEAD_BYTES = 64;

type Sizes = FrameSizes & Pick<NodeOptions, "appendInflightBytes">;

/** Returns the size of the largest possible entry. A command is never larger than the frame that carried it. */
export function largestWriteBytes(sizes: FrameSizes): number {
  return entryBytes(clientFrameBytes(sizes) + COMMAND_OVERHEAD_BYTES);
}

/** Returns `--append-inflight-bytes`, raised if necessary so that the largest possible write fits (C2). */
export function inflightBytesMax(options: Sizes): number {
  return Math.max(options.appendInflightBytes, largestWriteBytes(options));
}

export function warnOfRaisedLimit(options: NodeOptions, logger: Logger): void {
  const { appendInflightBytes } = options;
  const limitBytes = inflightBytesMax(options);
  if (limitBytes === appendInflightBytes) return;
  logger.warn(
    { appendInflightBytes, limitBytes },
    `--append-inflight-bytes is ${appendInflightBytes}: raised to ${limitBytes}, the largest single write`,
  );
}
