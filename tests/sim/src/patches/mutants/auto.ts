// Bugs in forming and replacing with --auto. Seeds never destroy a majority or change a node's settings, so the bugs
// that show only then name a test.
import type { Mutant } from "@raftkv/kit";

const FORMING = ["packages/node/test/peer/auto-forming.sim.test.ts"];
const REPLACEMENT = ["packages/node/test/group/members/replacement.sim.test.ts"];
const WHICH_CLUSTER = ["packages/node/test/peer/which-cluster.sim.test.ts"];

export const AUTO_MUTANTS: readonly Mutant[] = [
  {
    rule: "R31",
    says: "an empty node refuses the members of an existing cluster instead of joining it",
    file: "node/src/peer/founding.ts",
    original: "if (!isEmpty || peer.clusterId === null",
    replacement: "if (isEmpty || peer.clusterId !== null",
  },
  {
    rule: "R31",
    says: "empty nodes form a cluster although one listed member has not answered",
    file: "node/src/peer/formation.ts",
    original: "this.missing.length === 0",
    replacement: "this.missing.length <= (this.#founding === null ? 0 : 1)",
    tests: FORMING,
  },
  {
    rule: "R31",
    says: "a founder that has given up adopts the cluster of any caller",
    file: "node/src/peer/founding.ts",
    original: "return !this.hasGivenUp(record);",
    replacement: "return true;",
    tests: FORMING,
  },
  {
    rule: "R31",
    says: "a node with --cluster-id helps to form a cluster",
    file: "node/src/peer/formation.ts",
    original: "this.#options.clusterId ?? this.record.rejoins",
    replacement: "this.record.rejoins",
    tests: FORMING,
  },
  {
    rule: "R31",
    says: "a node that refuses a cluster reports that cluster's promise to replace it",
    file: "node/src/peer/standing.ts",
    original: "return refusedAtMs > sinceMs && this.#welcomedAtMs <= sinceMs;",
    replacement: "return false;",
    tests: FORMING,
  },
  {
    rule: "R33",
    says: "a founder with --init forgets a caller that has fallen silent",
    file: "node/src/peer/callers.ts",
    original: " && this.names.length === 0",
    replacement: "",
    tests: WHICH_CLUSTER,
  },
  {
    rule: "R33",
    says: "a node that lists only itself forms a cluster without listening",
    file: "node/src/peer/formation.ts",
    original: "if (listensFirst) this.callers.listen();",
    replacement: "",
    tests: WHICH_CLUSTER,
  },
  {
    rule: "R33",
    says: "founders with --init form a cluster while members call them",
    file: "node/src/peer/formation.ts",
    original: "this.callers.called(peer);",
    replacement: "",
    tests: WHICH_CLUSTER,
  },
  {
    rule: "R33",
    says: "an empty node ignores its --cluster-file",
    file: "node/src/peer/formation.ts",
    original: "this.#hadCluster = hasHadCluster(options);",
    replacement: "this.#hadCluster = false;",
  },
  {
    rule: "R33",
    says: "a node with a --cluster-file helps others to form a cluster",
    file: "node/src/peer/check-peer.ts",
    original: "if (lostCluster !== null && peer.clusterId === null)",
    replacement: "if (lostCluster === peer.name)",
    tests: WHICH_CLUSTER,
  },
  {
    rule: "R30",
    says: "silence alone gets a member replaced",
    file: "node/src/group/members/automatic-changes.ts",
    original: "this.#isSilent(id, view) && this.#places.successorOf(name) !== null",
    replacement: "this.#isSilent(id, view)",
  },
  {
    rule: "R30",
    says: "the log does not record that a replaced voter's successor is to vote",
    file: "node/src/group/members/plan.ts",
    original: "willVote: votes || entry.willVote }",
    replacement: "willVote: entry.willVote }",
  },
  {
    rule: "R30",
    says: "a second voter is replaced while the first one's successor is catching up",
    file: "node/src/group/members/plan.ts",
    original: "if (joining !== undefined) {",
    replacement: "if (joining?.name === name) {",
    tests: REPLACEMENT,
  },
  {
    rule: "R30",
    says: "a replacement leaves half of the voters witnesses",
    file: "node/src/group/members/plan.ts",
    original: "riskOf(voters, witnesses(view), true, view)",
    replacement: "riskOf(voters, [], true, view)",
    tests: REPLACEMENT,
  },
  {
    rule: "R32",
    says: "a damaged log is moved aside without a majority of the others",
    file: "node/src/peer/roll-call.ts",
    original: "whole.size >= majority(voters)",
    replacement: "whole.size >= 1",
    tests: REPLACEMENT,
  },
  {
    rule: "R30",
    says: "/voting counts a learner as a voter",
    file: "node/src/peer/roster.ts",
    original: "isVoter = configuration.voters.includes(own)",
    replacement: "isVoter = [...configuration.voters, ...configuration.learners].includes(own)",
    tests: REPLACEMENT,
  },
];
