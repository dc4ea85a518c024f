// Converts between this member's log and the log objects of the backup.
import { tunable } from "@raftkv/base";
import { LogCompactedError, logIndex, readFrames } from "raft-ts";
import type { Frame, LogWriter } from "raft-ts";
import { FIRST_GROUP } from "../../group/open-group.js";
import { OBJECT_BYTES } from "../format/folder.js";

/** This much is read and copied in one event-loop turn (C5). */
const READ_BYTES = tunable(512 * 1024, [1, 256]);

export interface Entries {
  readonly pieces: readonly Buffer[];
  readonly bytes: number;
  readonly last: number;
}

/** Whether the entries after `index` nearly fill an object. They are cheaper to ship now, while the log caches them. */
export function fillsObject(log: Pick<LogWriter, "tailStart">, index: number): boolean {
  return log.tailStart(FIRST_GROUP, 0.75 * OBJECT_BYTES) > index + 1;
}

/** Whether the log after a snapshot's `index` grows half as fast as its upload, so that the next would follow soon. */
export function outrunsUpload(
  log: Pick<LogWriter, "tailStart">,
  index: number,
  uploadedBytes: number,
): boolean {
  return log.tailStart(FIRST_GROUP, OBJECT_BYTES + uploadedBytes / 2) > index + 1;
}

/**
 * Reads one object's worth of the entries from `first` to `last`, or returns null if they are compacted. It reads at
 * least two if there are two, because an object's first entry usually repeats the previous object's last (B2).
 */
export async function readEntries(
  log: Pick<LogWriter, "read">,
  first: number,
  last: number,
): Promise<Entries | null> {
  const pieces: Buffer[] = [];
  let next = first;
  let bytes = 0;
  try {
    while (next <= last && (bytes < OBJECT_BYTES || next === first + 1)) {
      const range = { from: logIndex(next), to: logIndex(last + 1) };
      const frames = await log.read(FIRST_GROUP, range, { maxBytes: READ_BYTES });
      const piece = joined(frames);
      pieces.push(piece);
      bytes += piece.length;
      next += frames.length;
    }
  } catch (error) {
    if (error instanceof LogCompactedError) return null;
    throw error;
  }
  return { pieces, bytes, last: next - 1 };
}

/** Frames that are neighbours in memory are copied together, because a copy costs more than a small frame's bytes. */
function joined(frames: readonly Frame[]): Buffer {
  const runs: Buffer[] = [];
  let from = 0;
  frames.forEach(({ end, source }, at) => {
    const next = frames[at + 1];
    if (next?.source === source && next.start === end) return;
    runs.push(source.subarray((frames[from] as Frame).start, end));
    from = at + 1;
  });
  return Buffer.concat(runs);
}

/** Returns the index of an entry in `object` that differs from the log's entries from `first` to `last`, or null. */
export async function firstDifference(
  log: LogWriter,
  object: Buffer,
  { first, last }: { readonly first: number; readonly last: number },
): Promise<number | null> {
  const objectFrames = readFrames(object).filter(({ index }) => index >= first && index <= last);
  // If the object has no entry in the range, the defaults make an empty range, and nothing is read.
  const localEntries = await readEntries(log, objectFrames[0]?.index ?? 1, objectFrames.at(-1)?.index ?? 0);
  const frames = localEntries?.pieces.flatMap((piece) => readFrames(piece)) ?? [];
  return frames.find((frame, at) => objectFrames[at]?.bytes.equals(frame.bytes) !== true)?.index ?? null;
}
