// Decides which fault of `raftkv chaos` comes when. The faults come one at a time, in rounds of all chosen kinds, with
// a rest before each. When the rounds end depends on the plan:
// - Without a program, they end at --time, but the first round is always completed.
// - With a service or --repeat, they end once the program has met every kind, or when the command gives up on that.
// - With any other program, they go on until it exits, which fires `faultsOver`.
import { Random } from "@raftkv/node/internal/random";
import { waitUntil } from "@raftkv/launcher";
import { CRASH } from "../faults/program-faults.js";
import type { ProgramTarget } from "../faults/program-faults.js";
import { planRound } from "../faults/schedule.js";
import type { PlannedFault } from "../faults/schedule.js";
import type { QuietPeriods } from "./quiet-periods.js";
import type { FaultPlayer } from "./fault-player.js";
import { hasProgramFaults, isProgramFault } from "./plan.js";
import { SETTLE_MS } from "./stage.js";
import type { Stage } from "./stage.js";

/** A program gets a quiet period, in which leases can expire, about this often. */
const QUIET_EVERY_MS = 40_000;
/** The command gives up on a fault that the program has not met after both this many rounds and this time. */
const ROUNDS_MAX = 5;
const PATIENCE_MS = 120_000;

export interface RoundsOptions {
  readonly player: FaultPlayer;
  readonly quiet: QuietPeriods;
  /** Judges a service by its load and --check-each. */
  readonly afterFault: () => Promise<void> | undefined;
  /** Fires `faultsOver`. */
  readonly endFaults: () => void;
}

/** A planned fault, with the rest between the end of the previous fault and its start. */
type Turn = PlannedFault<ProgramTarget> & { readonly restMs: number };

export async function playRounds(stage: Stage, options: RoundsOptions): Promise<void> {
  const { faultsOver, met, plan, rest, timeline } = stage;
  const { afterFault, quiet, endFaults, player } = options;
  const hasProgram = plan.program.length > 0;
  const endsWhenMet = plan.isService || plan.repeats;
  const random = new Random(plan.seed);
  const beganMs = timeline.nowMs();
  let lastQuietMs = beganMs;
  for (let rounds = 1; !faultsOver.aborted; rounds += 1) {
    const round = planTurns(stage, random);
    // The program gets `settleMs` more after a fault at it. The recovery and the check have used up `restedMs`.
    let settleMs = 0;
    let restedMs = 0;
    for (const turn of round) {
      await rest(turn.restMs + settleMs - restedMs);
      if (faultsOver.aborted) return;
      const undoneMs = await player.play(turn);
      await afterFault();
      settleMs = isProgramFault(turn.nemesis.name) ? SETTLE_MS : 0;
      restedMs = timeline.nowMs() - undoneMs;
      if (endsWhenMet && met.size === plan.faults.length) return;
      // Leases expire during the long faults at the program too, so a round with those needs no quiet period within it.
      const mayBeQuiet = hasProgram && (!hasProgramFaults(plan) || turn === round.at(-1));
      if (mayBeQuiet && timeline.nowMs() - lastQuietMs >= QUIET_EVERY_MS) {
        await quiet.wait();
        lastQuietMs = timeline.nowMs();
      }
    }
    if (hasProgramFaults(plan)) await rest(SETTLE_MS);
    if (endsWhenMet && rounds >= ROUNDS_MAX && timeline.nowMs() - beganMs >= PATIENCE_MS) return;
    // The watch for --time begins only after the first round. It runs beside the later ones, and cuts them short.
    if (!hasProgram && rounds === 1) void untilTimeIsUp(stage).then(endFaults);
  }
}

/** Plans a round. `crash` comes first, and is left out once it has been met, since a restart may hide a bug. */
function planTurns({ met, plan }: Stage, random: Random): Turn[] {
  const turns = planRound(plan.faults, random).map((planned, at, all) => {
    const previous = all[at - 1];
    const previousEndMs = previous === undefined ? 0 : previous.startMs + previous.lastsMs;
    return { ...planned, restMs: planned.startMs - previousEndMs };
  });
  const crashes = turns.filter(({ nemesis }) => nemesis === CRASH);
  const others = turns.filter(({ nemesis }) => nemesis !== CRASH);
  return met.has(CRASH.name) ? others : [...crashes, ...others];
}

function untilTimeIsUp({ faultsOver, plan, timeline }: Stage): Promise<boolean> {
  const endMs = plan.timeMs ?? Infinity;
  return waitUntil(() => timeline.nowMs() >= endMs || faultsOver.aborted, { limitMs: Infinity });
}
