// The controls are the only tests that quote the source, so keep them to 60. `npm run mutants` draws other bugs.
import type { Control } from "./control.js";
import { IN_THE_CORE } from "./in-the-core.js";
import { IN_WHOLE_NODES } from "./in-whole-nodes.js";
import { ON_PROCESSES } from "./on-processes.js";
import { UNDER_BENCH } from "./under-bench.js";

export const CONTROLS: readonly Control[] = [
  ...IN_THE_CORE,
  ...IN_WHOLE_NODES,
  ...UNDER_BENCH,
  ...ON_PROCESSES,
];
