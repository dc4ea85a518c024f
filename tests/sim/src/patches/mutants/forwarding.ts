// Bugs in forwarding and in etcd's API. The workload `etcd-model` finds them.
import { mutant } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const FORWARDER = "node/src/service/forward/forwarder.ts";
const ANSWERED = "node/src/service/forward/answered-writes.ts";
const SESSION = "node/src/service/forward/own-session.ts";
const WATCH_SET = "node/src/service/watch/watch-set.ts";
const STREAM = "etcd/src/watch/watch-stream.ts";

export const FORWARDING_MUTANTS: readonly Mutant[] = [
  mutant("C10", "a restarted member forgets the writes that it has answered", ANSWERED, [
    "index > 0 ? index : (group.firstReadIndex ?? Infinity);",
    "index;",
  ]),
  mutant("C10", "a read waits for the entry before its member's write", ANSWERED, [
    "return needed <= group.appliedIndex ||",
    "return needed <= group.appliedIndex + 1 ||",
  ]),
  mutant("C10", "a new watch does not wait for a restarted member", STREAM, [
    "const replay = this.#watches.replay();",
    "const replay = null;",
  ]),
  mutant("C10", "a new watch starts before a write that its member has answered", WATCH_SET, [
    "Math.max(watches.publishedRevision, answered.revision);",
    "watches.publishedRevision;",
  ]),
  mutant("C10", "a write that is forwarded again gets a new number", FORWARDER, [
    "if (call.session !== this.#session.id) this.#session.add(call);",
    "this.#session.remove(call); this.#session.add(call);",
  ]),
  mutant("C10", "a new leader serves its own waiting writes outside its session", FORWARDER, [
    "const place = number === 0 ? NO_SESSION : { session, number, answeredBelow, predecessor: 0 };",
    "const place = NO_SESSION;",
  ]),
  mutant("C10", "a member's session confirms writes that are still open", SESSION, [
    "return this.#answeredBelow;",
    "return Math.max(this.#answeredBelow, this.#next - 1);",
  ]),
  mutant("E1", "a range's count is cached without its revision", "etcd/src/kv/ranges.ts", [
    "`${revision} ${start.length} ${bounds}`",
    "`${start.length} ${bounds}`",
  ]),
  mutant("E1", "a range's header has the member's latest revision", "etcd/src/kv/ranges.ts", [
    "caller.member.header(scan.latestRevision) }),",
    "caller.member.header() }),",
  ]),
  mutant("E2", "a progress mark overtakes a watch that reads history", WATCH_SET, [
    'if (state !== "live") return null;',
    'if (state === "blocked") return null;',
  ]),
  mutant("E2", "a progress notification has the member's latest revision", STREAM, [
    "this.#answer({ header: member.header(revision), watch_id: watch.id });",
    "this.#answer({ header: member.header(), watch_id: watch.id });",
  ]),
  mutant("E2", "a pending progress request reports a revision before a new watch", STREAM, [
    "Math.max(wanted, opened);",
    "wanted;",
  ]),
];
