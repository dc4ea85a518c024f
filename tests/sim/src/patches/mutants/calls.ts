// Bugs in the calls and options that few workloads use.
import { mutant, mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const CANDIDATE = "client/src/recipes/candidate.ts";
const LINE = "client/src/recipes/waiting-line.ts";
const REGISTRATION = "client/src/recipes/registration.ts";

export const CALL_MUTANTS: readonly Mutant[] = [
  mutant("F9", "a touch empties the value", "client/src/model/operations.ts", [
    "toTtlMs(ttlSeconds), keepValue: true }",
    "toTtlMs(ttlSeconds), keepValue: false }",
  ]),
  mutant("F9", "the client drops keepTtl", "client/src/model/operations.ts", [
    "keepLease: true,",
    "keepLease: false,",
  ]),
  mutant("F9", "a put with keepTtl ends the time to live", "fsm/src/apply/key-writes.ts", [
    "if (extra.keepLease) lease = previousVersion.lease;",
    "",
  ]),
  mutant("F9", "timeToLive counts from the last entry", "node/src/native/reads/reads.ts", [
    "dueMs - group.logTimeMs - machine.calendar.skippedMs",
    "dueMs - machine.logTimeMs - machine.calendar.skippedMs",
  ]),
  mutant("A3", "the permission to append does not allow an append", "fsm/src/auth/rights.ts", [
    'keysWith("append", "write", "readwrite")',
    'keysWith("write", "readwrite")',
  ]),
  mutant("A3", "the permission to append allows a change of the stream", "fsm/src/auth/rights.ts", [
    "this.writable.covers(streamRange(name))",
    "this.#appendable.covers(streamRange(name))",
  ]),
  mutantsIn(LINE, "packages/client/test/recipes/lines.ci.sim.test.ts")(
    "C22",
    "a candidate overlooks older entries with higher keys",
    ["isLastBlocker, end, hasOwn", "isLastBlocker, end: keyAfter(Buffer.from(own?.key ?? '')), hasOwn"],
  ),
  mutant("C22", "a data key counts as an entry", LINE, [
    "return namesLease(text.slice(this.prefix.length), lease);",
    "return /^-?[0-9a-f]+$/.test(text.slice(this.prefix.length));",
  ]),
  mutant("C23", "a holder does not check its entry", CANDIDATE, [
    "    checkWithRenewals(client, place);\n",
    "",
  ]),
  mutant("C23", "a waiter sleeps through a put over its predecessor", CANDIDATE, [
    "kv !== null && queue.isEntry(kv)",
    "kv !== null",
  ]),
  mutant("C24", "two instances fight over their key", REGISTRATION, [
    "      this.#takesBelow = Math.min(this.#takesBelow, lease.id);\n",
    "",
  ]),
  mutant("C24", "a registration leaves its key to a put without a lease", REGISTRATION, [
    "kv.lease !== 0 && kv.lease !== lease.id && kv.lease >= this.#takesBelow",
    "kv.lease !== lease.id && (kv.lease === 0 || kv.lease >= this.#takesBelow)",
  ]),
  mutant("F6", "an observer misses the revision after its read", "client/src/recipes/election.ts", [
    "fromRevision: revision + 1",
    "fromRevision: revision + 2",
  ]),
  mutant("S8", "a range ends at a stream in its middle", "client/src/kv/range-query.ts", [
    "page.more && resumeAfter !== null",
    "page.more && resumeAfter !== null && !endsInStream",
  ]),
];
