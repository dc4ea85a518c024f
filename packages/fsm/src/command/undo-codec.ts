import type { Undo } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

const IS_PARTIAL = 1;
/**
 * The undo takes back runs of changes (F17). Each change is then followed by `last`, the revision at which its run
 * ends, or by 0. Without this flag, the bytes are those of log format 8.
 */
const HAS_RUNS = 2;

export function writeUndo(writer: ByteWriter, { changes, isPartial }: Undo): void {
  const hasRuns = changes.some(({ last }) => last !== undefined);
  writer.byte((isPartial ? IS_PARTIAL : 0) | (hasRuns ? HAS_RUNS : 0));
  writer.list(changes, (_, { key, last = 0, revision }) => {
    writer.blob(key);
    writer.varint(revision);
    if (hasRuns) writer.varint(last);
  });
}

export function readUndo(reader: ByteReader): Undo {
  const flags = reader.byte();
  const changes = reader.list(() => {
    const change = { key: reader.blob(), revision: reader.varint() };
    const last = (flags & HAS_RUNS) === 0 ? 0 : reader.varint();
    return last === 0 ? change : { ...change, last };
  });
  return { kind: "undo", isPartial: (flags & IS_PARTIAL) !== 0, changes };
}
