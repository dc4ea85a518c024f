import { mutant, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const at = (file: string): string => `client/src/queue/worker/${file}.ts`;

export const QUEUE_MUTANTS: readonly Mutant[] = [
  mutant("C15", "a job ends without the compare on its claim", at("batcher"), [".if(this.#isAlive)", ""]),
  mutant("C15", "a job ends without the compare on its entry", at("held-job"), [
    ".if(this.#isUnchanged(), ...reads)",
    ".if(...reads)",
  ]),
  mutant("C15", "a job ends although the handler's reads have changed", at("held-job"), [
    ".if(this.#isUnchanged(), ...reads)",
    ".if(this.#isUnchanged())",
  ]),
  mutant("C15", "the loser of a claim runs the job too", at("holdings"), ["key !== claim.key", "false"]),
  mutant("C15", "a claim is deleted while it holds a job", at("holdings"), ["open: size + 1", "open: size"]),
  mutant("C15", "the attempt of a dead worker is not counted", at("held-job"), [
    "{ ...this.stored, failed: this.attempt }",
    "this.stored",
  ]),
  // The workload's workers lose their leases and die for many reasons, so it cannot ask that they never do.
  ...noticedBy(
    "packages/client/test/queue/blocking.sim.test.ts",
    mutant(
      "C15",
      "a renewal waits for later turns of the event loop",
      "client/src/requests/lease-keeper.ts",
      ["this.#dispatcher.flush();", ""],
    ),
    mutant("C15", "a lease counts as lost before the waiting replies are read", "client/src/model/lease.ts", [
      "!hasReadReplies && renewals.mayHaveSaved(untilMs, this.#marginMs)",
      "false",
    ]),
    mutant("C15", "handlers that block after their reads add up", "client/src/requests/dispatcher.ts", [
      "this.resumptions.isNeeded &&",
      "false &&",
    ]),
  ),
  ...noticedBy(
    "packages/client/test/queue/crashes.sim.test.ts",
    mutant("C15", "a suspect has its last attempt beside other jobs", at("isolation"), [
      "if (spare <= 0) return ALONE;",
      "if (spare <= 0) return null;",
    ]),
  ),
  // A loser's claim seldom outlives its worker while the winner's handler still runs.
  ...noticedBy(
    "packages/client/test/queue/faults.sim.test.ts",
    mutant("C15", "a dead worker's claim returns a job that it had lost", at("shift"), [
      "claims.heldBy(claim)",
      "claim.versions",
    ]),
  ),
  // The workload replaces its workers often, and a new worker finds the job before anybody misses it.
  ...noticedBy(
    "packages/client/test/queue/queue.sim.test.ts",
    mutant("C15", "a worker overlooks a job whose delay ends behind its cursor", at("line-view"), [
      "else this.#released.add(name);",
      "",
    ]),
  ),
  // The workload's handlers seldom outlast both their lease and the return of their job.
  ...noticedBy(
    "packages/client/test/queue/queue.sim.test.ts",
    mutant("C15", "a handler is not told that its lease is lost", at("shift"), [
      "for (const run of this.#running.runs) run.abort(reason);",
      "",
    ]),
  ),
];
