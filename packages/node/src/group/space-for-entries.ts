import { readFrames } from "raft-ts";

/** What a group needs to know about the node's free disk space (W12). */
export interface SpaceForEntries {
  /** Whether there is space for client writes. */
  readonly admits: boolean;
  /** An estimate of how many bytes of entries still fit. */
  readonly entryBytesMax: number;
  /** Whether there is space to go on receiving a snapshot. */
  readonly takesSnapshot: boolean;
  /** Whether there is enough space to keep optional data, such as spare log segments. */
  readonly hasSpare: boolean;
  /** The free bytes that may be used before the operator is warned of the disk. */
  readonly surplusBytes: number;
  /** Records that `bytes` bytes of entries were accepted. */
  spend(bytes: number): void;
}

/**
 * Returns the first entries, up to the one that reaches `bytesMax`. The leader sends the others again (R12). With no
 * space left it returns all entries, because the caller has then already dropped every append that `needsSpace`.
 */
export function entriesWithin(entries: Buffer, bytesMax: number): Buffer {
  if (entries.length <= bytesMax || bytesMax <= 0) return entries;
  let bytes = 0;
  for (const { size } of readFrames(entries)) if (bytes < bytesMax) bytes += size;
  return entries.subarray(0, bytes);
}

/**
 * Whether a server with a full disk must drop this append, so that it never acknowledges entries it cannot store (W12).
 * - An append with a client command is dropped.
 * - An append of only no-op and configuration entries is accepted: they are small, and reads and elections need them.
 * - An empty append is dropped, since a reply would make the leader resend all of its unacknowledged entries.
 *
 * Once there is space again, the append that follows the next heartbeat resumes replication (R12).
 * @throws {FrameError} if the entries are malformed.
 */
export function needsSpace(entries: Buffer): boolean {
  if (entries.length === 0) return true;
  for (const frame of readFrames(entries)) if (frame.kind === "command") return true;
  return false;
}
