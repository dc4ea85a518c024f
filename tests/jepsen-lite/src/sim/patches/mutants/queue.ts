import { mutant, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const at = (file: string): string => `client/src/queue/${file}.ts`;

export const QUEUE_MUTANTS: readonly Mutant[] = [
  mutant("C15", "a job ends without the compare on its claim", at("job-run"), [
    ".if(compare(claimKey).modRevision.equals(revision), ...reads)",
    ".if(...reads)",
  ]),
  mutant("C15", "a job is claimed although another worker holds it", at("claim"), [
    ".if(...isFree)",
    ".if(written.greaterThan(0))",
  ]),
  mutant("C15", "a job ends although the handler's reads have changed", at("job-run"), [
    ".if(compare(claimKey).modRevision.equals(revision), ...reads)",
    ".if(compare(claimKey).modRevision.equals(revision))",
  ]),
  // The workload replaces its workers often, which frees a forgotten claim before anybody misses it.
  ...noticedBy(
    "packages/client/test/queue/queue.sim.test.ts",
    mutant("C15", "a worker forgets a claim whose reply was lost", at("claim"), [
      "wasInDoubt ||= isInDoubt;",
      "",
    ]),
  ),
  mutant("C15", "a worker overlooks a job that returns behind its cursor", at("backlog"), [
    '(prefix === due) === (kind === "put")',
    'prefix === due && kind === "put"',
  ]),
  mutant("C15", "a handler is not told that its lease is lost", at("shift"), [
    "for (const run of this.#held.values()) run.abort(reason);",
    "",
  ]),
];
