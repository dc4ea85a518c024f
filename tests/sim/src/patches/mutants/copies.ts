// Bugs in the copying of a store's files. They show only beside damage, or during a long verification.
import type { Mutant } from "@raftkv/kit";

const tests = ["packages/node/test/group/snapshot/copies.ci.sim.test.ts"];
const RECEIVER = "node/src/group/snapshot/receiver.ts";

export const COPY_MUTANTS: readonly Mutant[] = [
  {
    rule: "S22",
    says: "a copy is installed without a look at its records",
    file: "store/src/copy/copy-writer.ts",
    original: "await verifyRecords(location, checkpoint, this.#options);",
    replacement: "",
    tests,
  },
  {
    rule: "S22",
    says: "files are asked for again after a damaged copy",
    file: RECEIVER,
    original: "TAKES_RECORDS : TAKES_FILES",
    replacement: "TAKES_FILES : TAKES_FILES",
    tests,
  },
  {
    rule: "S22",
    says: "a member is silent while it verifies a copy",
    file: RECEIVER,
    original: "nowMs;\n      return this.#acknowledge(incoming);",
    replacement: "nowMs;\n      return;",
    tests,
  },
  {
    rule: "S22",
    says: "the marker of 0.9.0 is removed without a look at the records",
    file: "store/src/copy/verify-copy.ts",
    original: "await verifyRecords(location, checkpoint, options);",
    replacement: "",
    tests,
  },
  {
    rule: "S22",
    says: "a member that awaits a snapshot counts as a spare store",
    file: "node/src/service/vitals/vitals-exchange.ts",
    original: "!receivers.includes(one.name) && hasVerifiedStore(one)",
    replacement: "!one.witness && !one.healing",
    tests,
  },
];
