import type { Mark } from "./mark.js";

const DISPATCHER = "client/src/requests/dispatcher.ts";
const WATCH_SET = "client/src/watch/watch-set.ts";
const AUTHORITY = "node/src/auth/authority.ts";
const SESSIONS = "fsm/src/state/sessions.ts";

/** The rare branches of the client library, of sessions and of authentication. */
export const CLIENT_MARKS: readonly Mark[] = [
  {
    name: "a write moves from a former leader",
    file: DISPATCHER,
    before: "if (!request.call.isWrite) request.id = 0;",
    when: "request.call.isWrite",
  },
  {
    name: "a write without a session loses its connection",
    file: DISPATCHER,
    before: "if (request.isRepeatable) this.#resend(request);",
    when: "!request.isRepeatable",
  },
  { name: "a batch waits for its predecessor", file: DISPATCHER, before: "after.waiter = request;" },
  { name: "a write moves to a new session", file: DISPATCHER, before: "leaveSession(request);\n" },
  {
    name: "a session expires under a write whose reply was lost",
    file: "client/src/requests/retry.ts",
    before: 'if (state.hasLostReply) return { kind: "unknown" };',
    when: "state.hasLostReply",
  },
  {
    name: "a client asks whether its session still exists",
    file: "client/src/requests/session-keeper.ts",
    before: "this.#opening = this.#transport.start(",
    when: "sessionToConfirm !== null",
  },
  {
    name: "a retry gets the stored result",
    file: SESSIONS,
    before: "if (recordedResult !== null) return recordedResult;",
    when: "recordedResult !== null",
  },
  { name: "a watch pauses for a slow reader", file: WATCH_SET, before: "watch.isPaused = true;" },
  { name: "a watch's registration is retried", file: WATCH_SET, before: "watch.failures += 1;" },
  {
    name: "a lease is renewed because its grant was slow",
    file: "client/src/requests/lease-keeper.ts",
    before: "const leftMs = Math.max(",
  },
  {
    name: "a lease is lost for lack of a renewal",
    file: "client/src/model/lease.ts",
    before: "const message = `lease ${this.id} was not kept",
  },
  {
    name: "a waiter for a lock takes up its old lease",
    file: "client/src/recipes/leased-keys.ts",
    before: "return await client.attachLease(",
  },
  {
    name: "a client renews its ticket",
    file: "client/src/requests/logins.ts",
    before: "if (connection !== null) void this.logIn(",
  },
  {
    name: "a login fails under a write whose reply was lost",
    file: DISPATCHER,
    before: "const delayMs = afterLoginMs(",
    when: "failure !== null && request.hasLostReply",
  },
  {
    name: "a ticket is newer than the node's users",
    file: AUTHORITY,
    before: "return this.isAhead(ticket) ||",
    when: "this.isAhead(ticket)",
  },
  {
    name: "a node cannot catch up before it denies",
    file: AUTHORITY,
    before: "this.#hasEverCaughtUp ||= isConfirmed;",
    when: "isLate",
  },
  {
    name: "a retry's result is withheld after a revocation",
    file: "fsm/src/auth/authorize-entry.ts",
    before: 'return { kind: "notKept", revision:',
  },
  {
    name: "a session is refused to another user",
    file: "fsm/src/auth/authorize-entry.ts",
    before: "if (session.owner !== 0) return",
    when: "session.owner !== 0 && session.owner !== requester",
  },
  {
    name: "a new key takes a lease from a user",
    file: "fsm/src/auth/lease-guard.ts",
    before: "if (passed !== undefined && !passed",
    when: "passed?.every(mayWrite) === false",
  },
  {
    name: "a watch loses its permission",
    file: "node/src/service/watch/watches.ts",
    before: "watcher.denied(denial);",
  },
];
