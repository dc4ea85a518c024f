import { loadWal, REAL_WAL } from "./wal-module.js";
import type { WalModule } from "./wal-module.js";
import type { Raft, configurationEntryBytes } from "../../dist/core/index.js";

/** The code under test, which is the real core and log or a mutant of either. */
export interface CoreModule {
  readonly Raft: typeof Raft;

  readonly configurationEntryBytes: typeof configurationEntryBytes;
  readonly wal: WalModule;
}

/** The URL of the real compiled core, resolved from `dist-test/sim`. */
export const REAL_CORE = new URL("../../dist/core/index.js", import.meta.url).href;

/** Loads the compiled core from `url` and the compiled log from `walFolder`. */
export async function loadCore(url: string, walFolder: string = REAL_WAL): Promise<CoreModule> {
  const [core, wal] = await Promise.all([
    import(url) as Promise<Omit<CoreModule, "wal">>,
    loadWal(walFolder),
  ]);
  return { ...core, wal };
}
