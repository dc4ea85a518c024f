import type { Mutant } from "@raftkv/kit";
import { ELECTION_MUTANTS } from "./elections.js";
import { HEALING_MUTANTS } from "./healing.js";
import { LOG_MUTANTS } from "./log.js";
import { MEMBER_MUTANTS } from "./members.js";
import { READ_MUTANTS } from "./reads.js";
import { RECYCLING_MUTANTS } from "./recycling.js";
import { REPLICATION_MUTANTS } from "./replication.js";

/** The mutants of the core and the log, in the order of the rules. */
export const MUTANTS: readonly Mutant[] = [
  ...ELECTION_MUTANTS,
  ...REPLICATION_MUTANTS,
  ...READ_MUTANTS,
  ...MEMBER_MUTANTS,
  ...HEALING_MUTANTS,
  ...LOG_MUTANTS,
  ...RECYCLING_MUTANTS,
];
