import { mutant, mutantsIn, noticedBy } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const at = (file: string): string => `client/src/queue/worker/${file}.ts`;

export const QUEUE_MUTANTS: readonly Mutant[] = [
  mutant("C15", "a job ends without the compare on its claim", at("batcher"), [".if(this.#isAlive)", ""]),
  mutant("C15", "a job ends without the compare on its entry", at("held-job"), [
    "[this.#isUnchanged(), ...compares]",
    "reads",
  ]),
  mutant("C15", "a job ends although the handler's reads have changed", at("held-job"), [
    "[this.#isUnchanged(), ...compares]",
    "[this.#isUnchanged()]",
  ]),
  mutant("C15", "the loser of a claim runs the job too", at("claimed-jobs"), ["key !== claim.key", "false"]),
  mutant("C15", "a claim is deleted while it holds a job", at("claimed-jobs"), [
    "open: size + 1",
    "open: size",
  ]),
  mutant("C15", "the attempt of a dead worker is not counted", at("held-job"), [
    "failed: this.attempt, crashes: crashes + 1",
    "crashes: crashes + 1",
  ]),
  mutant("C17", "a job that has failed loses its priority", at("held-job"), [
    "{ ...this.stored.extras, stack: stackOf(error) }",
    "{ stack: stackOf(error) }",
  ]),
  mutant("C18", "a job that was claimed during a pause begins", at("worker-epoch"), [
    "this.#isPaused || this.#deadline !== null",
    "this.#deadline !== null",
  ]),
  mutant("C18", "a permanent error is retried", at("job-run"), [" || isPermanent(error)", ""]),
  mutant("C19", "every worker adds a schedule's job", at("schedule-runner"), [
    ".if(compare(key).modRevision.equals(modRevision))",
    "",
  ]),
  mutant("C19", "the missed times are not counted", at("schedule-runner"), [
    "scheduledAtMs, missed }",
    "scheduledAtMs }",
  ]),
  mutant("C19", "a change of a schedule sets its time back", "client/src/queue/schedules/schedules.ts", [
    ".if(compare(key).modRevision.equals(kv?.modRevision ?? 0))",
    "",
  ]),
  mutantsIn("client/src/recipes/stm.ts", "packages/client/test/queue/runs.ci.sim.test.ts")(
    "C21",
    "a finished run is discarded for another transaction",
    ["return turns.noteReads(prefix, attempt.reads);", "return true;"],
  ),
  // A job seldom becomes due during the one request that holds it back.
  ...noticedBy(
    "packages/client/test/queue/runs.ci.sim.test.ts",
    mutant("C21", "a job that has begun is promoted", "client/src/queue/changes.ts", [
      ".holderOf(entry.version) !== null",
      ".holderOf(name) !== null",
    ]),
  ),
  // The workload's workers lose their leases and die for many reasons, so it cannot ask that they never do.
  ...noticedBy(
    "packages/client/test/queue/blocking.ci.sim.test.ts",
    mutant(
      "C15",
      "a renewal waits for later turns of the event loop",
      "client/src/requests/lease-keeper.ts",
      ["this.dispatcher.flush();", ""],
    ),
    mutant("C15", "a lease counts as lost before the waiting replies are read", "client/src/model/lease.ts", [
      "wasAsking || renewals.mayHaveSaved(expiresAtMs, this.#marginMs)",
      "false",
    ]),
    mutant("C15", "handlers that block after their reads add up", "client/src/requests/dispatcher.ts", [
      "this.resumptions.isNeeded &&",
      "false &&",
    ]),
  ),
  ...noticedBy(
    "packages/client/test/queue/crashes.ci.sim.test.ts",
    mutant("C15", "a suspect has its last attempt beside other jobs", at("isolation"), [
      "if (spareAttempts <= 0) return ALONE;",
      "if (spareAttempts <= 0) return null;",
    ]),
  ),
  // A loser's claim seldom outlives its worker while the winner's handler still runs.
  ...noticedBy(
    "packages/client/test/queue/faults.ci.sim.test.ts",
    mutant("C15", "a dead worker's claim returns a job that it had lost", at("worker-epoch"), [
      "claims.heldBy(claim)",
      "claim.versions",
    ]),
  ),
  // The workload replaces its workers often, and a new worker finds the job before anybody misses it.
  ...noticedBy(
    "packages/client/test/queue/queue.ci.sim.test.ts",
    mutant("C15", "a worker overlooks a job whose delay ends behind its cursor", at("line-view"), [
      "else this.#expiredDelays.add(name);",
      "",
    ]),
  ),
  // The workload's handlers seldom outlast both their lease and the return of their job.
  ...noticedBy(
    "packages/client/test/queue/queue.ci.sim.test.ts",
    mutant("C15", "a handler is not told that its lease is lost", at("worker-epoch"), [
      "for (const run of this.#running.runs) run.abort(reason);",
      "",
    ]),
  ),
];
