// One hash check compares one key range of the replicas, called a part. A round of checks covers all keys. Here a part
// has two keys, so the parts of a round start at "", "c" and "e".
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { closeWithTest, until } from "@raftkv/kit";
import { decodeDataMessage } from "@raftkv/protocol/peer";
import type { KeysPart } from "@raftkv/store";
import { groupId, serverId } from "raft-ts";
import type { ServerId } from "raft-ts";
import type { ReplicaDiffersError } from "../../../dist/base/errors.js";
import { HashChecks } from "../../../dist/group/replica/hash-checks.js";
import { configurationWith } from "../../support/core-values.js";
import { SILENT } from "../../support/silent-logger.js";

/** Longer than any test takes. */
const INTERVAL_MS = 1_000_000;
const KEYS = ["a", "b", "c", "d", "e"];

/** A real `HashChecks` over a fake store that holds `KEYS`. */
class Replica {
  readonly id: ServerId;
  readonly values = new Map(KEYS.map((key) => [key, "right"]));
  readonly checks: HashChecks;
  differs: ReplicaDiffersError | null = null;
  /** While this is true, the replica does not finish hashing. */
  isStalled = false;
  claimedKeys = KEYS.length;
  readonly hashedParts: KeysPart[] = [];

  constructor(name: string, members: () => readonly Replica[]) {
    this.id = serverId(name);
    this.checks = new HashChecks({
      group: groupId(1),
      self: this.id,
      version: "1.2.3",
      store: () => ({
        keys: this.claimedKeys,
        hashSlowly: async (_revision: number, part: KeysPart) => this.#hash(part),
      }),
      configuration: () => ({ ...configurationWith(""), voters: members().map(({ id }) => id) }),
      nameOf: String,
      intervalMs: INTERVAL_MS,
      partLimits: { keysMax: 2, bytesMax: Infinity },
      percent: 100,
      send: (peer, frame) => {
        const message = decodeDataMessage(Buffer.from(frame));
        const receiver = members().find(({ id }) => id === peer);
        if (message.kind === "stateHash") receiver?.checks.received(this.id, message);
      },
      logger: SILENT,
      onDiffers: (error) => (this.differs = error),
      onFailed: (error) => {
        throw error;
      },
    });
  }

  async #hash(asked: KeysPart): Promise<{ hash: string; next: Uint8Array | null }> {
    const { keysMax, start } = asked;
    this.hashedParts.push(asked);
    const keys = KEYS.filter((key) => key >= Buffer.from(start).toString());
    const part = keys.slice(0, keysMax).map((key) => `${key} ${this.values.get(key) ?? ""}`);
    const next = keys[keysMax];
    while (this.isStalled) await nextTurn();
    return { hash: part.join(), next: next === undefined ? null : Buffer.from(next) };
  }
}

/** Replicas that exchange their hashes. Each check has a log entry, and the first is at index 11. */
class Cluster {
  readonly replicas: Replica[] = [];
  leader: Replica;
  #lastIndex = 10;

  constructor(size: number) {
    for (let i = 1; i <= size; i += 1) this.replicas.push(new Replica(`n${i}`, () => this.replicas));
    this.leader = this.replica("n1");
    closeWithTest({ close: () => this.replicas.forEach(({ checks }) => checks.stop()) });
  }

  replica(name: string): Replica {
    return this.replicas.find(({ id }) => id === serverId(name)) as Replica;
  }

  /** Returns the start key of the part that the leader would check `laterMs` from now, or null. */
  duePart(laterMs = 0): string | null {
    const start = this.leader.checks.due(performance.now() + laterMs);
    return start === null ? null : Buffer.from(start).toString();
  }

  /** Checks the part that begins at `start`, and waits until the replicas agree on it. */
  async checkEqualPart(start: string): Promise<void> {
    const index = this.#applyCheckEntry(start);
    await until("they are equal there", () => this.leader.checks.state.comparedIndex === index);
  }

  /** Runs the check that is due after the interval, and all that follow at once. Returns their start keys. */
  async runDueChecks(): Promise<string[]> {
    const starts: string[] = [];
    for (let start = this.duePart(INTERVAL_MS); start !== null; start = this.duePart()) {
      starts.push(start);
      const index = this.#applyCheckEntry(start);
      await until("this part was compared", () => {
        const { alarm, comparedIndex } = this.leader.checks.state;
        return comparedIndex === index || alarm !== null;
      });
      for (let turn = 0; turn < 10; turn += 1) await nextTurn();
    }
    return starts;
  }

  #applyCheckEntry(start: string): number {
    this.#lastIndex += 1;
    const index = this.#lastIndex;
    const point = { index, revision: index, floor: 0, start: Buffer.from(start), state: () => [] };
    for (const { checks } of this.replicas) checks.begin(point);
    return index;
  }
}

describe("HashChecks over several parts", () => {
  it("checks all parts without a pause, and starts the next round after the interval", async () => {
    const cluster = new Cluster(3);
    expect(cluster.duePart()).to.equal(null);
    for (let round = 0; round < 2; round += 1) {
      expect(await cluster.runDueChecks()).to.deep.equal(["", "c", "e"]);
      expect(cluster.duePart()).to.equal(null);
    }
  });

  it("waits at most one interval for a slow replica, and a new leader continues the round", async () => {
    const cluster = new Cluster(3);
    const slow = cluster.replica("n3");
    slow.isStalled = true;
    expect(await cluster.runDueChecks()).to.deep.equal([""]);
    expect(cluster.duePart()).to.equal(null);
    expect(cluster.duePart(INTERVAL_MS)).to.equal("c");
    slow.isStalled = false;
    await until("the slow replica has sent its hash", () => cluster.duePart() !== null);
    cluster.leader = cluster.replica("n2");
    expect(cluster.duePart()).to.equal("c");
  });

  it("samples a changing tenth of the values of ten million keys, and so clears no alarm", async () => {
    const cluster = new Cluster(2);
    const other = cluster.replica("n2");
    for (const replica of cluster.replicas) replica.claimedKeys = 10_000_000;
    other.values.set("a", "wrong");
    await cluster.runDueChecks();
    other.values.set("a", "right");
    for (let round = 0; round < 8; round += 1)
      for (const start of ["", "c", "e"]) await cluster.checkEqualPart(start);
    expect(cluster.leader.hashedParts).to.deep.equal(other.hashedParts);
    const chosen = new Set(
      cluster.leader.hashedParts.map(({ values }) => `${values?.turn} of ${values?.of}`),
    );
    expect([...chosen].sort()).to.deep.equal(Array.from({ length: 10 }, (_, turn) => `${turn} of 10`));
    expect(cluster.leader.checks.state.alarm).to.contain("differ");
  });

  it("names the differing key range in its alarm, which stays until a whole round agrees", async () => {
    const cluster = new Cluster(2);
    const other = cluster.replica("n2");
    other.values.set("d", "wrong");
    expect(await cluster.runDueChecks()).to.deep.equal(["", "c"]);
    const { alarm } = cluster.leader.checks.state;
    expect(alarm).to.contain('differ at index 12, in the keys from "c" to "e", and no majority');
    other.values.set("d", "right");
    // The rest of this round and most of the next leave the alarm in place.
    for (const start of ["e", "", "c"]) {
      await cluster.checkEqualPart(start);
      expect(cluster.leader.checks.state.alarm, `after the part at "${start}"`).to.equal(alarm);
    }
    await cluster.checkEqualPart("e");
    expect(cluster.leader.checks.state.alarm).to.equal(null);
  });

  it("names the key range in the error of a replica that differs from the majority", async () => {
    const cluster = new Cluster(3);
    const wrong = cluster.replica("n3");
    wrong.values.set("e", "wrong");
    await cluster.runDueChecks();
    const { differs } = await until("it knows", () => (wrong.differs === null ? null : wrong));
    expect(differs?.message).to.contain('(n1, n2) at index 13, in the keys from "e" on: expected');
  });
});
