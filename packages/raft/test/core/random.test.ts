import { expect } from "chai";
import { seeds } from "@raftkv/kit";
import { logIndex, serverId } from "../../dist/core/index.js";
import type { MemberChange, RaftStatus } from "../../dist/core/index.js";
import { createRandom } from "../../dist/core/random.js";
import { Cluster, ELECTION_TICKS, configurationOf } from "./support/cluster.js";
import type { Server } from "./support/server.js";
import { TICK_MICROS } from "./support/server.js";

const SEEDS = seeds(Number(process.env["RAFT_RANDOM_RUNS"] ?? 30), 1);
const STEPS = Number(process.env["RAFT_RANDOM_STEPS"] ?? 1500);
const LEASE = { electionTimeoutMicros: ELECTION_TICKS * TICK_MICROS, marginPercent: 25 };
const NAMES = ["a", "b", "c", "d", "e"];

/**
 * One seeded run of random events: ticks, messages, disk writes, proposals, reads, crashes, partitions, compactions and
 * changes of leader or members. `Cluster` checks the invariants after every step. This class also checks that reads are
 * linearizable, and that the group recovers once the faults end.
 */
class Run {
  readonly #random;
  readonly #cluster: Cluster;
  readonly #lossy: boolean;
  /** For each read, the highest index committed anywhere when the read began. */
  readonly #committedBeforeRead = new Map<number, number>();
  #committed = 0;
  #nextRead = 1;
  #proposalCount = 0;

  constructor(seed: number) {
    this.#random = createRandom(seed);
    const lease = seed % 3 === 0 ? LEASE : null;
    const witnesses = seed % 4 === 0 ? ["c"] : [];
    this.#lossy = seed % 5 !== 0;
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

  go(): void {
    for (let step = 0; step < STEPS; step += 1) {
      this.#act();
      this.#checkReads();
    }
    this.#heal();
  }

  #pick<T>(from: readonly T[]): T | undefined {
    return from[this.#random.below(from.length)];
  }

  #server(): Server {
    return this.#cluster.get(this.#pick(NAMES) ?? "a");
  }

  #act(): void {
    const cluster = this.#cluster;
    const dice = this.#random.below(1000);
    const server = this.#server();
    if (dice < 80) this.#tickAll();
    else if (dice < 600) this.#deliver();
    else if (dice < 760) {
      if (server.alive) server.persist(1 + this.#random.below(2));
    } else if (dice < 860) {
      if (server.alive) cluster.propose(server.id, `w${(this.#proposalCount += 1)}`);
    } else if (dice < 900) this.#read(server);
    else if (dice < 915) {
      if (server.alive) cluster.crash(server.id);
    } else if (dice < 945) {
      if (!server.alive) this.#restart(server.id);
    } else if (dice < 955) cluster.leader?.step({ kind: "transferLeadership", to: server.id });
    else if (dice < 967) {
      if (server.alive) server.step({ kind: "connectionLost", peer: serverId(this.#pick(NAMES) ?? "a") });
    } else if (dice < 985) this.#change();
    else if (dice < 995) this.#compact(server);
    else if (dice < 998) cluster.cut(this.#pick(NAMES) ?? "a", server.id);
    else cluster.mend();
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
    const fate = this.#lossy ? this.#random.below(20) : 19;
    if (fate === 0) this.#cluster.drop((message) => message === envelope.message);
    else if (fate === 1 && envelope.message.kind !== "installSnapshot") network.push(envelope);
    else this.#cluster.deliver((message) => message === envelope.message);
  }

  #read(server: Server): void {
    if (!server.alive) return;
    const readId = this.#nextRead;
    this.#nextRead += 1;
    this.#committedBeforeRead.set(readId, this.#committed);
    server.step({ kind: "read", readId });
  }

  #checkReads(): void {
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
    for (const name of NAMES) {
      const server = this.#cluster.get(name);
      if (server.alive) this.#committed = Math.max(this.#committed, server.status.commitIndex);
    }
  }

  #change(): void {
    if (this.#random.below(6) === 0) {
      const lease = this.#random.below(2) === 0 ? LEASE : null;
      this.#cluster.leader?.step({ kind: "changeLease", lease });
      return;
    }
    const id = serverId(this.#pick(NAMES) ?? "a");
    const other = serverId(this.#pick(NAMES) ?? "a");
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
    const members = this.#pick(changes) ?? [];
    const joint = this.#pick(["auto", "always"] as const) ?? "auto";
    this.#cluster.leader?.step({ kind: "changeMembership", change: { members, joint } });
  }

  #compact(server: Server): void {
    if (!server.alive || server.status.configuration.witnesses.length > 0) return;
    const { appliedIndex, durableIndex, base } = server.status;
    const index = Math.min(appliedIndex, durableIndex) - this.#random.below(3);
    if (index > base.index) server.compact(logIndex(index));
  }

  /** Ends all faults. Within a bounded time, a leader must commit a write and all members must apply it. */
  #heal(): void {
    const cluster = this.#cluster;
    cluster.mend();
    for (const name of NAMES) if (!cluster.get(name).alive) this.#restart(name);
    const { configuration } = this.#mostCommittedStatus();
    const names = [...configuration.voters, ...configuration.learners];
    const wanted = `healed${this.#proposalCount}`;
    cluster.until(
      "a write goes through",
      () => {
        const { leader } = cluster;
        if (leader !== null && !leader.applied.includes(wanted)) cluster.propose(leader.id, wanted);
        return leader !== null && leader.applied.includes(wanted);
      },
      60 * ELECTION_TICKS,
    );
    const configured = cluster.leader?.status.configuration ?? configuration;
    const members = [...configured.voters, ...configured.learners];
    cluster.until(
      `${names.join(" ")} agree`,
      () => {
        const end = cluster.leader?.status.commitIndex;
        return members.every((name) => cluster.get(name).status.appliedIndex === end);
      },
      60 * ELECTION_TICKS,
    );
    this.#checkReads();
  }

  #mostCommittedStatus(): RaftStatus {
    const statuses = NAMES.map((name) => this.#cluster.get(name).status);
    return statuses.reduce((one, other) => (other.commitIndex > one.commitIndex ? other : one));
  }
}

describe("Raft under random events", () => {
  it(`keeps its invariants, and commits again once the faults end (${SEEDS.length} seeds)`, () => {
    for (const seed of SEEDS) {
      try {
        new Run(seed).go();
      } catch (error) {
        const replay = `RAFT_RANDOM_STEPS=${STEPS} RAFTKV_SEED=${seed} npx mocha packages/raft/dist-test/core/random.test.js`;
        throw new Error(`seed ${seed}: ${(error as Error).message}\nreplay: ${replay}`, { cause: error });
      }
    }
    expect(SEEDS.length).to.be.above(0);
  });
});
