// An operator who follows the guide to a cluster's upkeep, and waits for nothing but `raftkv health --ignore-backup`.
import { until } from "@raftkv/kit";
import { addPeerProxy, healthCommand, pause } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { SLOWLY } from "./auto-cluster.js";

const OVERLAP_MS = 5_000;

/** A member has one machine at a time, and the cluster knows each machine under a name of its own. */
export class Operator {
  /** The machines that members have left, with their disks as they were. */
  readonly oldMachines: string[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #health: ReturnType<typeof healthCommand>;
  readonly #machines: Map<string, string>;
  readonly #proxies = new Map<string, string>();
  readonly #balancer: string | null;

  /** With a `balancer`, the command gets no other address. */
  constructor(cluster: SimulatedCluster, balancer: string | null = null) {
    this.#balancer = balancer;
    this.#cluster = cluster;
    this.#health = healthCommand(cluster, ["--ignore-backup"]);
    this.#machines = new Map(cluster.names.map((name) => [name, name]));
  }

  get members(): string[] {
    return [...this.#machines.keys()];
  }

  get endpoints(): string[] {
    return this.members.map((name) => this.#cluster.endpoint(this.machineOf(name)));
  }

  machineOf(name: string): string {
    return this.#machines.get(name) ?? name;
  }

  /** Returns the member's recorded address. */
  peerOf(name: string): string {
    return this.#proxies.get(name) ?? this.#cluster.peer(this.machineOf(name));
  }

  isBehindProxy(name: string): boolean {
    return this.#proxies.has(name);
  }

  /** Gives the command either all endpoints or a single one, through which it must find the others. */
  async awaitHealth(): Promise<void> {
    const { random } = this.#cluster.world;
    const endpoints = random.chance(0.5) ? this.endpoints : [random.pick(this.endpoints)];
    const passes = async (): Promise<true> => {
      const { exitCode, output } = await this.#health(this.#balancer === null ? endpoints : [this.#balancer]);
      if (exitCode !== 0) throw new Error(output);
      return true;
    };
    await until("health passes", passes, { ...SLOWLY, everyMs: random.magnitude(50, 1_000) });
  }

  async restart(name: string): Promise<void> {
    await this.#halt(name);
    this.#cluster.launch(this.machineOf(name));
  }

  /** Starts the member with an empty disk. That disk is slow, so the operator can act before it is filled. */
  wipe(name: string): void {
    const [cluster, machine] = [this.#cluster, this.machineOf(name)];
    cluster.wipe(machine);
    cluster.machine(machine).disk.drawMs = () => 10;
    this.#launch(name);
  }

  /** Moves a member along with its data, to an address of the new machine or of a proxy before it. */
  async move(name: string, { behindProxy }: { readonly behindProxy: boolean }): Promise<void> {
    const cluster = this.#cluster;
    await this.#halt(name);
    this.#copyToNewMachine(name);
    this.#proxies.delete(name);
    if (behindProxy)
      this.#proxies.set(
        name,
        addPeerProxy(cluster, () => this.machineOf(name)),
      );
    const client = await until("a member answers", () => cluster.connect({ endpoints: this.endpoints }));
    await until(
      `${name} is updated`,
      () => client.members.update(name, { peer: this.peerOf(name) }).then(() => true),
      SLOWLY,
    );
    await client.close();
    this.#launch(name);
  }

  /**
   * Leads the member's proxy to a new machine, and ends the old process only later. If the old one has got further
   * meanwhile, the new one is an earlier copy, which the guide forbids. The operator then goes back.
   */
  async overlap(name: string): Promise<void> {
    const [cluster, old] = [this.#cluster, this.machineOf(name)];
    const before = await cluster.status(old);
    this.#copyToNewMachine(name);
    this.#launch(name);
    await pause(OVERLAP_MS);
    const { lastIndex, term } = await cluster.status(old);
    if (lastIndex !== before.lastIndex || term !== before.term) {
      this.oldMachines.splice(-1, 1, this.machineOf(name));
      this.#machines.set(name, old);
    }
    const left = this.oldMachines.at(-1) ?? old;
    if (cluster.world.random.chance(0.5)) cluster.kill(left);
    else cluster.machine(left).losePower();
  }

  /** Stops a member, or cuts its power. A member that was stopped before keeps what it has not synced. */
  async #halt(name: string): Promise<void> {
    const [cluster, machine] = [this.#cluster, this.machineOf(name)];
    if (!cluster.running.includes(machine)) return;
    if (cluster.world.random.chance(0.5)) await cluster.stop(machine);
    else cluster.machine(machine).losePower();
  }

  #copyToNewMachine(name: string): void {
    const [cluster, old] = [this.#cluster, this.machineOf(name)];
    const next = `${name}.${this.oldMachines.push(old)}`;
    const witness = cluster.settings.get(old)?.witness === true;
    cluster.plan(next, { name, witness }).disk = cluster.machine(old).disk.copy();
    this.#machines.set(name, next);
  }

  /** A new installation lists the members' present addresses, as the folders of `raftkv setup` do. */
  #launch(name: string): void {
    const cluster = this.#cluster;
    const listed = (one: string): string =>
      `${one}=${this.peerOf(one)}${cluster.settings.get(one)?.witness === true ? "/witness" : ""}`;
    const initialCluster = this.members.map(listed).join();
    cluster.configure(this.machineOf(name), { advertisePeer: this.peerOf(name), initialCluster });
    cluster.launch(this.machineOf(name));
  }
}
