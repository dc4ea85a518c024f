import { mutant, mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const CANDIDATE = "client/src/recipes/candidate.ts";
const DISPATCHER = "client/src/requests/dispatcher.ts";
const MIRROR = "client/src/mirror/mirror.ts";
const RELAY_TEST = "packages/client/test/transport/relay.ci.sim.test.ts";

export const CLIENT_MUTANTS: readonly Mutant[] = [
  mutant("F6", "a mirror skips a put to reach a revision", MIRROR, [
    "if (entries.length > 0) return null;",
    "",
  ]),
  mutant("F6", "a mirror's watch starts at the current revision", MIRROR, [
    "fromRevision: this.#revision + 1,",
    "",
  ]),
  mutant("C1", "a write without a session is resent after its connection broke", DISPATCHER, [
    "if (request.isRepeatable) this.#resend(request);",
    "if (!request.ended) this.#resend(request);",
  ]),
  mutant("F3", "a write whose reply was lost is resent in a new session", "client/src/requests/retry.ts", [
    'if (state.hasLostReply) return { kind: "unknown" };',
    "",
  ]),
  mutant("F3", "a session forgets the result of its oldest unanswered write", "fsm/src/state/sessions.ts", [
    "const recordedResult = results.get(number);",
    "const recordedResult = number > answeredBelow ? results.get(number) : null;",
  ]),
  mutant("F6", "a watch that moves resumes at the new node's revision", "client/src/watch/watch-feed.ts", [
    "if (this.nextRevision === 0) this.nextRevision = revision + 1;",
    "this.nextRevision = Math.max(this.nextRevision, revision + 1);",
  ]),
  mutant("F6", "only the first watch of a broken connection moves", "client/src/watch/watch-set.ts", [
    "      this.#unregister(watch);\n      this.#register(watch);\n",
    "      this.#unregister(watch);\n      return this.#register(watch);\n",
  ]),
  mutant(
    "F5",
    "a lease's time counts from the reply to its keep-alive",
    "client/src/requests/lease-keeper.ts",
    ["this.#answered(leases, sentAt,", "this.#answered(leases, performance.now(),"],
  ),
  mutant("F5", "a waiter takes the lock when the waiter before it gives up", CANDIDATE, [
    "      signal.throwIfAborted();\n",
    "      return signal.throwIfAborted();\n",
  ]),
  {
    ...mutant("C22", "a view without the candidate's own entry grants the lock", CANDIDATE, [
      "!view.hasOwn || ",
      "",
    ]),
    tests: ["packages/client/test/recipes/round-trips.ci.sim.test.ts"],
  },
  mutantsIn("client/src/channel.ts", RELAY_TEST)(
    "C13",
    "the watches of a relay are not moved when the relay breaks",
    [
      "dispatcher.lost(connection, error);\n",
      "dispatcher.lost(connection, error);\nif (connection.isRelayed) return;\n",
    ],
  ),
];
