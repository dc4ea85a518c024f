// `waitOf` says what a node is waiting for before it can be part of a cluster. A node is "held" while its backup
// location keeps it from forming one, and "called" once a member of an existing cluster has dialled it.
import { expect } from "chai";
import { waitOf } from "../../dist/peer/formation/wait.js";
import type { FormingFacts, Wait } from "../../dist/peer/formation/wait.js";

const READY: FormingFacts = {
  isFormed: false,
  holdReason: null,
  holdSeesCluster: false,
  wantedClusterId: null,
  lostCluster: null,
  isJoining: false,
  isRestored: false,
  callers: [],
  isListening: false,
  missing: [],
  isRoundGivenUp: false,
};
const callers = ["n2"];
const missing = ["n3"];

// prettier-ignore
const CASES: [string, Partial<FormingFacts>, Wait][] = [
  ["a confirmed founder", {}, { kind: "nothing" }],
  ["a confirmed founder that was restored", { isRestored: true }, { kind: "nothing" }],
  ["a member, whatever else holds", { isFormed: true, holdReason: "unread", callers }, { kind: "formed" }],
  ["a held node", { holdReason: "unread", wantedClusterId: "c" }, { kind: "backup", reason: "unread" }],
  ["a held founder that sees a cluster", { holdReason: "unread", holdSeesCluster: true }, { kind: "listening" }],
  ["a node with --cluster-id", { wantedClusterId: "c", callers }, { kind: "wantedCluster", clusterId: "c" }],
  ["a founder that was called", { callers, missing }, { kind: "operator", callers }],
  ["a restored founder that was called", { callers, isRestored: true }, { kind: "callersToStop", callers }],
  ["a wiped member that was called", { callers, isJoining: true, lostCluster: "f" }, { kind: "leader", callers }],
  ["a wiped member", { isJoining: true, lostCluster: "f" }, { kind: "lostCluster", clusterFile: "f" }],
  ["a node with --join", { isJoining: true, missing }, { kind: "admission" }],
  ["a founder that lacks a confirmation", { missing, isListening: true }, { kind: "founders", missing }],
  ["a founder that has only just started", { isListening: true }, { kind: "listening" }],
  ["a founder that has given up its round", { isRoundGivenUp: true }, { kind: "listening" }],
];

describe("waitOf (R25, R31, R33, B10)", () => {
  for (const [who, facts, wait] of CASES)
    it(`returns "${wait.kind}" for ${who}`, () => {
      expect(waitOf({ ...READY, ...facts })).to.deep.equal(wait);
    });
});
