// `nodeStatus` gathers what `GET /v1/status` shows. `forAnybody` and `whyNotServing` pass every report that may name a
// stored key through the authority, which hides it from clients without the right to see it.
import { failure as failureOf, standIn } from "@raftkv/kit";
import type { SomeOf } from "@raftkv/kit";
import { CompactedError, FutureRevisionError, StoreClosedError, StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import type { Store } from "@raftkv/store";
import type { Healing } from "../../dist/group/healing/healing.js";
import type { Formation } from "../../dist/peer/formation/formation.js";
import { forAnybody, nodeStatus } from "../../dist/service/status.js";
import type { StatusSource } from "../../dist/service/status.js";
import { HEALTHY } from "../support/node-status.js";

const HIDING = { forAnybody: () => "hidden", users: () => null };
const HEALING = { reason: "key x is damaged" };
const STORE = {
  hashState: async () => ({ contents: "contents now", revision: 9, hash: "state now", appliedIndex: 12 }),
  hash: async (revision: number) => ({ hash: `contents at ${revision}` }),
};

/** The parts in which a node differs from a healthy follower of n2. */
interface Differences {
  readonly failure?: Error;
  readonly formation?: SomeOf<Formation>;
  readonly healing?: SomeOf<Healing>;
  readonly isServing?: boolean;
  readonly store?: SomeOf<Store> | null;
}

function node(differences: Differences = {}): StatusSource {
  const { failure, formation, healing, isServing = true, store = STORE } = differences;
  const group = {
    status: { role: "follower" },
    leader: { name: "n2" },
    time: {},
    history: {},
    members: { list: () => [] },
    overdue: { names: [] },
    healing,
  };
  const data = { hashChecks: {}, logFormat: 8 };
  return standIn({
    options: {},
    formation: { record: { name: "n1", members: [] }, isVoter: true, foreign: {}, ...formation },
    space: () => ({}),
    certificateEnd: () => null,
    certificateKept: () => null,
    serving: () => (isServing ? { group, data, store } : null),
    failure: () => failure ?? null,
    backup: {},
  });
}

describe("nodeStatus", () => {
  it("shows a healthy follower with its leader and its log format", async () => {
    const status = await nodeStatus(node(), false);
    expect(status).to.include({ role: "follower", voting: true, leader: "n2", logFormat: 8, failure: null });
  });

  it("tells a joining node from a forming one, and shows neither as voting", async () => {
    const waiting = (isJoining: boolean) =>
      node({ isServing: false, formation: { isJoining, isVoter: false } });
    expect(await nodeStatus(waiting(true), false)).to.include({ role: "joining", voting: false });
    expect(await nodeStatus(waiting(false), false)).to.include({ role: "forming", voting: false });
  });

  it("shows a failed node without a leader or a vote, and with its error's code", async () => {
    const failure = Object.assign(new Error("it differs"), { code: "REPLICA_DIFFERS" });
    const status = await nodeStatus(node({ failure, healing: HEALING }), false);
    expect(status).to.include({ role: "failed", voting: false, leader: null, healing: null });
    expect(status.failure).to.deep.equal({ code: "REPLICA_DIFFERS", message: "it differs" });
  });

  it("calls a failure without a code INTERNAL", async () => {
    const status = await nodeStatus(node({ failure: new Error("a bug") }), false);
    expect(status.failure?.code).to.equal("INTERNAL");
  });

  it("shows no log format while the store awaits its replacement (S12)", async () => {
    const status = await nodeStatus(node({ healing: HEALING }), false);
    expect(status).to.include({ healing: HEALING.reason, logFormat: null });
  });

  it("computes only the hashes that are asked for", async () => {
    expect(await nodeStatus(node(), false)).to.include({ hash: null, stateHash: null });
    expect(await nodeStatus(node(), true)).to.include({ hash: "contents now", stateHash: "state now" });
    const atRevision = await nodeStatus(node(), 4);
    expect(atRevision).to.include({ hash: "contents at 4", hashRevision: 4, stateHash: null });
  });

  it("has no hash without a store", async () => {
    expect(await nodeStatus(node({ store: null }), true)).to.include({ hash: null });
  });

  for (const error of [new StoreClosedError(), new CompactedError(4, 5), new FutureRevisionError(4, 3)])
    it(`has no hash after a ${error.name}`, async () => {
      const store = { hash: () => Promise.reject(error) };
      expect(await nodeStatus(node({ store }), 4)).to.include({ hash: null, hashRevision: null });
    });

  it("reports healing, and no hash, if computing the hash finds the store damaged (S12)", async () => {
    const healing: { reason: string | null } = { reason: null };
    async function hashState(): Promise<never> {
      await Promise.resolve();
      healing.reason = HEALING.reason;
      throw new StoreCorruptError("store-1", "a checksum", "other bytes");
    }
    expect(await nodeStatus(node({ healing, store: { hashState } }), true)).to.include({
      hash: null,
      healing: HEALING.reason,
    });
  });

  it("passes on an unexpected error of the store", async () => {
    const bug = new TypeError("a bug");
    const store = { hash: () => Promise.reject(bug) };
    expect(await failureOf(nodeStatus(node({ store }), 4))).to.equal(bug);
  });
});

describe("forAnybody (A3)", () => {
  const shown = (fields: object) => forAnybody({ ...HEALTHY, ...fields }, HIDING);

  it("leaves a healthy status as it is", () => {
    expect(shown({})).to.deep.equal(HEALTHY);
  });

  it("hides the reports of damage, but not the failure's code", () => {
    const failure = { code: "STORE_CORRUPT", message: "key x" };
    const status = shown({ failure, hashAlarm: "key x", healing: "key x" });
    expect(status).to.include({ hashAlarm: "hidden", healing: "hidden" });
    expect(status.failure).to.deep.equal({ code: "STORE_CORRUPT", message: "hidden" });
  });

  it("hides a backup's failure only if it is about a damaged record", () => {
    const messageFor = (code: string) =>
      shown({ backup: { failure: { code, message: "the cause" } } }).backup?.failure?.message;
    expect(messageFor("STORE_CORRUPT")).to.equal("hidden");
    expect(messageFor("ENOSPC")).to.equal("the cause");
  });
});
