import { LOG_FORMAT } from "@raftkv/fsm";
import { environmentNameOf, freePorts } from "@raftkv/node";
import type { NodeStatus } from "@raftkv/node";
import { atExit } from "../at-exit.js";
import { httpGet } from "../http.js";
import type { Patience } from "../until.js";
import { Cluster, settingsOf } from "./cluster.js";
import type { ClusterOptions } from "./cluster.js";
import { NodeProcess, describeEnd } from "./node-process.js";
import type { Ended } from "./node-process.js";
import { RAFTKV } from "./raftkv.js";

export interface NodeProcessesOptions extends ClusterOptions {
  readonly processes: true;
  /** The `raftkv` of another build for some of the nodes, by their names. */
  readonly builds?: Readonly<Record<string, string>>;
  /** False: the directories hold a cluster already, and the nodes start without `--init`. */
  readonly init?: boolean;
  /** Added to the environment of this process. A variable that is `undefined` is left out. */
  readonly env?: NodeJS.ProcessEnv;
  /** Added to that for one node, at each of its starts. */
  readonly envOf?: (name: string) => NodeJS.ProcessEnv;
  /** Further flags of `raftkv node start`. */
  readonly flags?: readonly string[];
  /** The address that clients are told, such as that of a proxy. The default is where the node listens. */
  readonly advertised?: (name: string) => string;
  /** The same for the other nodes. */
  readonly peerAddress?: (name: string) => string;
  /** The file that a node's standard output is appended to. */
  readonly logOf?: (name: string) => string;
}

/** Where a node listens, and whether it is one of the first members or joins them. */
interface Place {
  readonly client: string;
  readonly peer: string;
  readonly joins: boolean;
}

/** The long runs recover large stores, and each look takes processor time from the nodes. */
const LONG_RUN = { limitMs: 120_000, everyMs: 100 };
/** A hash reads all keys and values: a million of them take half a minute of a core, and more when others want it. */
const HASH_MS_MAX = 300_000;
const LOOK_MS_MAX = 1_000;
/** A graceful end writes a checkpoint first. */
const GRACE_MS = 60_000;

/** Starts, kills, pauses and awaits `raftkv node start` as children of this process. They end with it. */
export class NodeProcesses extends Cluster {
  /** The `raftkv` that a node is started with from now on, by its name. The default is this build's. */
  readonly builds: Map<string, string>;
  protected override readonly patience: Patience;
  readonly #options: NodeProcessesOptions;
  readonly #firstNames: readonly string[];
  readonly #places = new Map<string, Place>();
  readonly #processes = new Map<string, NodeProcess>();
  /** The nodes whose latest process is of another build. */
  readonly #foreign = new Set<string>();
  readonly #leaveAtExit = atExit(() => {
    void this.killAll();
    this.removeOwnDirectory();
  });

  private constructor(options: NodeProcessesOptions, ports: readonly number[]) {
    super(options);
    this.#options = options;
    this.builds = new Map(Object.entries(options.builds ?? {}));
    this.patience = options.patient === false ? LONG_RUN : { everyMs: LONG_RUN.everyMs };
    for (let at = 0; 2 * at < ports.length; at += 1)
      this.#places.set(`n${at + 1}`, placeAt(ports.slice(2 * at, 2 * at + 2), false));
    this.#firstNames = this.names;
  }

  static async plan(options: NodeProcessesOptions): Promise<NodeProcesses> {
    return new NodeProcesses(options, await freePorts((options.nodes ?? 3) * 2));
  }

  /** Prepares a node that is to join the others. A name that was there before keeps its addresses. */
  async prepareToJoin(name: string): Promise<void> {
    const known = this.#places.get(name);
    this.#places.set(
      name,
      known === undefined ? placeAt(await freePorts(2), true) : { ...known, joins: true },
    );
  }

  get names(): readonly string[] {
    return [...this.#places.keys()];
  }

  get runningNames(): readonly string[] {
    return this.names.filter((name) => this.running(name));
  }

  endpoint(name: string): string {
    return this.#place(name).client;
  }

  peerEndpoint(name: string): string {
    return this.#place(name).peer;
  }

  async launch(name: string): Promise<void> {
    this.spawn(name);
  }

  /** Starts a node, and returns its process id. It does not wait for the node. */
  spawn(name: string, executable = this.builds.get(name) ?? RAFTKV): number {
    const { env, envOf, logOf } = this.#options;
    // The settings go as variables, since an older build would refuse a flag that it does not know.
    const settings = Object.entries(settingsOf(this.#options)).map(
      ([setting, value]) => [environmentNameOf(setting), String(value)] as const,
    );
    const started = new NodeProcess(
      [executable, ...this.#arguments(name)],
      { ...process.env, RAFTKV_LOG_LEVEL: "warn", ...Object.fromEntries(settings), ...env, ...envOf?.(name) },
      logOf?.(name) ?? null,
    );
    this.#processes.set(name, started);
    if (executable === RAFTKV) this.#foreign.delete(name);
    else this.#foreign.add(name);
    return started.pid;
  }

  /** Starts every node that does not run. */
  spawnMissing(): void {
    for (const name of this.names) if (!this.running(name)) this.spawn(name);
  }

  running(name: string): boolean {
    return this.#processes.get(name)?.running === true;
  }

  /** It was started, and has ended by itself or was killed. */
  hasEnded(name: string): boolean {
    return this.#processes.get(name)?.running === false;
  }

  /** Resolves when the node's latest process is gone. */
  ended(name: string): Promise<Ended> {
    return this.#process(name).ended;
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  kill(name: string): Promise<Ended> {
    return this.#process(name).kill();
  }

  /** Kills all in the same moment. */
  async killAll(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((one) => one.kill()));
  }

  /** Sends SIGTERM, and SIGKILL when the node is still there after `graceMs`. */
  stop(name: string, graceMs = GRACE_MS): Promise<Ended> {
    return this.#process(name).terminate(graceMs);
  }

  /** Sends SIGSTOP. Returns false when there is no process to pause. */
  pause(name: string): boolean {
    return this.#processes.get(name)?.pause() ?? false;
  }

  resume(name: string): void {
    this.#processes.get(name)?.resume();
  }

  /** Kills the leader, and starts it again once another node leads. */
  async changeLeader(): Promise<void> {
    const { name, term } = await this.leader();
    await this.kill(name);
    await this.leader((next) => next.term > term);
    this.spawn(name);
  }

  /** What the node says of itself. @throws it does not answer. */
  status(name: string, withHash = false): Promise<NodeStatus> {
    return withHash ? this.#status(name, "?hash=true", HASH_MS_MAX) : this.#status(name, "");
  }

  /** The same, but null when the node does not answer at once. */
  async look(name: string): Promise<NodeStatus | null> {
    if (!this.#mayAnswer(name)) return null;
    return this.#status(name, "", LOOK_MS_MAX).catch(() => null);
  }

  /** Waits until the node answers linearizable reads. @throws {NodeFailure} */
  async ready(name: string): Promise<void> {
    const look = async () => ((await httpGet(this.endpoint(name), "/ready")).ok ? true : null);
    await this.reach(`${name} is ready`, look, [name]);
  }

  protected override get awakeNames(): readonly string[] {
    return this.names.filter((name) => this.#mayAnswer(name));
  }

  protected async whyGone(name: string): Promise<string | null> {
    return this.hasEnded(name) ? describeEnd(name, await this.ended(name)) : null;
  }

  protected get logFormat(): number | null {
    return this.#foreign.size > 0 ? null : LOG_FORMAT;
  }

  protected async endAll(): Promise<void> {
    await this.killAll();
    this.#leaveAtExit();
  }

  #arguments(name: string): string[] {
    const { witnesses = 0, init = true, flags = [], advertised, peerAddress } = this.#options;
    const peer = peerAddress ?? ((to) => this.peerEndpoint(to));
    const first = this.#firstNames;
    const isWitness = (member: string): boolean => first.indexOf(member) >= first.length - witnesses;
    const members = first.map((member) => `${member}=${peer(member)}${isWitness(member) ? "/witness" : ""}`);
    const args = ["node", "start", "--name", name, "--data-dir", this.dataDir(name), ...flags];
    args.push("--listen-client", this.endpoint(name), "--listen-peer", this.peerEndpoint(name));
    if (this.#place(name).joins) args.push("--join");
    else if (init) args.push("--init", "--initial-cluster", members.join(","));
    if (advertised !== undefined) args.push("--advertise-client", advertised(name));
    if (peerAddress !== undefined) args.push("--advertise-peer", peer(name));
    if (isWitness(name)) args.push("--witness");
    return args;
  }

  async #status(name: string, query: string, limitMs?: number): Promise<NodeStatus> {
    const { body } = await httpGet(this.endpoint(name), `/v1/status${query}`, limitMs);
    return JSON.parse(body) as NodeStatus;
  }

  #mayAnswer(name: string): boolean {
    return this.running(name) && !this.#process(name).paused;
  }

  #process(name: string): NodeProcess {
    const found = this.#processes.get(name);
    if (found === undefined) throw new Error(`${name} was never started`);
    return found;
  }

  #place(name: string): Place {
    const place = this.#places.get(name);
    if (place === undefined) throw new Error(`there is no ${name}`);
    return place;
  }
}

function placeAt([client, peer]: readonly number[], joins: boolean): Place {
  return { client: `127.0.0.1:${client}`, peer: `127.0.0.1:${peer}`, joins };
}
