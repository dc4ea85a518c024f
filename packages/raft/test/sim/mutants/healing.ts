import { mutant, testedMutant } from "./mutant.js";
import type { Mutant } from "./mutant.js";

const TESTS = ["core/healing.test.js"];

/** Mutants of the rule for damaged stores (R26). */
export const HEALING_MUTANTS: readonly Mutant[] = [
  mutant(
    "R26",
    "snapshot below the log",
    "healing.ts",
    ["!state.isStoreDamaged || index < state.appliedIndex", "!state.isStoreDamaged"],
    "a snapshot that ends before the log begins takes the store's place",
  ),
  mutant(
    "R26",
    "snapshot ahead of the disk",
    "healing.ts",
    ["index < state.applyFrom && index <= state.outbox.durableIndex", "index < state.applyFrom"],
    "the store is ahead of the log after a crash",
  ),
  mutant(
    "R26",
    "snapshot ahead of the commit",
    "healing.ts",
    ["index < state.applyFrom && index <= state.outbox.durableIndex", "index <= state.outbox.durableIndex"],
    "the store contradicts entries that the log still has to give up",
  ),
  mutant(
    "R26",
    "damaged leader takes proposals",
    "propose.ts",
    ["  if (state.isStoreDamaged) {", "  if (state.isStoreDamaged && state.ticks < 0) {"],
    "a leader accepts writes that it cannot answer",
  ),
  mutant(
    "R26",
    "damaged server takes over",
    "leadership-transfer.ts",
    ["  if (state.isStoreDamaged) return;\n", ""],
    "leadership is handed to a server whose store is damaged",
  ),
  mutant(
    "R26",
    "damaged leader sends a snapshot",
    "snapshot.ts",
    ["withData && lacksData(state)", "withData && lacksData(state) && !state.isStoreDamaged"],
    "a damaged store is announced to a follower",
  ),
  testedMutant(
    "R26",
    "damaged server never campaigns",
    "election.ts",
    ["  if (!mayCampaign(state)) {", "  if (!mayCampaign(state) || state.isStoreDamaged) {"],
    "nobody is elected where the only whole store has the shorter log",
    TESTS,
  ),
  testedMutant(
    "R26",
    "one who declined is asked first",
    "leadership-transfer.ts",
    ["target.declinedTick = state.ticks;", "target.declinedTick = 0;"],
    "a damaged leader hands over to another damaged server for ever",
    TESTS,
  ),
  testedMutant(
    "R26",
    "restored leader leads on",
    "healing.ts",
    ['if (state.role === "leader") becomeFollower', 'if (state.role === "candidate") becomeFollower'],
    "a leader never applies the entry that opened its term",
    TESTS,
  ),
];
