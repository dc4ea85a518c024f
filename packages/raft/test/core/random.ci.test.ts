import { expect } from "chai";
import { seeds } from "@raftkv/kit";
import { logIndex, serverId } from "../../dist/core/index.js";
import type { MemberChange } from "../../dist/core/index.js";
import { createRandom } from "../../dist/core/random.js";
import { Cluster, ELECTION_TICKS, configurationOf } from "./support/cluster.js";
import type { Server } from "./support/server.js";
import { TICK_MICROS } from "./support/server.js";

const SEEDS = seeds(Number(process.env["RAFT_RANDOM_RUNS"] ?? 30));
const STEPS = Number(process.env["RAFT_RANDOM_STEPS"] ?? 1500);
const LEASE = { electionTimeoutMicros: ELECTION_TICKS * TICK_MICROS, marginPercent: 25 };
const NAMES = ["a", "b", "c", "d", "e"];
const RECOVERY_TICKS = 60 * ELECTION_TICKS;

/** How many of 1,000 steps are each event. */
const EVENT_WEIGHTS = {
  tick: 80,
  deliver: 520,
  persist: 160,
  propose: 100,
  read: 40,
  crash: 15,
  restart: 30,
  transferLeadership: 10,
  loseConnection: 12,
  changeConfiguration: 18,
  compact: 10,
  cutLink: 3,
  mendLinks: 2,
};
type EventName = keyof typeof EVENT_WEIGHTS;
/** Each event as often as its weight says, so that a uniform pick follows the weights. */
const EVENTS = Object.entries(EVENT_WEIGHTS).flatMap(([name, weight]) =>
  Array.from({ length: weight }, () => name as EventName),
);

/**
 * One seeded run of random events. `Cluster` checks the invariants after every step. This class also checks that reads
 * are linearizable, and that the group recovers once the faults end.
 */
class Run {
  readonly #random;
  readonly #cluster: Cluster;
  readonly #isLossy: boolean;
  /** For each read, the highest index committed anywhere when the read began. */
  readonly #committedBeforeRead = new Map<number, number>();
  #highestCommitted = 0;
  #nextRead = 1;
  #proposalCount = 0;

  constructor(seed: number) {
    this.#random = createRandom(seed);
    const lease = seed % 3 === 0 ? LEASE : null;
    const witnesses = seed % 4 === 0 ? ["c"] : [];
    this.#isLossy = seed % 5 !== 0;
    this.#cluster = new Cluster(NAMES, {
      configuration: { ...configurationOf(["a", "b", "c"], { witnesses }), lease },
      options: {
        messageBytesMax: 100,
        inflightMessagesMax: 3,
        inflightBytesMax: 300,
        fastFailoverTicks: seed % 2 === 0 ? 3 : 0,
      },
    });
  }

  play(): void {
    for (let step = 0; step < STEPS; step += 1) {
      const event = this.#pick(EVENTS);
      const server = this.#cluster.get(this.#pick(NAMES));
      this.#apply(event, server);
      this.#checkGrantedReads();
      this.#noteHighestCommitted();
    }
    this.#endFaults();
    this.#awaitCommittedWrite();
    this.#awaitAgreement();
    this.#checkGrantedReads();
  }

  #pick<T>(from: readonly T[]): T {
    return from[this.#random.below(from.length)] as T;
  }

  #apply(event: EventName, server: Server): void {
    const cluster = this.#cluster;
    switch (event) {
      case "tick":
        this.#tickAll();
        break;
      case "deliver":
        this.#deliver();
        break;
      case "persist":
        if (server.alive) server.persist(1 + this.#random.below(2));
        break;
      case "propose":
        if (server.alive) this.#propose(server);
        break;
      case "read":
        if (server.alive) this.#read(server);
        break;
      case "crash":
        if (server.alive) cluster.crash(server.id);
        break;
      case "restart":
        if (!server.alive) this.#restart(server.id);
        break;
      case "transferLeadership":
        cluster.leader?.step({ kind: "transferLeadership", to: server.id });
        break;
      case "loseConnection":
        if (server.alive) server.step({ kind: "connectionLost", peer: serverId(this.#pick(NAMES)) });
        break;
      case "changeConfiguration":
        if (this.#random.below(6) === 0) this.#changeLease();
        else this.#changeMembers();
        break;
      case "compact":
        if (server.alive) this.#compact(server);
        break;
      case "cutLink":
        cluster.cut(this.#pick(NAMES), server.id);
        break;
      case "mendLinks":
        cluster.mend();
        break;
    }
  }

  /** Ticks every server and aligns their clocks, because leases are safe only with bounded clock drift. */
  #tickAll(): void {
    for (const name of NAMES) this.#cluster.tick(name);
    this.#syncClocks();
  }

  #syncClocks(): void {
    const now = Math.max(...NAMES.map((name) => this.#cluster.get(name).nowMicros));
    for (const name of NAMES) this.#cluster.get(name).nowMicros = now;
  }

  #restart(name: string): void {
    this.#cluster.restart(name);
    this.#syncClocks();
  }

  /** Delivers one of the six oldest messages. A lossy run drops 1 in 20 instead, and duplicates 1 in 20. */
  #deliver(): void {
    const { network } = this.#cluster;
    const at = this.#random.below(Math.min(network.length, 6));
    const envelope = network[at];
    if (envelope === undefined) return;
    const roll = this.#isLossy ? this.#random.below(20) : null;
    const isDropped = roll === 0;
    const isDuplicated = roll === 1 && envelope.message.kind !== "installSnapshot";
    if (isDropped) this.#cluster.drop((message) => message === envelope.message);
    else if (isDuplicated) network.push(envelope);
    else this.#cluster.deliver((message) => message === envelope.message);
  }

  #propose(server: Server): void {
    this.#proposalCount += 1;
    this.#cluster.propose(server.id, `w${this.#proposalCount}`);
  }

  #read(server: Server): void {
    const readId = this.#nextRead;
    this.#nextRead += 1;
    this.#committedBeforeRead.set(readId, this.#highestCommitted);
    server.step({ kind: "read", readId });
  }

  #checkGrantedReads(): void {
    for (const name of NAMES) {
      const server = this.#cluster.get(name);
      for (const { readId, index } of server.grants) {
        const floor = this.#committedBeforeRead.get(readId) ?? 0;
        if (index < floor)
          throw new Error(
            `read ${readId} may be answered at ${index}, ${floor} was committed before it came (R18)`,
          );
      }
      server.grants.length = 0;
    }
  }

  #noteHighestCommitted(): void {
    for (const name of NAMES) {
      const server = this.#cluster.get(name);
      if (server.alive) this.#highestCommitted = Math.max(this.#highestCommitted, server.status.commitIndex);
    }
  }

  #changeLease(): void {
    const lease = this.#random.below(2) === 0 ? LEASE : null;
    this.#cluster.leader?.step({ kind: "changeLease", lease });
  }

  #changeMembers(): void {
    const id = serverId(this.#pick(NAMES));
    const other = serverId(this.#pick(NAMES));
    const changes: readonly MemberChange[][] = [
      [{ kind: "addLearner", id, witness: false }],
      [{ kind: "promote", id }],
      [{ kind: "demote", id }],
      [{ kind: "remove", id }],
      [
        { kind: "promote", id },
        { kind: "remove", id: other },
      ],
    ];
    const members = this.#pick(changes);
    const joint = this.#pick(["auto", "always"] as const);
    this.#cluster.leader?.step({ kind: "changeMembership", change: { members, joint } });
  }

  #compact(server: Server): void {
    if (server.status.configuration.witnesses.length > 0) return;
    const { appliedIndex, durableIndex, base } = server.status;
    const index = Math.min(appliedIndex, durableIndex) - this.#random.below(3);
    if (index > base.index) server.compact(logIndex(index));
  }

  #endFaults(): void {
    this.#cluster.mend();
    for (const name of NAMES) if (!this.#cluster.get(name).alive) this.#restart(name);
  }

  /** Proposes a write at each tick, until a leader has applied it. */
  #awaitCommittedWrite(): void {
    const cluster = this.#cluster;
    const write = `healed${this.#proposalCount}`;
    const proposeUnlessApplied = (): boolean => {
      const { leader } = cluster;
      if (leader === null) return false;
      if (!leader.applied.includes(write)) cluster.propose(leader.id, write);
      return leader.applied.includes(write);
    };
    cluster.until("a write goes through", proposeUnlessApplied, RECOVERY_TICKS);
  }

  /** Waits until all members have applied what the leader has committed. */
  #awaitAgreement(): void {
    const cluster = this.#cluster;
    const { voters, learners } = (cluster.leader ?? expect.fail("no leader")).status.configuration;
    const members = [...voters, ...learners];
    const hasCaughtUp = (name: string): boolean =>
      cluster.get(name).status.appliedIndex === cluster.leader?.status.commitIndex;
    cluster.until(`${members.join(" ")} agree`, () => members.every(hasCaughtUp), RECOVERY_TICKS);
  }
}

describe("Raft under random events", () => {
  it(`keeps its invariants, and commits again once the faults end (${SEEDS.length} seeds)`, () => {
    for (const seed of SEEDS) {
      try {
        new Run(seed).play();
      } catch (error) {
        throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error });
      }
    }
    expect(SEEDS.length).to.be.above(0);
  });
});
