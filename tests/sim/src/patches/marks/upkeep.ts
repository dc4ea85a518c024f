// Members, hash checks, clocks, watches that are behind, and the ticker.
import type { Mark } from "./mark.js";

export const UPKEEP_MARKS: readonly Mark[] = [
  {
    name: "a new member becomes a learner",
    file: "node/src/group/members/plan.ts",
    before: 'const change: MemberChange = { kind: "addLearner"',
  },
  {
    name: "a learner is promoted",
    file: "node/src/group/members/members.ts",
    before: "this.#queue.push({ operation, requester: null",
    when: 'operation.kind === "promote"',
  },
  {
    name: "a leader hands over in order to be removed",
    file: "node/src/group/members/plan.ts",
    before: "if (id === own) return",
    when: "id === own",
  },
  {
    name: "a leader is deposed during a change of members",
    file: "node/src/group/members/members.ts",
    before: "request.requester?.refused(request.entry === null ? notLeader",
  },
  {
    name: "a removed member that still runs is refused",
    file: "node/src/peer/formation/formation.ts",
    before: "return refusal;",
    when: 'refusal.code === "REMOVED"',
  },
  {
    name: "a member with a wiped disk is refused",
    file: "node/src/peer/formation/formation.ts",
    before: "return refusal;",
    when: 'refusal.code === "IDENTITY_CHANGED"',
  },
  {
    name: "a witness leads and hands over",
    file: "raft/src/core/witness.ts",
    before: "startTransfer(state, voter, { commanded: false });",
    when: "isWitness(state, state.options.id)",
  },
  {
    name: "a hash check covers a later part of the keys",
    file: "node/src/group/replica/hash-checks.ts",
    before: "this.#latestCheck = check;",
    when: "continuesRound",
  },
  {
    name: "a member asks again for a missing hash",
    file: "node/src/group/replica/hash-checks.ts",
    before: "this.#sendHash(missing,",
    when: "missing.length > 0",
  },
  {
    name: "a leader's wall clock jumps",
    file: "node/src/group/time/cluster-clock.ts",
    before: "this.#ownClock.steadySinceMs = nowMs;",
    when: "this.#lastAgreedOffsetMs !== null",
  },
  {
    name: "no majority agrees on the time",
    file: "node/src/group/time/cluster-clock.ts",
    before: "this.#isAgreed = offsetMs !== null;",
    when: "offsetMs === null",
  },
  {
    name: "a watch catches up from the store",
    file: "node/src/service/watch/catching-up.ts",
    before: "this.#options.onCaughtUp(watcher);",
  },
  {
    name: "a watch needs a further chunk of history",
    file: "node/src/service/watch/catching-up.ts",
    before: "if (next <= this.#options.publishedRevision()) {",
    when: "next <= this.#options.publishedRevision()",
  },
  {
    name: "a sleeping ticker is woken",
    file: "node/src/scheduling/ticker.ts",
    before: "this.#clock.take(performance.now());",
  },
  {
    name: "a stalled process drops the ticks that it missed",
    file: "node/src/scheduling/ticker.ts",
    before: "return Math.min(dueTicks,",
    when: "dueTicks > this.ticksMax",
  },
  {
    name: "a joining node shortens its first election timeout",
    file: "node/src/group/open-group.ts",
    before: "const group = new Group(",
    when: 'record.start === "join" && restart.hardState.currentTerm === 0',
  },
];
