import type { Client, ConnectOptions } from "@raftkv/client";
import type { NodeParts, NodeStatus, RawNodeOptions, RunningNode, Service } from "@raftkv/node";
import { metricIn } from "../metric.js";
import { until } from "../until.js";
import { SimulatedBackup, mountKey } from "./backup.js";
import { getPage } from "./modules/http.js";
import type { Page } from "./modules/http.js";
import type { Product } from "./product.js";
import { Disk } from "./system/disk.js";
import { File } from "./system/inodes.js";
import { Machine } from "./system/machine.js";
import type { Process } from "./system/process.js";
import { currentProcess } from "./system/world.js";
import type { World } from "./system/world.js";

type NodeOptions = ReturnType<Product["parseNodeOptions"]>;

export const CLIENT_PORT = 7401;
export const PEER_PORT = 7501;
export const DATA_DIR = "/data";
/** A `clusterFile` at this path outlives `wipe`. */
export const CLUSTER_FILE = "/cluster.json";
/** The simulated network has no TLS. */
const DEFAULTS = { insecure: true, authWithoutPeerTls: true, walSegmentBytes: "64KiB", passwordCost: 1 };

export interface SimulatedClusterOptions {
  /** The number of members, including witnesses. The default is three. */
  readonly nodes?: number;
  /** The last members are the witnesses. */
  readonly witnesses?: number;
  readonly settings?: RawNodeOptions;
  /** Whether the cluster begins as its first member, and grows to the others. It then has no witnesses. */
  readonly hasGrown?: boolean;
  /** Whether the members advertise host names, such as n1.test, instead of their IP addresses. */
  readonly hasNames?: boolean;
  /** Parts that only the named members get, such as `{ n2: { logFormat: 6 } }`. */
  readonly partsOf?: Readonly<Record<string, NodeParts>>;
  /** The parts of all members. */
  readonly parts?: NodeParts;
}

/** Whole nodes on simulated machines. Its methods are called from the driver, the process that also runs the clients. */
export class SimulatedCluster {
  readonly world: World;
  readonly product: Product;
  readonly driver: Process;
  readonly backup: SimulatedBackup;
  /** The machine of each member that was planned and has not been forgotten. */
  readonly machines = new Map<string, Machine>();
  /** Each member's settings, which its next start uses. */
  readonly settings = new Map<string, RawNodeOptions>();
  parts: NodeParts;
  /** The user and password that `connect` gives to its clients. */
  login: Pick<ConnectOptions, "user" | "password"> = {};
  /** The parts that override `parts` at a member's next start. */
  readonly partsOf: Map<string, NodeParts>;
  /** Is told when a node's process ends by itself with an error. By default, any error but REMOVED fails the run. */
  onFailed: (name: string, error: unknown) => void = (_name, error) => {
    if ((error as { readonly code?: unknown }).code !== "REMOVED") this.world.fail(error);
  };
  readonly #hasNames: boolean;
  readonly #common: RawNodeOptions;
  readonly #nodes = new WeakMap<Process, RunningNode>();
  readonly #services = new WeakMap<Process, Service>();

  constructor(
    world: World,
    product: Product,
    {
      nodes = 3,
      witnesses = 0,
      settings = {},
      parts = {},
      partsOf = {},
      hasNames = false,
    }: SimulatedClusterOptions,
  ) {
    this.world = world;
    this.#hasNames = hasNames;
    this.product = product;
    this.backup = new SimulatedBackup(world, product);
    this.parts = { protocols: [product.etcdApi], ...parts };
    this.partsOf = new Map(Object.entries(partsOf));
    this.#common = { ...DEFAULTS, ...settings };
    this.driver = this.newMachine("driver").spawn((error) => world.fail(error));
    const names = Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
    for (const [at, name] of names.entries())
      this.plan(name, { init: settings.auto !== true, witness: at >= nodes - witnesses });
    const members = names.map(
      (name, at) => `${name}=${this.peer(name)}${at >= nodes - witnesses ? "/witness" : ""}`,
    );
    for (const name of names) this.configure(name, { initialCluster: members.join(",") });
  }

  get names(): string[] {
    return [...this.machines.keys()];
  }

  /** The members whose nodes have started and still run. */
  get running(): string[] {
    return this.names.filter((name) => this.#node(name) !== undefined);
  }

  get endpoints(): string[] {
    return this.names.map((name) => this.endpoint(name));
  }

  others(name: string): string[] {
    return this.names.filter((other) => other !== name);
  }

  machine(name: string): Machine {
    const machine = this.machines.get(name);
    if (machine === undefined) throw new Error(`there is no node ${name}`);
    return machine;
  }

  endpoint(name: string): string {
    return `${this.machine(name).address}:${CLIENT_PORT}`;
  }

  /** Returns the host name or IP address that a member advertises. */
  host(name: string): string {
    return this.#hasNames ? `${name}.test` : this.machine(name).address;
  }

  peer(name: string): string {
    return `${this.host(name)}:${PEER_PORT}`;
  }

  /** Returns a machine with a new address, which belongs to no member. */
  newMachine(name: string): Machine {
    const { machines } = this.world.network;
    const machine = new Machine(this.world, name, `10.0.0.${machines.size + 1}`);
    machines.set(machine.address, machine);
    return machine;
  }

  /** Gives a member a new machine, without starting it. A member that is to join needs `{ join: true }`. */
  plan(name: string, settings: RawNodeOptions): Machine {
    this.machines.set(name, this.newMachine(name));
    const { address } = this.machine(name);
    this.world.network.names.records.set(this.host(name), address);
    const addresses = {
      listenClient: this.endpoint(name),
      listenPeer: `${address}:${PEER_PORT}`,
      ...(this.#hasNames && {
        advertiseClient: `${this.host(name)}:${CLIENT_PORT}`,
        advertisePeer: this.peer(name),
      }),
    };
    this.settings.set(name, { ...this.#common, name, dataDir: DATA_DIR, ...addresses, ...settings });
    return this.machine(name);
  }

  configure(name: string, settings: RawNodeOptions): void {
    this.settings.set(name, { ...this.settings.get(name), ...settings });
  }

  /** Starts a node's process, and does not wait for anything. */
  launch(name: string): void {
    const options = this.#optionsOf(name);
    const process = this.machine(name).spawn((error) => this.onFailed(name, error));
    const { protocols = [], ...parts } = { ...this.parts, ...this.partsOf.get(name) };
    const borrow = (service: Service): object => {
      this.#services.set(process, service);
      return {};
    };
    const live = async (): Promise<void> => {
      const node = await this.product.startNode(options, { ...parts, protocols: [...protocols, borrow] });
      this.#nodes.set(process, node);
      await node.ended;
      process.kill();
    };
    process.post(() => void live().catch((error: unknown) => process.crash(error)));
  }

  #optionsOf(name: string): NodeOptions {
    // The driver parses the settings, so it needs the key too.
    if (this.settings.get(name)?.backupKeyFile !== undefined)
      for (const { disk } of [this.driver.machine, this.machine(name)]) mountKey(disk);
    // The parser wants certificates beside `initialAuth`.
    const { initialAuth, ...settings } = this.settings.get(name) ?? {};
    return { ...this.product.parseNodeOptions(settings, {}), initialAuth: initialAuth === true };
  }

  /** Runs `act` in a process of its own on a stopped member's machine, as a command with that node's settings runs. */
  onMachine<T>(name: string, act: (options: NodeOptions) => Promise<T>): Promise<T> {
    const [caller, options] = [currentProcess(), this.#optionsOf(name)];
    const process = this.machine(name).spawn((error) => this.world.fail(error));
    this.backup.commands.add(process);
    return new Promise((resolve, reject) => {
      const exit = (settle: () => void): void => {
        caller.post(settle);
        process.kill();
      };
      process.post(() => {
        void act(options).then(
          (result) => exit(() => resolve(result)),
          (error: unknown) => exit(() => reject(error)),
        );
      });
    });
  }

  /** Starts a node that is expected to fail, and returns the error that ends it. */
  async failureOf(name: string): Promise<Error> {
    const { onFailed } = this;
    let failure: Error | null = null;
    this.onFailed = (which, error) => (which === name ? (failure = error as Error) : onFailed(which, error));
    this.launch(name);
    return until<Error>(`${name} fails`, () => failure).finally(() => (this.onFailed = onFailed));
  }

  /** Starts the named nodes, or all stopped ones, and returns the leader's status once the cluster has settled. */
  async start(...names: string[]): Promise<NodeStatus> {
    const chosen =
      names.length > 0 ? names : this.names.filter((name) => this.machine(name).process === null);
    for (const name of chosen) this.launch(name);
    await until("the nodes listen", () => chosen.every((name) => this.running.includes(name)));
    return this.settled();
  }

  kill(name: string): void {
    this.machine(name).process?.kill();
  }

  /** Stops a node as SIGTERM does, and resolves when its process has ended. */
  async stop(name: string): Promise<void> {
    const { process } = this.machine(name);
    if (process === null) return;
    await until(`${name} has started`, () => !process.isAlive || this.#nodes.has(process));
    process.post(() => void this.#nodes.get(process)?.close());
    await until(`${name} has stopped`, () => !process.isAlive);
  }

  /** Kills a node and gives its machine an empty disk, which has only the `CLUSTER_FILE`. */
  wipe(name: string): void {
    this.kill(name);
    const machine = this.machine(name);
    const kept = machine.disk.find(CLUSTER_FILE);
    machine.disk = new Disk(this.world);
    if (kept === undefined) return;
    machine.disk.link(kept, CLUSTER_FILE);
    machine.disk.root.sync(machine.disk.root.version);
  }

  /**
   * Starts the first member alone, and adds the others one by one. Each lists only those before it, as with `raftkv
   * setup member`. Returns the leader's status once all vote.
   */
  async grow(): Promise<NodeStatus> {
    const { names } = this;
    for (const [at, name] of names.entries()) {
      const initialCluster = names.slice(0, Math.max(1, at)).map((one) => `${one}=${this.peer(one)}`);
      const joins = at > 0 && this.#common.auto !== true;
      this.configure(name, {
        initialCluster: initialCluster.join(),
        ...(joins ? { init: false, join: true } : {}),
      });
      this.launch(name);
      await until(`${name} votes`, async () => {
        const client = await this.product.client.connect({
          endpoints: this.endpoints.slice(0, at + 1),
          sessions: false,
        });
        try {
          const member = (await client.members.list()).find((one) => one.name === name);
          if (member === undefined) await client.members.add(name, { peer: this.peer(name) });
          return member?.role === "voter";
        } finally {
          await client.close();
        }
      });
    }
    return this.settled();
  }

  /** Cuts one lane, or all lanes, in one direction. "driver" names the clients. Returns a function that ends the cut. */
  cut(from: string, to: string, lane: string | null = null): () => void {
    const machine = (name: string): Machine => (name === "driver" ? this.driver.machine : this.machine(name));
    return this.world.network.impair({ from: machine(from), to: machine(to), lane, delayMs: Infinity });
  }

  /** Limits each of the clients' connections to this rate. The members' links stay fast. */
  thinOut(bytesPerMs: number): void {
    this.world.network.thinLink = { machine: this.driver.machine, bytesPerMs };
    this.world.network.windowBytes = 64 * 1024;
  }

  /** Keeps the members' writes to their write-ahead logs from starting. Returns a function that lets them start. */
  holdLog(...names: string[]): () => void {
    const disks = names.map((name) => this.machine(name).disk);
    for (const disk of disks) disk.heldLogWrites ??= [];
    return () => {
      for (const disk of disks) {
        for (const start of disk.heldLogWrites ?? []) start();
        disk.heldLogWrites = null;
      }
    };
  }

  /** Returns the entries of a directory below the member's data directory. */
  files(name: string, directory = ""): string[] {
    return [...this.machine(name).disk.directory(`${DATA_DIR}/${directory}`).entries.keys()];
  }

  /** Returns the text of a file below the member's data directory, or null if there is no such file. */
  read(name: string, path: string): string | null {
    const file = this.machine(name).disk.find(`${DATA_DIR}/${path}`);
    if (!(file instanceof File)) return null;
    const bytes = Buffer.alloc(file.size);
    file.read(bytes, 0);
    return bytes.toString();
  }

  page(name: string, path: string, headers: Readonly<Record<string, string>> = {}): Promise<Page> {
    return getPage(this.machine(name).address, CLIENT_PORT, path, headers);
  }

  post(name: string, path: string): Promise<Page> {
    return this.request(name, `POST ${path}`);
  }

  request(name: string, line: string, headers: Record<string, string> = {}, body = ""): Promise<Page> {
    const [method, path = ""] = line.split(" ");
    return getPage(this.machine(name).address, CLIENT_PORT, path, headers, method, body);
  }

  /** Returns the value of a metric that has a single series. */
  async metric(name: string, metric: string): Promise<number> {
    return metricIn((await this.page(name, "/metrics")).text, metric);
  }

  connect(options: Partial<ConnectOptions> = {}): Promise<Client> {
    return this.product.client.connect({ endpoints: this.endpoints, ...this.login, ...options });
  }

  /**
   * Runs `act` in a node's process, with the service that protocols use. `act` must not await or settle a promise of
   * the caller.
   * @throws {Error} the node does not run, or ends first.
   */
  inNode<T>(name: string, act: (node: RunningNode, service: Service) => Promise<T> | T): Promise<T> {
    const [caller, { process }, node] = [currentProcess(), this.machine(name), this.#node(name)];
    return new Promise((resolve, reject) => {
      if (process === null || node === undefined) throw new Error(`${name} does not run`);
      const call = { processEnded: () => caller.post(() => reject(new Error(`${name} has ended`))) };
      const answer = (settle: () => void): void => {
        if (process.resources.delete(call)) caller.post(settle);
      };
      process.resources.add(call);
      process.post(() => {
        void (async () => act(node, this.#services.get(process) as Service))().then(
          (result) => answer(() => resolve(result)),
          (error: unknown) => answer(() => reject(error)),
        );
      });
    });
  }

  status(name: string, { hash = false } = {}): Promise<NodeStatus> {
    return this.inNode(name, (node) => node.status({ hash }));
  }

  statuses(options: { readonly hash?: boolean } = {}): Promise<NodeStatus[]> {
    return Promise.all(this.running.map((name) => this.status(name, options)));
  }

  /** Waits for a leader, and returns the status of the one with the highest term. */
  leader(): Promise<NodeStatus> {
    return until("there is a leader", async () => leaderAmong(await this.statuses()));
  }

  /** Returns the leader's status once every running node has applied the leader's log. */
  settled(): Promise<NodeStatus> {
    return until("the running nodes have applied the leader's log", async () => {
      const all = await this.statuses();
      const leader = leaderAmong(all);
      return (
        leader !== null &&
        all.every((one) => one.leader === leader.name && one.appliedIndex >= leader.lastIndex) &&
        leader
      );
    });
  }

  /** Returns the statuses of the running members with data, once their state hashes are of one index. */
  converged(): Promise<NodeStatus[]> {
    return until("the replicas are at one index", async () => {
      const all = (await this.statuses({ hash: true })).filter(({ witness }) => !witness);
      return (
        all.every(
          ({ stateHashIndex }) => stateHashIndex !== null && stateHashIndex === all[0]?.stateHashIndex,
        ) && all
      );
    });
  }

  #node(name: string): RunningNode | undefined {
    const { process } = this.machine(name);
    return process === null ? undefined : this.#nodes.get(process);
  }
}

function leaderAmong(statuses: readonly NodeStatus[]): NodeStatus | null {
  return (
    statuses.filter(({ role }) => role === "leader").sort((one, other) => other.term - one.term)[0] ?? null
  );
}
