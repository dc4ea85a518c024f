import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const TESTS = "group/healing/lost-files";
const healing = mutantsIn("group/healing/healing.ts", TESTS);

export const LOST_FILES: readonly Mutant[] = [
  healing("S23", "an error that may pass is recorded as damage", [
    "isUnreadable(damage) || ",
    "!isUnreadable || ",
  ]),
  healing("S23", "a store that is readable again waits for ever", [
    "nowMs >= this.#rereadAtMs",
    "this.#rereadAtMs < 0",
  ]),
  mutantsIn("group/replica/recovery.ts", TESTS)("W16", "a checkpoint is written without the log", [
    "await log.verifyPlace()",
    "null",
  ]),
];
