// An "attempt" is one call that writes, and the page gives each a random number. If its reply is lost, the write may
// still be on its way, so a read alone cannot show that it was not made. The page first calls `settle`.
import type { ServerResponse } from "node:http";
import type { Service } from "@raftkv/node";
import { defineCall } from "../call.js";
import type { ConsoleUser } from "../console-user.js";
import { Refusal } from "../replies.js";

const REMEMBERED_MAX = 10_000;

/** Each node's latest attempts, oldest first. One that is still running has its user. */
const attemptsByNode = new WeakMap<Service, Map<number, ConsoleUser | null>>();

function attemptsOf({ service }: ConsoleUser): Map<number, ConsoleUser | null> {
  const attempts = attemptsByNode.get(service) ?? new Map<number, ConsoleUser | null>();
  attemptsByNode.set(service, attempts);
  while (attempts.size > REMEMBERED_MAX) attempts.delete(attempts.keys().next().value as number);
  return attempts;
}

/** @throws {Refusal} OUTCOME_UNKNOWN if the attempt has been settled, or a browser or proxy has sent it before. */
export function beginAttempt(user: ConsoleUser, response: ServerResponse): void {
  const attempt = Number(response.req.headers["raftkv-attempt"]);
  if (Number.isNaN(attempt)) return;
  const attempts = attemptsOf(user);
  if (attempts.has(attempt)) throw new Refusal("OUTCOME_UNKNOWN", "this request came twice, or too late");
  attempts.set(attempt, user);
  response.once("close", () => attempts.set(attempt, null));
}

/**
 * Returns once the attempt has either taken effect or never will. It names the node for which that holds.
 * The exception is a write that the node sent to the leader before a restart, and that the network still holds.
 */
const settle = defineCall({
  kind: "write",
  takes: { attempt: "count" },
  async run(user, { attempt }) {
    const attempts = attemptsOf(user);
    attempts.get(attempt)?.abandon();
    attempts.set(attempt, null);
    // This write changes nothing, but it goes through the log behind whatever the attempt has already passed on.
    await user.write({ kind: "txn", compares: [], then: [], else: [] }, "txn");
    return { node: user.service.options.name };
  },
});

export const ATTEMPT_CALLS = { settle };
