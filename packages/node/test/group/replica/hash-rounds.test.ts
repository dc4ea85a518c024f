// One hash check compares one key range of the replicas, called a part. A round of checks covers all keys. Here a part
// has two keys, so the parts of a round start at "", "c" and "e".
import { expect } from "chai";
import { until } from "@raftkv/kit";
import { decodeDataMessage } from "@raftkv/protocol";
import type { KeysPart, Store } from "@raftkv/store";
import { groupId, serverId } from "raft-ts";
import type { ServerId } from "raft-ts";
import type { ReplicaDiffersError } from "../../../dist/base/errors.js";
import { HashChecks } from "../../../dist/group/replica/hash-checks.js";
import { createLogger } from "../../../dist/log-lines/logger.js";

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
  isReading = false;
  /** The number of keys that the store claims to have. */
  keys = KEYS.length;
  readonly parts: KeysPart[] = [];

  constructor(name: string, members: () => readonly Replica[]) {
    this.id = serverId(name);
    this.checks = new HashChecks({
      group: groupId(1),
      self: this.id,
      version: "1.2.3",
      store: () =>
        ({
          keys: this.keys,
          hashSlowly: async (_revision: number, part: KeysPart) => this.#hash(part),
        }) as unknown as Store,
      configuration: () => ({
        voters: members().map(({ id }) => id),
        outgoing: [],
        learners: [],
        witnesses: [],
        autoLeave: false,
        lease: null,
      }),
      nameOf: String,
      intervalMs: INTERVAL_MS,
      partLimits: { keysMax: 2, bytesMax: Infinity },
      percent: 100,
      send: (peer, frame) => {
        const message = decodeDataMessage(Buffer.from(frame));
        const receiver = members().find(({ id }) => id === peer);
        if (message.kind === "stateHash") receiver?.checks.received(this.id, message);
      },
      logger: createLogger("silent", name, () => ({ group: groupId(1), term: 1 })),
      onDiffers: (error) => (this.differs = error),
      onFailed: (error) => {
        throw error;
      },
    });
  }

  async #hash(asked: KeysPart): Promise<{ hash: string; next: Uint8Array | null }> {
    const { keysMax, start } = asked;
    this.parts.push(asked);
    const keys = KEYS.filter((key) => key >= Buffer.from(start).toString());
    const part = keys.slice(0, keysMax).map((key) => `${key} ${this.values.get(key) ?? ""}`);
    const next = keys[keysMax];
    while (this.isReading) await new Promise((resolve) => setImmediate(resolve));
    return { hash: part.join(), next: next === undefined ? null : Buffer.from(next) };
  }
}

describe("HashChecks over several parts", () => {
  let replicas: Replica[];
  let leader: Replica;
  let index: number;

  function createReplicas(count: number): void {
    index = 10;
    replicas = [];
    replicas = Array.from({ length: count }, (_, i) => new Replica(`n${i + 1}`, () => replicas));
    leader = replicas[0] as Replica;
  }
  afterEach(() => replicas.forEach(({ checks }) => checks.stop()));

  /** Returns the start key of the hash check that would be due `laterMs` from now, or null. */
  function due(laterMs = 0): string | null {
    const start = leader.checks.due(performance.now() + laterMs);
    return start === null ? null : Buffer.from(start).toString();
  }

  /** Makes every replica apply the check entry for the part that begins at `start`. */
  function apply(start: string): void {
    index += 1;
    const point = { index, revision: index, floor: 0, start: Buffer.from(start), state: () => [] };
    for (const { checks } of replicas) checks.begin(point);
  }

  /** Runs the check that is due after the interval, and all that follow at once. Returns their start keys. */
  async function runDueChecks(): Promise<string[]> {
    const starts: string[] = [];
    for (let start = due(INTERVAL_MS); start !== null; start = due()) {
      starts.push(start);
      apply(start);
      const at = index;
      await until(
        "this part was compared",
        () => leader.checks.state.comparedIndex === at || leader.checks.state.alarm !== null,
      );
      for (let turn = 0; turn < 10; turn += 1) await new Promise((resolve) => setImmediate(resolve));
    }
    return starts;
  }

  it("checks all parts without a pause, and starts the next round after the interval", async () => {
    createReplicas(3);
    expect(due()).to.equal(null);
    for (let round = 0; round < 2; round += 1) {
      expect(await runDueChecks()).to.deep.equal(["", "c", "e"]);
      expect(due()).to.equal(null);
    }
  });

  it("waits at most one interval for a slow replica, and a new leader continues the round", async () => {
    createReplicas(3);
    const [, next, slow] = replicas as [Replica, Replica, Replica];
    slow.isReading = true;
    expect(await runDueChecks()).to.deep.equal([""]);
    expect([due(), due(INTERVAL_MS)]).to.deep.equal([null, "c"]);
    slow.isReading = false;
    await until("it has told", () => (due() === null ? null : true));
    leader = next;
    expect(due()).to.equal("c");
  });

  it("samples a changing tenth of the values of ten million keys, and so clears no alarm", async () => {
    createReplicas(2);
    const [, other] = replicas as [Replica, Replica];
    for (const replica of replicas) replica.keys = 10_000_000;
    other.values.set("a", "wrong");
    await runDueChecks();
    other.values.set("a", "right");
    for (let round = 0; round < 8; round += 1) {
      for (const start of ["", "c", "e"]) {
        apply(start);
        await until("they are equal there", () => leader.checks.state.comparedIndex === index);
      }
    }
    expect(leader.parts).to.deep.equal(other.parts);
    const chosen = new Set(leader.parts.map(({ values }) => `${values?.turn} of ${values?.of}`));
    expect([...chosen].sort()).to.deep.equal(Array.from({ length: 10 }, (_, turn) => `${turn} of 10`));
    expect(leader.checks.state.alarm).to.contain("differ");
  });

  it("names the differing key range in its alarm, which stays until a whole round agrees", async () => {
    createReplicas(2);
    const [, other] = replicas as [Replica, Replica];
    other.values.set("d", "wrong");
    expect(await runDueChecks()).to.deep.equal(["", "c"]);
    const { alarm } = leader.checks.state;
    expect(alarm).to.contain('differ at index 12, in the keys from "c" to "e", and no majority');
    other.values.set("d", "right");
    const alarms: (string | null)[] = [];
    for (const start of ["e", "", "c", "e"]) {
      apply(start);
      await until("they are equal there", () => leader.checks.state.comparedIndex === index);
      alarms.push(leader.checks.state.alarm);
    }
    expect(alarms).to.deep.equal([alarm, alarm, alarm, null]);
  });

  it("names the key range in the error of a replica that differs from the majority", async () => {
    createReplicas(3);
    const [, , wrong] = replicas as [Replica, Replica, Replica];
    wrong.values.set("e", "wrong");
    await runDueChecks();
    const { differs } = await until("it knows", () => (wrong.differs === null ? null : wrong));
    expect(differs?.message).to.contain('(n1, n2) at index 13, in the keys from "e" on: expected');
  });
});
