import { LOG_FORMAT } from "@raftkv/fsm";
import { environmentNameOf, freePorts } from "@raftkv/node";
import { NEW_CLUSTER_VARIABLE } from "@raftkv/node/internal/light";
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
  /** The `raftkv` command of another build, by node name. */
  readonly builds?: Readonly<Record<string, string>>;
  /** If this is false, the directories already hold a cluster and the nodes start without `--init`. */
  readonly init?: boolean;
  /** If this is true, the nodes of this build start with `--auto` instead of `--init`. */
  readonly auto?: boolean;
  /** These variables are added to this process's environment. A value of `undefined` removes a variable. */
  readonly env?: NodeJS.ProcessEnv;
  /** Returns additional variables for one node. It is called at each start. */
  readonly envOf?: (name: string) => NodeJS.ProcessEnv;
  /** Further flags of `raftkv node start`. */
  readonly flags?: readonly string[];
  /** The advertised client address, such as a proxy's. The default is the listening address. */
  readonly advertised?: (name: string) => string;
  /** The advertised peer address. */
  readonly peerAddress?: (name: string) => string;
  /** The file that a node's standard output is appended to. */
  readonly logOf?: (name: string) => string;
}

/** A node's addresses, and whether it joins an existing cluster. */
interface Place {
  readonly client: string;
  readonly peer: string;
  readonly joins: boolean;
}

/** Long runs recover large stores, and each poll takes processor time from the nodes. */
const LONG_RUN = { limitMs: 120_000, everyMs: 100 };
/** A hash reads all keys and values. A million keys take half a minute on an idle core. */
const HASH_MS_MAX = 300_000;
const LOOK_MS_MAX = 1_000;
/** A graceful shutdown writes a checkpoint first. */
const GRACE_MS = 60_000;

/** A cluster of `raftkv node start` child processes. They are killed when this process exits. */
export class NodeProcesses extends Cluster {
  /** The `raftkv` command for each node's future starts, by name. The default is this build's. */
  readonly builds: Map<string, string>;
  protected override readonly patience: Patience;
  readonly #options: NodeProcessesOptions;
  readonly #firstNames: readonly string[];
  readonly #places = new Map<string, Place>();
  readonly #processes = new Map<string, NodeProcess>();
  /** The nodes whose latest process runs another build. */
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

  /** Prepares a node that will join the cluster. A reused name keeps its addresses. */
  async prepareToJoin(name: string): Promise<void> {
    const known = this.#places.get(name);
    this.#places.set(
      name,
      known === undefined ? placeAt(await freePorts(2), true) : { ...known, joins: true },
    );
  }

  /** Gives a stopped node new addresses, and leaves it its directory. */
  async move(name: string): Promise<void> {
    this.#places.set(name, placeAt(await freePorts(2), this.#place(name).joins));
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
    // The settings are passed as variables, because an older build would reject an unknown flag.
    const settings = Object.entries(settingsOf(this.#options)).map(
      ([setting, value]) => [environmentNameOf(setting), String(value)] as const,
    );
    const started = new NodeProcess(
      [executable, ...this.#arguments(name, executable)],
      {
        ...process.env,
        RAFTKV_LOG_LEVEL: "warn",
        [NEW_CLUSTER_VARIABLE]: "1",
        ...Object.fromEntries(settings),
        ...env,
        ...envOf?.(name),
      },
      logOf?.(name) ?? null,
    );
    this.#processes.set(name, started);
    if (executable === RAFTKV) this.#foreign.delete(name);
    else this.#foreign.add(name);
    return started.pid;
  }

  spawnMissing(): void {
    for (const name of this.names) if (!this.running(name)) this.spawn(name);
  }

  running(name: string): boolean {
    return this.#processes.get(name)?.running === true;
  }

  /** Returns whether the node was started and has since exited. */
  hasEnded(name: string): boolean {
    return this.#processes.get(name)?.running === false;
  }

  /** Resolves when the node's latest process has exited. */
  ended(name: string): Promise<Ended> {
    return this.#process(name).ended;
  }

  pid(name: string): number {
    return this.#process(name).pid;
  }

  /** Sends SIGKILL, and resolves when the process has exited. */
  kill(name: string): Promise<Ended> {
    return this.#process(name).kill();
  }

  /** Kills all nodes at the same moment. */
  async killAll(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((one) => one.kill()));
  }

  /** Sends SIGTERM, and then SIGKILL if the node is still running after `graceMs`. */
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

  status(name: string, withHash = false): Promise<NodeStatus> {
    return withHash ? this.#status(name, "?hash=true", HASH_MS_MAX) : this.#status(name, "");
  }

  /** Returns the node's status, or null if the node does not answer within a second. */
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

  #arguments(name: string, executable: string): string[] {
    const { witnesses = 0, init = true, auto = false, flags = [], advertised, peerAddress } = this.#options;
    const peer = peerAddress ?? ((to) => this.peerEndpoint(to));
    const first = this.#firstNames;
    const isWitness = (member: string): boolean => first.indexOf(member) >= first.length - witnesses;
    const members = first.map((member) => `${member}=${peer(member)}${isWitness(member) ? "/witness" : ""}`);
    const args = ["node", "start", "--name", name, "--data-dir", this.dataDir(name), ...flags];
    args.push("--listen-client", this.endpoint(name), "--listen-peer", this.peerEndpoint(name));
    const start = auto && executable === RAFTKV ? "--auto" : "--init";
    if (this.#place(name).joins) args.push("--join");
    else if (init) args.push(start, "--initial-cluster", members.join(","));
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
