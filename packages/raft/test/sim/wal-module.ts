import type { encodeFrame, LogWriter } from "raft-ts";
import type { BatchEncoder } from "../../dist/wal/batch-encoder.js";
import type { encodeHardState } from "../../dist/wal/record.js";

export type { Frame } from "raft-ts";
export type EncodeFrame = typeof encodeFrame;

/** The log under test, which is the real one or a mutant. */
export interface WalModule {
  readonly LogWriter: typeof LogWriter;
  readonly encodeFrame: EncodeFrame;
  /** The encoders are used to forge batches that the log must ignore. */
  readonly BatchEncoder: typeof BatchEncoder;
  readonly encodeHardState: typeof encodeHardState;
}

/** The URL of the real compiled log, resolved from `dist-test/sim`. */
export const REAL_WAL = new URL("../../dist/", import.meta.url).href;

/** `folder` is the URL of the compiled sources, with a trailing slash. */
export async function loadWal(folder: string): Promise<WalModule> {
  const load = async (path: string): Promise<object> => (await import(new URL(path, folder).href)) as object;
  const [writer, frame, encoder, record] = await Promise.all(
    ["wal/writer.js", "frame.js", "wal/batch-encoder.js", "wal/record.js"].map(load),
  );
  return { ...writer, ...frame, ...encoder, ...record } as WalModule;
}
