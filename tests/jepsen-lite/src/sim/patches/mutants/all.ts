// Deliberate bugs that random seeds must find. `file` is a path below `packages`.
import type { Mutant } from "@raftkv/kit";
import { CLIENT_MUTANTS } from "./clients.js";
import { READ_MUTANTS } from "./reads.js";
import { USER_MUTANTS } from "./users.js";

export const MUTANTS: readonly Mutant[] = [...CLIENT_MUTANTS, ...READ_MUTANTS, ...USER_MUTANTS];
