import type { LogIndex } from "../../dist/core/index.js";
import type { Cluster } from "./cluster.js";
import { check } from "./failure.js";
import { Machine } from "./machine.js";
import type { Snapshot } from "./packet.js";
import type { Random } from "./random.js";
import type { SimServer } from "./server.js";

/** Damages stores, and offers their servers snapshots from the others. The core decides which to accept (R26). */
export class Healing {
  readonly #cluster: Cluster;
  readonly #random: Random;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#random = cluster.context.random("healing");
  }

  /** Damages one or two stores, often including the leader's. At least one store always stays intact. */
  damage(): void {
    const leader = this.#cluster.leader();
    const order = this.#random.shuffled(this.#whole());
    if (this.#random.chance(0.5)) order.sort((a, b) => Number(b === leader) - Number(a === leader));
    for (const server of order.slice(0, Math.min(this.#random.between(1, 2), order.length - 1))) {
      const { context } = this.#cluster;
      context.count("storeDamage");
      if (this.#damaged().length > 0) context.marks.hit("twoStoresDamaged");
      server.damageStore();
      this.#offerLater(server, null);
    }
  }

  /**
   * Prepares for the liveness phase, and returns whether any store is still damaged. If no intact voter has all the
   * entries that the damaged servers have compacted, only a backup could help, so the damage is undone.
   */
  settle(): boolean {
    const damaged = this.#damaged();
    if (this.#whole().some((server) => this.#canHeal(server, damaged))) return damaged.length > 0;
    for (const server of damaged) {
      if (server.life !== "down") server.crash("kill");
      server.store.isDamaged = false;
    }
    return false;
  }

  #canHeal(source: SimServer, damaged: readonly SimServer[]): boolean {
    const { context, oracle } = this.#cluster;
    if (!this.#cluster.configurations().every(({ voters }) => voters.includes(source.id))) return false;
    const tail = context.parameters.compactionTailEntries ?? Infinity;
    return damaged.every(({ memory, store }) => {
      // A compaction may still be in flight to the disk.
      const index = Math.max(memory.baseIndex, store.checkpoint.base.index - tail);
      const { entries } = source.durable;
      return index <= entries.baseIndex || (index <= entries.lastIndex && oracle.isCommitted(entries, index));
    });
  }

  #offerLater(server: SimServer, offered: Snapshot | null): void {
    const { context } = this.#cluster;
    const { faultMicros, tickMicros } = context.parameters;
    // A transfer is slow, but a snapshot that has already arrived is offered again at every tick.
    const mean = offered === null && !context.healed ? faultMicros : tickMicros;
    context.after(this.#random.wait(mean), () => {
      if (!server.store.isDamaged || server.life === "gone") return;
      const snapshot = offered ?? this.#fetch();
      if (snapshot !== null && this.#restore(server, snapshot)) return;
      this.#offerLater(server, this.#random.chance(0.7) ? snapshot : null);
    });
  }

  #fetch(): Snapshot | null {
    const sources = this.#whole().filter(({ life }) => life === "up");
    if (sources.length === 0) return null;
    const { core, machine, memory, store } = this.#random.pick(sources);
    const base = core?.baseAt(machine.appliedIndex as LogIndex) ?? null;
    const chain = memory.chainAt(machine.appliedIndex);
    if (base === null || chain === null || this.#random.chance(0.3)) return store.checkpoint;
    return { base, chain, machine: new Machine(machine) };
  }

  #restore(server: SimServer, snapshot: Snapshot): boolean {
    const { index } = snapshot.base;
    if (server.isPaused || server.isInstalling || server.core?.mayRestoreStore(index) !== true) return false;
    check(
      server.durable.entries.chainAt(index) === snapshot.chain &&
        server.memory.chainAt(index) === snapshot.chain,
      "a restored store meets the log on the disk (R26)",
      () =>
        `${server.id} takes ${index}, and has ${server.memory.baseIndex} to ${server.durable.entries.lastIndex}`,
    );
    this.#cluster.context.marks.hit("storeRestored");
    server.restoreStore(snapshot);
    return true;
  }

  #whole(): SimServer[] {
    return this.#cluster.present().filter(({ isWitness, store }) => !isWitness && !store.isDamaged);
  }

  #damaged(): SimServer[] {
    return this.#cluster.present().filter(({ store }) => store.isDamaged);
  }
}
