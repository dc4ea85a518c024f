import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const healing = mutantsIn("core/healing.ts");
const propose = mutantsIn("core/propose.ts");
const leadershipTransfer = mutantsIn("core/leadership-transfer.ts");
const snapshot = mutantsIn("core/snapshot.ts");
const electionTested = mutantsIn("core/election.ts", "core/healing");
const leadershipTransferTested = mutantsIn("core/leadership-transfer.ts", "core/healing");
const healingTested = mutantsIn("core/healing.ts", "core/healing");

/** Mutants of the rule for damaged stores (R26). */
export const HEALING_MUTANTS: readonly Mutant[] = [
  healing("R26", "a snapshot that ends before the log begins takes the store's place", [
    "!state.isStoreDamaged || index < state.appliedIndex",
    "!state.isStoreDamaged",
  ]),
  healing("R26", "the store is ahead of the log after a crash", [
    "index < state.applyFrom && index <= state.outbox.durableIndex",
    "index < state.applyFrom",
  ]),
  healing("R26", "the store contradicts entries that the log still has to give up", [
    "index < state.applyFrom && index <= state.outbox.durableIndex",
    "index <= state.outbox.durableIndex",
  ]),
  propose("R26", "a leader accepts writes that it cannot answer", [
    "  if (state.isStoreDamaged) {",
    "  if (state.isStoreDamaged && state.ticks < 0) {",
  ]),
  leadershipTransfer("R26", "leadership is handed to a server whose store is damaged", [
    "  if (state.isStoreDamaged) return;\n",
    "",
  ]),
  snapshot("R26", "a damaged store is announced to a follower", [
    "withData && lacksData(state)",
    "withData && lacksData(state) && !state.isStoreDamaged",
  ]),
  electionTested("R26", "nobody is elected where the only whole store has the shorter log", [
    "  if (!mayCampaign(state)) {",
    "  if (!mayCampaign(state) || state.isStoreDamaged) {",
  ]),
  leadershipTransferTested("R26", "a damaged leader hands over to another damaged server for ever", [
    "target.declinedTick = state.ticks;",
    "target.declinedTick = 0;",
  ]),
  healingTested("R26", "a leader never applies the entry that opened its term", [
    'if (state.role === "leader") becomeFollower',
    'if (state.role === "candidate") becomeFollower',
  ]),
];
