// Deliberate bugs that random seeds must find. `file` is a path below `packages`.
import type { Mutant } from "@raftkv/kit";
import { AUTO_MUTANTS } from "./auto.js";
import { AVAILABILITY_MUTANTS } from "./availability.js";
import { BACKUP_MUTANTS } from "./backup.js";
import { CALL_MUTANTS } from "./calls.js";
import { CLIENT_MUTANTS } from "./clients.js";
import { COPY_MUTANTS } from "./copies.js";
import { FORWARDING_MUTANTS } from "./forwarding.js";
import { PAST_MUTANTS } from "./past.js";
import { QUEUE_MUTANTS } from "./queue.js";
import { READ_MUTANTS } from "./reads.js";
import { RELEASE_MUTANTS } from "./releases.js";
import { SPACE_MUTANTS } from "./space.js";
import { STATE_MUTANTS } from "./state.js";
import { UPKEEP_MUTANTS } from "./upkeep.js";
import { USER_MUTANTS } from "./users.js";

export const MUTANTS: readonly Mutant[] = [
  ...FORWARDING_MUTANTS,
  ...CLIENT_MUTANTS,
  ...CALL_MUTANTS,
  ...QUEUE_MUTANTS,
  ...READ_MUTANTS,
  ...SPACE_MUTANTS,
  ...STATE_MUTANTS,
  ...USER_MUTANTS,
  ...UPKEEP_MUTANTS,
  ...AUTO_MUTANTS,
  ...AVAILABILITY_MUTANTS,
  ...COPY_MUTANTS,
  ...PAST_MUTANTS,
  ...BACKUP_MUTANTS,
  ...RELEASE_MUTANTS,
];
