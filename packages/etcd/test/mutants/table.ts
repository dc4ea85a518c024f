import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import { TRANSPORT_MUTANTS } from "./transport.js";

const ranges = mutantsIn("kv/ranges.ts", "services/kv");
const large = mutantsIn("kv/large-answers.ts", "services/large-answers");
const counts = mutantsIn("kv/ranges.ts", "services/kv");
const watches = mutantsIn("watch/watch-stream.ts", "services/watch");
const queue = mutantsIn("concurrency/queue.ts", "services/leases");
const gate = mutantsIn("gate.ts", "services/cluster");
const starting = (file: string) => mutantsIn(file, "services/starting");
const guarded = (file: string) => mutantsIn(file, "services/auth");
const lagging = (file: string) => mutantsIn(file, "services/lagging-member");

export const MUTANTS: readonly Mutant[] = [
  mutantsIn("api/local-member.ts", "services/reads")("E4", "a read does not wait for an election", [
    "!requiresLeader(call) &&",
    "requiresLeader(call) &&",
  ]),
  lagging("auth/login-gate.ts")("A2", "a member that did not catch up denies a call", [
    "catchUpError === null ? refusal",
    "catchUpError === null || auth.enabled ? refusal",
  ]),
  lagging("watch/watch-stream.ts")("A2", "a member that did not catch up cancels a watch", [
    "this.#create(request, true, lagError)",
    "this.#create(request, true, lagError && null)",
  ]),
  mutantsIn("api/lease-ids.ts", "services/lease-ids")(
    "C10",
    "a member that did not catch up shows a handle",
    ["refuse(ID_NOT_KNOWN)", "[refuse, ID_NOT_KNOWN]"],
  ),
  guarded("auth/login-gate.ts")("A1", "any user may do what is for root", [
    "auth.refusalOf(login, requirement)",
    'auth.refusalOf(login, "login")',
  ]),
  guarded("kv/one-key.ts")("A1", "a get is judged by another key", [
    "singleKey(this.#request.key)",
    'singleKey(Buffer.from("ann/"))',
  ]),
  guarded("lease/lease-service.ts")("A1", "a lease shows keys that the user may not read", [
    "isLarge: true, needs, run",
    'isLarge: true, needs: needs && "login", run',
  ]),
  guarded("lease/keep-alives.ts")("A1", "a deleted user keeps its leases alive", [
    "ownLink.as(login)",
    "ownLink.as(login && member.node.auth.own)",
  ]),
  ranges("E1", "a later page has the count of the first", ["count - takenCount);", "count);"]),
  counts("E1", "a count is taken from another revision", [
    "`${revision} ${start.length}",
    "`${start.length}",
  ]),
  ranges("E1", "a count leaves out what the bounds leave out", [
    "if (hasBounds(request)) return { more, count: await this.#count(scan, range) };",
    "",
  ]),
  large("E7", "a get behind a write is answered from before it", ['set(op, "after")', 'set(op, "before")']),
  large("E7", "a get between two writes is answered from behind both", [
    "else if (!writtenRanges.slice(at).some(isTouched))",
    "else",
  ]),
  watches("E2", "progress is told while a watch of the stream catches up", [
    "this.#watches.syncedRevision();",
    "this.#host.member.node.revision;",
  ]),
  watches("E2", "progress takes a watch back before its start", [
    "if (!this.#hasWatchStartingAfter(revision))",
    "",
  ]),
  watches("E2", "a revision is cut into several responses", [
    "if (moreOfRevision) return this.#measureIfLong(watch);",
    "",
  ]),
  mutantsIn("watch/long-revision.ts", "services/watch")(
    "E2",
    "a fragment within a long revision is marked as its last",
    ["!isLast || at <", "at <"],
  ),
  queue("E3", "a waiter whose lease has ended gets the lock", ["if (!isQueued) return null;", ""]),
  queue("E3", "a waiter that left keeps its place", [
    "await dequeue(caller.detached({ outlastsCall: true }), key, createRevision).catch(() => null);",
    "",
  ]),
  gate("E4", "every stream ends when no leader is known", [
    "if (requiresLeader(call)) this.#leaderRequiredStreams.add(call);\n    return open(call);",
    "this.#leaderRequiredStreams.add(call);\n    return open(call);",
  ]),
  starting("grpc/early-connections.ts")("E4", "a node that starts refuses the calls that come", [
    "if (this.#hasStarted) {",
    "if (this.#waiting.size === 0) {",
  ]),
  starting("etcd-api.ts")("E4", "a node that starts serves before it knows a leader", [
    'member.condition.calls !== "later"',
    'member.condition.calls === "later"',
  ]),
  starting("watch/watch-stream.ts")("E4", "a watch that wants no leader is told that there is none", [
    "statusOf(refusal, true)",
    "statusOf(refusal, false)",
  ]),
  ...TRANSPORT_MUTANTS,
];
