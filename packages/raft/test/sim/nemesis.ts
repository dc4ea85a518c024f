import type { Cluster } from "./cluster.js";
import type { Context } from "./context.js";
import type { Fault } from "./faults.js";
import type { Random } from "./random.js";
import type { SimServer } from "./server.js";

type Act = (nemesis: Nemesis) => void;

/** The nemesis's actions. Faults of individual messages and writes are injected by the network and the disks. */
const ACTS: Partial<Record<Fault, Act>> = {
  oneWayCut: (nemesis) => nemesis.oneWayCut(),
  halves: (nemesis) => nemesis.halves(),
  isolateLeader: (nemesis) => nemesis.isolateLeader(),
  ring: (nemesis) => nemesis.ring(),
  bridge: (nemesis) => nemesis.bridge(),
  slowLink: (nemesis) => nemesis.slowLink(),
  wrongDropNotice: (nemesis) => nemesis.wrongDropNotice(),
  wrongLossNotice: (nemesis) => nemesis.wrongLossNotice(),
  kill: (nemesis) => nemesis.crashOne("kill"),
  powerLoss: (nemesis) => nemesis.crashOne("powerLoss"),
  powerLossAll: (nemesis) => nemesis.powerLossAll(),
  latePowerLoss: (nemesis) => nemesis.latePowerLoss(),
  pause: (nemesis) => nemesis.pause(),
  isolatedPause: (nemesis) => nemesis.isolatedPause(),
  deposedPair: (nemesis) => nemesis.deposedPair(),
  slowDisk: (nemesis) => nemesis.slowDisk(),
  storeDamage: (nemesis) => nemesis.storeDamage(),
};
const ACT_NAMES = Object.keys(ACTS) as readonly Fault[];

/** Injects faults at random times, and undoes each one after a while. */
export class Nemesis {
  readonly #cluster: Cluster;
  readonly #context: Context;
  readonly #random: Random;
  readonly #weights: readonly (readonly [Fault, number])[];
  #actions = 0;
  /** Numbers the partitions, so that the scheduled end of an old partition does not heal a newer one. */
  #partition = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#context = cluster.context;
    this.#random = cluster.context.random("nemesis");
    const { faults } = cluster.context.parameters;
    this.#weights = ACT_NAMES.filter((name) => faults[name] > 0).map((name) => [name, faults[name]] as const);
  }

  run(): void {
    const { parameters } = this.#context;
    if (this.#weights.length === 0) return;
    this.#context.after(this.#random.wait(parameters.nemesisMicros), () => {
      if (this.#context.healed || this.#actions >= parameters.actions) return;
      this.#actions += 1;
      const fault = this.#pick();
      ACTS[fault]?.(this);
      this.run();
    });
  }

  oneWayCut(): void {
    const { network } = this.#cluster;
    const [from, to] = this.#two();
    if (from === undefined || to === undefined) return;
    this.#context.count("oneWayCut");
    network.cut(from.number, to.number);
    this.#later(() => network.join(from.number, to.number));
  }

  halves(): void {
    const servers = this.#random.shuffled(this.#servers());
    if (servers.length < 2) return;
    this.#context.count("halves");
    const cut = this.#random.between(1, servers.length - 1);
    this.#partitioned((from, to) => servers.indexOf(from) < cut === servers.indexOf(to) < cut);
  }

  isolateLeader(): void {
    const leader = this.#cluster.leader();
    if (leader === null || this.#servers().length < 2) return;
    this.#context.count("isolateLeader");
    this.#partitioned((from, to) => from !== leader && to !== leader);
  }

  ring(): void {
    const servers = this.#random.shuffled(this.#servers());
    if (servers.length < 4) return;
    this.#context.count("ring");
    this.#partitioned((from, to) => {
      const distance = Math.abs(servers.indexOf(from) - servers.indexOf(to));
      return distance === 1 || distance === servers.length - 1;
    });
  }

  bridge(): void {
    const servers = this.#random.shuffled(this.#servers());
    if (servers.length < 3) return;
    this.#context.count("bridge");
    const half = Math.ceil(servers.length / 2);
    this.#partitioned((from, to) => {
      const [a, b] = [servers.indexOf(from), servers.indexOf(to)];
      return a === 0 || b === 0 || a < half === b < half;
    });
  }

  slowLink(): void {
    const { network } = this.#cluster;
    const [from, to] = this.#two();
    if (from === undefined || to === undefined) return;
    this.#context.count("slowLink");
    network.slow(from.number, to.number, this.#random.magnitude(10, 100));
    this.#later(() => network.unslow(from.number, to.number));
  }

  wrongDropNotice(): void {
    const [told, about] = this.#two();
    if (told === undefined || about === undefined) return;
    this.#context.count("wrongDropNotice");
    told.arrive({ kind: "connectionLost", peer: about.id });
  }

  wrongLossNotice(): void {
    const [told, about] = this.#two();
    if (told === undefined || about === undefined) return;
    this.#context.count("wrongLossNotice");
    told.arrive({ kind: "unreachable", peer: about.id });
  }

  crashOne(kind: "kill" | "powerLoss"): void {
    // Target the leader half of the time, because it has the most work in flight.
    const leader = this.#cluster.leader();
    const server = leader !== null && this.#random.chance(0.5) ? leader : this.#random.pick(this.#servers());
    if (server.life === "down") return;
    this.#context.count(kind);
    this.#cluster.crash(server, kind);
  }

  powerLossAll(): void {
    this.#context.count("powerLossAll");
    for (const server of this.#servers()) this.#cluster.crash(server, "powerLoss");
  }

  latePowerLoss(): void {
    // Unsynced writes are rare, so target every server that has some.
    const busy = this.#servers().filter(({ log }) => log.hasUnsynced);
    for (const server of busy) {
      if (server.life === "up") this.#cluster.crash(server, "kill");
      if (server.log.hasUnsynced) this.#losePowerLater(server);
    }
  }

  #losePowerLater(server: SimServer): void {
    const { bootEpoch } = server;
    // The power fails either while the server is down or while its next process recovers the log.
    const delay = this.#random.wait(this.#context.parameters.faultMicros / 20);
    this.#context.after(delay, () => {
      if (this.#context.healed || server.life === "up" || server.bootEpoch > bootEpoch + 1) return;
      if (!server.log.hasUnsynced) return;
      this.#context.count("latePowerLoss");
      if (server.life === "opening") this.#cluster.crash(server, "powerLoss");
      else server.log.crash("powerLoss");
    });
  }

  pause(): void {
    const server = this.#random.pick(this.#servers());
    if (server.life !== "up" || server.isPaused) return;
    this.#context.count("pause");
    server.pause();
    this.#later(() => server.resume());
  }

  /**
   * Tests leader leases (R19). The leader resumes without learning that another server may have been elected. It then
   * finds old requests for a read index beside a new read of its own, which they must not confirm (R18).
   */
  isolatedPause(): void {
    const { electionTimeoutTicks, networkMicros, tickMicros, turnMicros } = this.#context.parameters;
    const leader = this.#cluster.leader();
    if (leader === null || leader.isPaused || this.#servers().length < 2) return;
    this.#context.count("isolatedPause");
    for (const server of this.#servers()) server.probeRead();
    let partition = 0;
    this.#context.after(turnMicros + 2 * networkMicros, () => {
      if (this.#context.healed) return;
      this.#partitioned((from, to) => from !== leader && to !== leader);
      partition = this.#partition;
    });
    const { bootEpoch } = leader;
    const pause = electionTimeoutTicks * tickMicros * (0.5 + 2 * this.#random.fraction());
    leader.pause();
    this.#context.after(pause, () => {
      if (this.#context.healed) return;
      if (leader.bootEpoch === bootEpoch) leader.resume();
      leader.probeRead();
      this.#context.after(this.#random.below(electionTimeoutTicks * tickMicros), () => {
        if (!this.#context.healed && partition === this.#partition) this.#cluster.network.joinAll();
      });
    });
  }

  /**
   * Tests reads at a member that still follows a deposed leader (R18). A mere partition rarely gets there, because the
   * leader steps down before the others have elected a new one (R7).
   */
  deposedPair(): void {
    const { electionTimeoutTicks, tickMicros } = this.#context.parameters;
    const leader = this.#cluster.leader();
    if (leader === null || leader.isPaused) return;
    const followers = this.#servers().filter(
      (server) => server !== leader && !server.isPaused && server.status?.leader === leader.id,
    );
    if (followers.length === 0) return;
    this.#context.count("deposedPair");
    // Learners are rare, so one is taken whenever there is one.
    const learner = followers.find(({ id }) => leader.status?.configuration.learners.includes(id) === true);
    const pair = [leader, learner ?? this.#random.pick(followers)];
    const electionMicros = electionTimeoutTicks * tickMicros;
    const pauseMicros = electionMicros * (1 + 3 * this.#random.fraction());
    this.#partitioned((from, to) => pair.includes(from) === pair.includes(to), pauseMicros + electionMicros);
    for (const server of pair) server.pause();
    this.#context.after(pauseMicros, () => {
      if (this.#context.healed) return;
      for (const server of pair) {
        server.resume();
        server.probeRead();
      }
    });
  }

  slowDisk(): void {
    const server = this.#random.pick(this.#servers());
    this.#context.count("slowDisk");
    server.log.slowness = this.#random.magnitude(10, 100);
    this.#later(() => {
      server.log.slowness = 1;
    });
  }

  storeDamage(): void {
    this.#cluster.healing.damage();
  }

  #partitioned(mayTalk: (from: SimServer, to: SimServer) => boolean, leastMicros = 0): void {
    const { network } = this.#cluster;
    this.#context.count("partitions");
    network.joinAll();
    for (const from of this.#servers()) {
      for (const to of this.#servers())
        if (from !== to && !mayTalk(from, to)) network.cut(from.number, to.number);
    }
    this.#partition += 1;
    const partition = this.#partition;
    this.#later(() => {
      if (partition === this.#partition) network.joinAll();
    }, leastMicros);
  }

  /** Undoes a fault after a random delay, unless the liveness phase has begun by then. */
  #later(undo: () => void, leastMicros = 0): void {
    this.#context.after(leastMicros + this.#random.wait(this.#context.parameters.faultMicros), () => {
      if (!this.#context.healed) undo();
    });
  }

  #servers(): SimServer[] {
    return [...this.#cluster.servers.values()].filter(({ life }) => life !== "gone");
  }

  #two(): SimServer[] {
    return this.#random.shuffled(this.#servers()).slice(0, 2);
  }

  #pick(): Fault {
    let total = 0;
    for (const [, weight] of this.#weights) total += weight;
    let left = this.#random.fraction() * total;
    for (const [name, weight] of this.#weights) {
      left -= weight;
      if (left <= 0) return name;
    }
    return this.#random.pick(this.#weights)[0];
  }
}
