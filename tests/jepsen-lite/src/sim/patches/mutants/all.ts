// Deliberate bugs that random seeds must find. `file` is a path below `packages`.
import type { Mutant } from "@raftkv/kit";

export const MUTANTS: readonly Mutant[] = [];
