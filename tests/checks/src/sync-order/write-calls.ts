import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { straceRun } from "@raftkv/kit/harness/strace";

export const MODES = ["sync", "nosync"] as const;
export const CALLS = [
  "applyMutations",
  "deletePrefixAt",
  "applyMutationsRaft",
  "deletePrefixAtRaft",
] as const;
export type WriteCall = (typeof CALLS)[number];

/** Each call is repeated, so that a per-call difference in syncs stands out from a one-time difference. */
export const CALLS_EACH = 10;

/** A direct write syncs LevelDB's log twice: for its batch, and for the barrier of its checkpoint (S2, S6). */
const SYNCS_OF_DIRECT = 2;

/** The number of syncs of LevelDB's own log that one kind of call caused. */
export interface CallSyncs {
  readonly mode: (typeof MODES)[number];
  readonly call: WriteCall;
  readonly syncs: number;
  readonly expected: number;
}

/** Returns the expected count, given that each synced batch syncs LevelDB's log once. */
function expectedSyncs(mode: string, call: WriteCall): number {
  const each = call.endsWith("Raft") ? (mode === "sync" ? 1 : 0) : SYNCS_OF_DIRECT;
  // The first term is the direct write that fills the store.
  return SYNCS_OF_DIRECT + CALLS_EACH * each;
}

/** Uses strace to count the syncs of a store's four write calls in each mode (S6). */
export async function checkWriteCalls(): Promise<CallSyncs[]> {
  const dir = mkdtempSync(join(tmpdir(), "raftkv-write-calls-"));
  try {
    const main = fileURLToPath(new URL("write-calls-main.js", import.meta.url));
    const seen = await straceRun([process.execPath, main, dir], join(dir, "trace"), "fsync,fdatasync");
    return MODES.flatMap((mode) =>
      CALLS.map((call) => {
        const log = new RegExp(`/${mode}/${call}/store-\\d+/\\d+\\.log$`);
        const syncs = seen.filter(({ result, target }) => result === 0 && log.test(target)).length;
        return { mode, call, syncs, expected: expectedSyncs(mode, call) };
      }),
    );
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
