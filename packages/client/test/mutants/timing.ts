import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

/** These errors show only after a stall or at a deadline, so they also prove that the tests' clock imitates those. */
export const TIMING_MUTANTS: readonly Mutant[] = [
  mutantsIn("recipes/candidate.ts", "recipes/locks")(
    "F5",
    "a lock is returned although its lease ran out in a stall",
    [" || entry.lease.remainingMs === 0", ""],
  ),
  mutantsIn("recipes/candidate.ts", "recipes/locks")(
    "C4",
    "a lock that is aborted as its turn comes stays held",
    ["    cancellation.signal.throwIfAborted();", ""],
  ),
  mutantsIn("requests/timeouts.ts", "requests/outcome")(
    "C1",
    "a deadline passes over a reply that is waiting to be read",
    ["this.#immediate = setImmediate(() => this.#fire(now));", "this.#fire(now);"],
  ),
  mutantsIn("requests/timeouts.ts", "requests/outcome")(
    "C1",
    "a short deadline waits for the timer of a longer one",
    ["item.dueAt < this.#armedFor", "this.#timer === null"],
  ),
  mutantsIn("transport/silence-detector.ts", "transport/endpoints")(
    "C5",
    "a client blames the node for its own stall",
    ["this.heard(late > this.#everyMs ? now : Math.min(now, this.#heardAt + late));", ""],
  ),
  mutantsIn("connect.ts", "transport/endpoints")(
    "R25",
    "connect waits for silent endpoints until its deadline",
    ["giveUpAfter(waitMs, succeed)", "giveUpAfter(settings.timeoutMs, succeed)"],
  ),
  mutantsIn("model/lease.ts", "lease-margin")("F5", "a failed renewal is repeated only after the loss", [
    "Math.min(this.ttlMs / 10, this.#msUntilLost / 4)",
    "this.ttlMs / 10",
  ]),
  mutantsIn("base/give-up.ts", "stalls")("C1", "a wait gives up before the sockets are read", [
    "lastRead = setImmediate(giveUp);",
    "giveUp();",
  ]),
  mutantsIn("model/lease.ts", "stalls")(
    "F5",
    "a lease is lost although its renewal's reply is waiting to be read",
    ["!hasReadReplies && (", "hasReadReplies && ("],
  ),
  mutantsIn("recipes/registration.ts", "stalls")(
    "C24",
    "a registration counts as present after a stall beyond its TTL",
    ["(this.#lease?.remainingMs ?? 0) > 0", "this.#lease?.signal.aborted === false"],
  ),
  mutantsIn("requests/session-keeper.ts", "stalls")(
    "C1",
    "a session's TTL counts from the reply that opened it",
    ["new Session(session, ttlMs, startedAt)", "new Session(session, ttlMs, performance.now())"],
  ),
  mutantsIn("model/lease.ts", "stalls")("C23", "a release trusts a renewal that was never answered", [
    "!wasSafe || ",
    "",
  ]),
  mutantsIn("queue/worker/starter.ts", "queue/blocked")(
    "C15",
    "a job starts under a lease that ran out in a stall",
    ["lease.remainingMs <= leftMsMin", "lease.signal.aborted"],
  ),
  mutantsIn("queue/worker/starter.ts", "queue/blocking")(
    "C15",
    "a job starts under a lease that is half spent",
    ["lease.remainingMs <= leftMsMin", "lease.remainingMs <= 0"],
  ),
];
