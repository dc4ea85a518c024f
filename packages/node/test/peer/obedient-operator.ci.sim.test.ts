// The operator restarts, wipes and moves members, and boots the machines that they have left. Programs meanwhile write
// to every machine, since some still list old addresses. A member that stops by itself fails the run.
import { byTier, until } from "@raftkv/kit";
import { HEALTH, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { SLOWLY } from "../support/auto-cluster.js";
import { Operator } from "../support/operator.js";
import { put } from "../support/recovering.js";

const SETTINGS = { auto: true, replaceAfterMs: 500, checkpointEntries: 50, logKeepEntries: 10 };
/** Long ticks make the waits cheap. */
const CHEAP = { ...SETTINGS, tickMs: 100, heartbeatMs: 200, electionTimeoutMs: 600 };
const SHAPES = {
  "three members": { nodes: 3, settings: CHEAP },
  "three members and the default timeouts @long": { nodes: 3, settings: SETTINGS },
  "five members @long": { nodes: 5, settings: CHEAP },
  "two members and a witness @long": { nodes: 3, witnesses: 1, settings: CHEAP },
};
/** A refused node dials several times within this time. */
const DIALLED_MS = 6_000;
/** The writes that are under way end within this time. */
const DRAIN_MS = 2_000;

class Upkeep {
  readonly operator: Operator;
  readonly acknowledged: string[] = [];
  isWriting = true;
  readonly #cluster: SimulatedCluster;
  /** The old machines that have said that they run from a copy. */
  readonly #copies = new Set<string>();
  /** The members' addresses at the time when each old machine was left. */
  readonly #knownPeers = new Map<string, string[]>();

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
    this.operator = new Operator(cluster);
    cluster.onFailed = (machine, error) => {
      const isOutdated = ["OLDER_COPY", "REMOVED"].includes((error as NodeJS.ErrnoException).code ?? "");
      if (!isOutdated || !this.operator.oldMachines.includes(machine)) cluster.world.fail(error);
    };
    void this.#write();
  }

  async restart(name: string): Promise<void> {
    await this.operator.restart(name);
    await this.operator.awaitHealth();
  }

  /** Wipes a member, and then the leader, which loses the majority unless the first votes again. */
  async wipe(name: string): Promise<void> {
    // Two members and a witness replace none by themselves (R30).
    if (this.#cluster.settings.get("n3")?.witness === true) return;
    this.operator.wipe(name);
    await this.operator.awaitHealth();
    this.operator.wipe((await this.#cluster.leader()).name);
    await this.operator.awaitHealth();
  }

  async move(name: string, behindProxy = this.#cluster.world.random.chance(0.3)): Promise<void> {
    this.#knownPeers.set(this.operator.machineOf(name), this.#otherPeers(name));
    await this.operator.move(name, { behindProxy });
    await this.operator.awaitHealth();
  }

  async overlap(name: string): Promise<void> {
    if (!this.operator.isBehindProxy(name)) await this.move(name, true);
    this.isWriting = false;
    await pause(DRAIN_MS);
    this.#knownPeers.set(this.operator.machineOf(name), this.#otherPeers(name));
    await this.operator.overlap(name);
    this.isWriting = true;
    await this.operator.awaitHealth();
  }

  /** Boots an old machine, which then stays on. Of those that cannot find a member, only one runs at a time (R41). */
  async bootOldMachine(name: string): Promise<void> {
    const [cluster, { operator }] = [this.#cluster, this];
    if (operator.oldMachines.length === 0) await this.move(name);
    const machine = cluster.world.random.pick(operator.oldMachines);
    const peers = operator.members.map((member) => operator.peerOf(member));
    const findsMember = (old: string) => this.#knownPeers.get(old)?.some((peer) => peers.includes(peer));
    if (!findsMember(machine))
      for (const old of operator.oldMachines) if (!findsMember(old)) cluster.kill(old);
    cluster.kill(machine);
    cluster.launch(machine);
    await pause(DIALLED_MS);
    if (findsMember(machine)) await this.#expectNoData(machine);
    await operator.awaitHealth();
  }

  /** A machine that has once known that it is a copy must never serve again, not even after a reboot. */
  async checkCopies(): Promise<void> {
    const cluster = this.#cluster;
    for (const machine of this.operator.oldMachines.filter((one) => cluster.running.includes(one))) {
      const page = await cluster.page(machine, "/health").catch(() => null);
      if (page?.text.includes('"RUNS_FROM_COPY"')) this.#copies.add(machine);
      if (this.#copies.has(machine)) await this.#expectNoData(machine);
    }
  }

  async #expectNoData(machine: string): Promise<void> {
    for (const path of ["/kv/step?consistency=serializable", "/health"]) {
      const page = await this.#cluster.page(machine, path).catch(() => null);
      expect(page?.status ?? 503, `the old machine ${machine} answers ${path} with ${page?.text}`).to.equal(
        503,
      );
    }
  }

  #otherPeers(name: string): string[] {
    return this.operator.members.flatMap((one) => (one === name ? [] : this.operator.peerOf(one)));
  }

  async #write(): Promise<never> {
    const cluster = this.#cluster;
    const random = cluster.world.random.fork();
    for (let count = 0; ; count += 1) {
      await pause(random.magnitude(20, 1_000));
      const key = `key-${count}`;
      if (this.isWriting && cluster.running.length > 0)
        void put(cluster, random.pick(cluster.running), key).then(
          (isDone) => isDone && this.acknowledged.push(key),
        );
    }
  }
}

const STEPS = ["restart", "wipe", "move", "overlap", "bootOldMachine"] as const;

describe("an operator who waits only for `raftkv health` (C30, R41)", () => {
  for (const [shape, members] of Object.entries(SHAPES))
    it(`loses no write, reads no copy and leaves no member out, with ${shape}`, () =>
      simulate({ ...members, guest: HEALTH }, async (cluster) => {
        const { random } = cluster.world;
        const upkeep = new Upkeep(cluster);
        const { operator } = upkeep;
        const drawn = Array.from({ length: byTier(0, 10) }, () => random.pick(STEPS));
        const connect = () => cluster.connect({ endpoints: operator.endpoints, sessions: false });
        await operator.awaitHealth();
        for (const step of random.shuffled([...STEPS, ...drawn])) {
          const name = random.pick(operator.members);
          cluster.world.tell("driver", `${step} ${name}`);
          await until(
            "a write is acknowledged",
            () => put(cluster, operator.machineOf("n1"), "step"),
            SLOWLY,
          );
          await upkeep[step](name);
          await upkeep.checkCopies();
        }
        const acknowledged = [...upkeep.acknowledged];
        const client = await connect();
        const stored: string[] = [];
        for await (const found of client.range({ prefix: "key-" })) stored.push(found.key);
        expect(acknowledged).not.to.deep.equal([]);
        expect(
          acknowledged.filter((key) => !stored.includes(key)),
          "the lost keys",
        ).to.deep.equal([]);
        for (const name of operator.members)
          expect(await cluster.status(operator.machineOf(name)), name).to.include({ voting: true });
      }));

  it("gets no second cluster from two old machines that were stopped in order, although all members have moved (R27)", () =>
    simulate({ guest: HEALTH, settings: CHEAP }, async (cluster) => {
      const operator = new Operator(cluster);
      for (const name of operator.members) {
        await pause(DRAIN_MS);
        await cluster.stop(name);
        await operator.move(name, { behindProxy: false });
        await operator.awaitHealth();
      }
      cluster.launch("n2");
      expect(await cluster.failureOf("n1")).to.include({ code: "OLDER_COPY" });
      expect(await put(cluster, "n2", "forked")).to.equal(false);
    }));
});
