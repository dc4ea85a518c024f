import { encodeFrame, groupId, logIndex, term } from "raft-ts";

/** Encodes entries with empty bodies, so that all have `ENTRY_BYTES` bytes. */
export function entriesOf(...kinds: ("command" | "noop")[]): Buffer {
  return Buffer.concat(
    kinds.map(
      (kind, at) =>
        encodeFrame({ group: groupId(1), term: term(1), index: logIndex(at + 1), kind }, Buffer.alloc(0))
          .bytes,
    ),
  );
}

export const ENTRY_BYTES = entriesOf("command").length;
