import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { Random } from "@raftkv/kit";
import { NodeFailure } from "@raftkv/kit/cluster";
import { Life } from "./life.js";
import type { RoundSize } from "./life.js";
import {
  CONTROLS,
  EAGER_UPKEEP,
  MEMTABLE_BYTES,
  memtablePatch,
  patchedEnv,
} from "@raftkv/kit/harness/patches";
import type { Control, Patch } from "@raftkv/kit/harness/patches";

/** After this many rounds, the cluster is replaced by a new one with different settings. */
const ROUNDS_OF_A_LIFE = 20;
const FULL_ROUND: RoundSize = { loadMs: 1_800, writes: 1_000 };

export type Mode = "sync" | "nosync";

export interface RunOptions {
  readonly rounds: number;
  readonly seed: number;
  /** If null, successive clusters alternate between the modes. */
  readonly mode: Mode | null;
  readonly control: Control | null;
  /** See `CutOptions.ordered`. */
  readonly ordered: boolean;
  /** The parent directory of the clusters. */
  readonly dir: string;
  readonly shim: string;
  /** Defaults to the size that `npm run power-loss` uses. */
  readonly size?: RoundSize;
  /** Node settings. The settings chosen by the seed take precedence. */
  readonly env?: NodeJS.ProcessEnv;
  /** Returns false to stop the run. */
  readonly onRound: (round: RoundReport) => boolean;
}

export interface RoundReport {
  readonly round: number;
  /** The cluster's seed. A run with this seed starts with the same settings and random choices. */
  readonly seed: number;
  readonly mode: Mode;
  readonly cuts: number;
  readonly snapshots: number;
  readonly seconds: number;
  readonly acknowledged: number;
  readonly wrong: readonly string[];
  /** The directory in which a failed cluster was preserved. */
  readonly keptIn: string | null;
}

export interface RunResult {
  readonly rounds: number;
  readonly cuts: number;
  /** The number of rounds that found lost data or differing replicas. */
  readonly lost: number;
}

/** Runs the rounds. A cluster that fails is preserved for inspection, and the next round starts a new cluster. */
export async function run(options: RunOptions): Promise<RunResult> {
  let [rounds, cuts, lost] = [0, 0, 0];
  for (let cluster = 0; rounds < options.rounds; cluster += 1) {
    const seed = options.seed + cluster;
    const mode = options.mode ?? (seed % 2 === 0 ? "sync" : "nosync");
    const roundsMax = Math.min(ROUNDS_OF_A_LIFE, options.rounds - rounds);
    for await (const report of liveOnce(options, { seed, mode, rounds: roundsMax })) {
      rounds += 1;
      cuts += report.cuts;
      if (report.wrong.length > 0) lost += 1;
      if (!options.onRound({ ...report, round: rounds })) return { rounds, cuts, lost };
    }
  }
  return { rounds, cuts, lost };
}

/** Runs one cluster through its rounds, stopping at the first round that finds a problem. */
async function* liveOnce(
  { control, dir, env: given, ordered, shim, size = FULL_ROUND }: RunOptions,
  { mode, rounds, seed }: { readonly mode: Mode; readonly rounds: number; readonly seed: number },
): AsyncGenerator<Omit<RoundReport, "round">> {
  const random = new Random(seed);
  const own = join(dir, `seed-${seed}`);
  mkdirSync(own, { recursive: true });
  const env = {
    ...given,
    FSM_SYNC_MODE: mode,
    ...settings(random),
    ...patchedEnv(patches(control, random), `${own}.patches`),
  };
  const report = { seed, mode };
  let life: Life;
  try {
    life = await Life.begin({ dir: own, shim, env, random, ordered, size });
  } catch (error) {
    if (!(error instanceof NodeFailure)) throw error;
    yield {
      ...report,
      cuts: 0,
      snapshots: 0,
      seconds: 0,
      acknowledged: 0,
      wrong: [error.message],
      keptIn: own,
    };
    return;
  }
  let sound = false;
  try {
    for (let round = 1; round <= rounds; round += 1) {
      const startedMs = performance.now();
      const { cuts, snapshots, wrong } = await life.round({ isLast: round === rounds });
      const seconds = (performance.now() - startedMs) / 1_000;
      sound = wrong.length === 0;
      yield {
        ...report,
        cuts,
        snapshots,
        seconds,
        acknowledged: life.acknowledged,
        wrong,
        keptIn: sound ? null : own,
      };
      if (!sound) return;
    }
  } finally {
    await life.end({ keep: !sound });
  }
}

/** Picks small limits at random, so that segment switches, checkpoints and compactions often overlap. */
function settings(random: Random): NodeJS.ProcessEnv {
  return {
    RAFTKV_WAL_SEGMENT_BYTES: random.pick(["64KiB", "256KiB", "1MiB", "4MiB"]),
    RAFTKV_WAL_SEAL_AFTER_MS: random.pick(["1", "20", "100"]),
    RAFTKV_WAL_MEMTABLE_BYTES: random.pick(["64KiB", "1MiB", "64MiB"]),
    RAFTKV_CHECKPOINT_BYTES: random.pick(["64KiB", "1MiB", "64MiB"]),
    RAFTKV_CHECKPOINT_ENTRIES: random.pick(["100", "1000", "200000"]),
    RAFTKV_CHECKPOINT_INTERVAL_MS: random.pick(["100", "1000", "60000"]),
    RAFTKV_LOG_KEEP_ENTRIES: random.pick(["0", "500", "100000"]),
    RAFTKV_LOG_KEEP_BYTES: random.pick(["0", "256KiB", "256MiB"]),
    RAFTKV_LOG_KEEP_ACTIVE_BYTES: random.pick(["0", "256KiB", "1GiB"]),
    RAFTKV_SNAPSHOT_BYTES_PER_SECOND: random.pick(["1MiB", "8MiB", "32MiB"]),
    RAFTKV_MAX_LEASE_EXPIRY_KEYS: random.pick(["1", "10000"]),
    RAFTKV_MAX_RESULT_BYTES: random.pick(["1", "1MiB"]),
    RAFTKV_STORE_CACHE_BYTES: random.pick(["0", "64KiB", "64MiB"]),
  };
}

function patches(control: Control | null, random: Random): readonly Patch[] {
  // Half of the clusters keep the default memtable size.
  const memtable = random.chance(0.5) ? [] : [memtablePatch(random.pick(MEMTABLE_BYTES))];
  return control === null
    ? [...memtable, ...(random.chance(0.5) ? EAGER_UPKEEP : [])]
    : [...memtable, ...CONTROLS[control]];
}
