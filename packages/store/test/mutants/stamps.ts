import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const inCheckpointer = mutantsIn("checkpoint/checkpointer.ts", "stamps");

export const MUTANTS_OF_STAMPS: readonly Mutant[] = [
  inCheckpointer("S16", "the checkpoint is not rewritten before the first stamp", [
    "    if (stamped !== null) await this.#orFail(() => writeCheckpoint(fileSystem, directory, stamped));\n",
    "    void [fileSystem, directory];\n",
  ]),
  inCheckpointer("S16", "every checkpoint has the format of stamps", [
    "return this.isStamped ? {",
    "return generation > 0 ? {",
  ]),
  inCheckpointer("S16", "a restart forgets the format of stamps", [
    "this.isStamped = recorded?.isStamped === true;",
    "this.isStamped = false;",
  ]),
  mutantsIn("store.ts", "stamps")("S17", "a snapshot has stamps although none are asked for", [
    "withStamps && this.isStamped",
    "withStamps || this.isStamped",
  ]),
  mutantsIn("snapshot/snapshot-records.ts", "stamps")("S17", "a snapshot of format 1 has stamps", [
    "key[0] === CHANGE && !this.#isStamped",
    "key[0] === CHANGE && !this.#isStamped && key.length < 0",
  ]),
  mutantsIn("snapshot/snapshot-check.ts", "stamps")(
    "S17",
    "a store from a snapshot with stamps has format 6",
    ["return isStamped ? { ...head, isStamped } : head;", "return isStamped ? { ...head } : head;"],
  ),
];
