import type { Mark } from "./mark.js";

const FORWARDER = "node/src/service/forward/forwarder.ts";
const ANSWERED = "node/src/service/forward/answered-writes.ts";
const STREAM = "etcd/src/watch/watch-stream.ts";

export const FORWARDING_MARKS: readonly Mark[] = [
  {
    name: "a forwarded call is sent again",
    file: FORWARDER,
    before: "if (isRepeatable(call)) this.#toSend.push(call);",
  },
  {
    name: "a write that was sent again gets its result",
    file: FORWARDER,
    before: "this.answered.note(index,",
    when: "call.mayBeDone",
  },
  {
    name: "a forwarded call is refused for the time being",
    file: FORWARDER,
    before: "const isWorthRetrying =",
    when: 'code === "NOT_LEADER" || code === "UNAVAILABLE"',
  },
  {
    name: "a leader cannot tell the outcome of a forwarded write",
    file: FORWARDER,
    before: 'if (code === "OUTCOME_UNKNOWN" &&',
    when: 'code === "OUTCOME_UNKNOWN"',
  },
  {
    name: "a forwarded write ends with an unknown outcome",
    file: FORWARDER,
    before: "call.refused(call.mayBeDone ?",
    when: "call.mayBeDone",
  },
  {
    name: "a forwarder becomes the leader and serves its own retry",
    file: FORWARDER,
    before: 'this.#noteSent(call, "");',
    when: "call.mayBeDone",
  },
  {
    name: "a member's own session expires",
    file: FORWARDER,
    before: "if (this.#session?.id === call.session)",
  },
  {
    name: "a member's own session expires under a write that may be done",
    file: FORWARDER,
    before: "return call.mayBeDone && call instanceof WriteCall",
    when: "call.mayBeDone && call.session > 0 && call.session !== this.#session?.id",
  },
  {
    name: "forwarded calls need several frames",
    file: FORWARDER,
    before: "const frameCalls = calls.slice(from, to);",
    when: "from > 0",
  },
  {
    name: "a node stops with forwarded calls pending",
    file: FORWARDER,
    before: "this.#failMatching(() => true, STOPPING);",
    when: "this.#toSend.length + this.#inFlight.size > 0",
  },
  {
    name: "a read waits for a write that its member has answered",
    file: ANSWERED,
    before: "this.#waiters.push({ index: this.#index,",
    when: "this.#index > 0",
  },
  {
    name: "a watch waits for the writes from before a restart",
    file: ANSWERED,
    before: "const onLate = (): void =>",
  },
  {
    name: "a member does not apply its answered write in time",
    file: ANSWERED,
    before: "if (this.#mayServe(waiter.index))",
    when: "waiter.expiresAtMs <= nowMs && !this.#mayServe(waiter.index)",
  },
  {
    name: "a member without a leader shows state older than its answer",
    file: ANSWERED,
    before: "return needed <= group.appliedIndex",
    when: "index > group.appliedIndex && group.leader === null",
  },
  {
    name: "a watch starts ahead of its member's store",
    file: "node/src/service/watch/watch-set.ts",
    before: "const fromRevision = watch.fromRevision",
    when: "currentRevision > watches.publishedRevision",
  },
  {
    name: "a progress request waits for a watch's history",
    file: STREAM,
    before: "if (revision === null) return wanted.length === 0;",
    when: "revision === null && wanted.length > 0",
  },
  {
    name: "a watch response is sent in fragments",
    file: STREAM,
    before: "for (const [at, events] of fragments.entries())",
    when: "fragments.length > 1",
  },
  {
    name: "a range's count comes from the page before",
    file: "etcd/src/kv/ranges.ts",
    before: "return this.#counts.get(",
    when: "this.#counts.has(nameOf(range, revision))",
  },
];
