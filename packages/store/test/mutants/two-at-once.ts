import { mutant, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** Errors that show only where there are two of something: two readers, holds, snapshots or earlier stores. */
export const MUTANTS_OF_TWO: readonly Mutant[] = [
  ...noticedBy(
    "read/several-readers",
    mutant("S8", "a newer reader lets history be collected under an older one", "read/revision-pins.ts", [
      "this.#lowest = Math.min(this.#lowest, revision);",
      "this.#lowest = revision;",
    ]),
    mutant(
      "S8",
      "the end of a reader lets history be collected under the older of two others",
      "read/revision-pins.ts",
      ["lowest = Math.min(lowest, revision);", "lowest = revision;"],
    ),
    mutant("S8", "the first of two readers of one revision lets go of it for both", "read/revision-pins.ts", [
      "      if (!this.#pins.delete(pin)) return;\n",
      "      for (const other of this.#pins) if (other.revision === revision) this.#pins.delete(other);\n",
    ]),
    mutant("S8", "a page that is being read has no hold of its own", "readable-store.ts", [
      "      this.assertServing();\n      return this.#readPinned(revision, () => readRange(this.parts, query, revision));",
      "      this.assertServing();\n      return readRange(this.parts, query, revision);",
    ]),
    mutant(
      "S8",
      "what was removed is merged when the first of two snapshots is closed",
      "read/revision-pins.ts",
      ["this.#snapshots -= 1;", "this.#snapshots = 0;"],
    ),
  ),
  ...noticedBy(
    "disk/old-generations",
    mutant(
      "S10",
      "a second earlier store stays when the first cannot be removed",
      "disk/old-generations.ts",
      ["        onNotRemoved(error as Error);\n", "        onNotRemoved(error as Error);\n        return;\n"],
    ),
  ),
];
