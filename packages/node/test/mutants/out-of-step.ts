import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const parts = mutantsIn("group/group-parts.ts", "group/between-turns");
const members = mutantsIn("group/members/members.ts", "group/between-turns");
const lagging = (file: string) => mutantsIn(file, "service/forward/lagging-follower");
const forwarder = mutantsIn("service/forward/forwarder.ts", "service/forward/answered-writes");

/** Errors that join the core's present with the log's past, or that go on after a timeout as if the wait had been met. */
export const OUT_OF_STEP: readonly Mutant[] = [
  parts("R28", "a get is judged by the core's commit index and the entries of the turn before", [
    "commitIndex: () => applier.commitIndex,",
    "commitIndex: () => Math.max(applier.commitIndex, raft.commitIndex) as LogIndex,",
  ]),
  members("C1", "a late change of the members that the core has appended is refused as not done", [
    'request.doing === "transfer" ? unavailable(',
    "request.entry === null ? unavailable(",
  ]),
  members("C1", "a change of the members that a snapshot has replaced is told as done", [
    "if (committedTerm === request.entry.term)",
    "if (committedTerm === null || committedTerm === request.entry.term)",
  ]),
  lagging("service/forward/answered-writes.ts")(
    "C10",
    "a read whose time is over is served without the write",
    ["waiter.onLate();", "waiter.onApplied();"],
  ),
  lagging("service/forward/answered-writes.ts")(
    "C10",
    "a restarted member forgets the writes that it answered",
    ["(group.firstReadIndex ?? Infinity)", "0"],
  ),
  lagging("service/node-service.ts")("C10", "a snapshot lacks a write that its member has answered", [
    "if (!(await this.#waitForAnsweredWrites())) return NOT_SHOWN;",
    "if (this.#waitForAnsweredWrites() === null) return NOT_SHOWN;",
  ]),
  forwarder("C10", "a write is told as done by a member that has not applied it in time", [
    "this.#stopped ? succeed()",
    "this.#leader !== null ? succeed()",
  ]),
  lagging("native/watches.ts")("A2", "a member that did not catch up denies a watch for good", [
    "if (unconfirmedRefusal !== null && isDenied())",
    "if (unconfirmedRefusal !== null && !isDenied())",
  ]),
  lagging("auth/http-guard.ts")("A2", "a member that did not catch up denies a page", [
    "if (catchUpRefusal !== null && authority.authorize(login, need) !== null) return catchUpRefusal;",
    "if (catchUpRefusal !== null && authority.authorize(login, need) === null) return catchUpRefusal;",
  ]),
];
