// Deliberate bugs that random seeds must find. `file` is a path below `packages`.
import type { Mutant } from "@raftkv/kit";
import { READ_MUTANTS } from "./reads.js";

export const MUTANTS: readonly Mutant[] = [...READ_MUTANTS];
