import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@raftkv/node";
import type { NodeStatus } from "@raftkv/node";
import { atExit } from "./at-exit.js";
import { httpGet } from "./http.js";
import { NodeProcess, describeEnd } from "./node-process.js";
import type { Ended } from "./node-process.js";
import { RAFTKV } from "./raftkv.js";
import { until } from "./until.js";

export interface NodeProcessesOptions {
  /** The members of the new cluster are named n1, n2 and so on. */
  readonly nodes: number;
  /** The last so many of them are witnesses. */
  readonly witnesses?: number;
  /** False: the directories hold a cluster already, and the nodes start without `--init`. */
  readonly init?: boolean;
  /** Where the nodes keep their directories. It stays the caller's. The default is a temporary one that `stop` removes. */
  readonly dir?: string;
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

/**
 * Settings for tests that measure no speed. By default a node fills 32 MiB of segments with zeros when it starts, and its ticks and
 * heartbeats take a twentieth of a processor while it waits.
 */
export const LIGHT_NODES = {
  RAFTKV_WAL_SEGMENT_BYTES: "256KiB",
  RAFTKV_TICK_MS: "25",
  RAFTKV_HEARTBEAT_MS: "100",
} as const;

/** Nodes did not come to what they must, or one of them ended meanwhile. */
export class NodeFailure extends Error {
  override readonly name = "NodeFailure";
}

/** Where a node listens, and whether it is one of the first members or joins them. */
interface Place {
  readonly client: string;
  readonly peer: string;
  readonly joins: boolean;
}

/** Nodes start and elect within this time on a busy machine. Each look takes processor time from them. */
const PATIENT = { limitMs: 120_000, everyMs: 100 };
/** A hash reads all keys and values: a million of them take half a minute of a core, and more when others want it. */
const HASH_MS_MAX = 300_000;
const LOOK_MS_MAX = 1_000;
/** A graceful end writes a checkpoint first. */
const GRACE_MS = 60_000;

/** Starts, kills, pauses and awaits `raftkv node start` as children of this process. They end with it. */
export class NodeProcesses {
  readonly dir: string;
  readonly #options: NodeProcessesOptions;
  readonly #places = new Map<string, Place>();
  readonly #processes = new Map<string, NodeProcess>();
  readonly #leaveAtExit = atExit(() => {
    void this.killAll();
    this.#removeOwnDirectory();
  });

  private constructor(options: NodeProcessesOptions, ports: readonly number[]) {
    this.#options = options;
    for (let at = 0; at < options.nodes; at += 1)
      this.#places.set(`n${at + 1}`, placeAt(ports.slice(2 * at, 2 * at + 2), false));
    this.dir = options.dir ?? mkdtempSync(join(tmpdir(), "raftkv-processes-"));
    mkdirSync(this.dir, { recursive: true });
  }

  /** Gives each node its addresses. Nothing runs yet. */
  static async prepare(options: NodeProcessesOptions): Promise<NodeProcesses> {
    return new NodeProcesses(options, await freePorts(options.nodes * 2));
  }

  /** Resolves when the cluster has a leader. */
  static async start(options: NodeProcessesOptions): Promise<NodeProcesses> {
    const nodes = await NodeProcesses.prepare(options);
    try {
      await nodes.startAll();
    } catch (error) {
      await nodes.stop();
      throw error;
    }
    return nodes;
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

  get endpoints(): string[] {
    return this.names.map((name) => this.endpoint(name));
  }

  endpoint(name: string): string {
    return this.#place(name).client;
  }

  peerEndpoint(name: string): string {
    return this.#place(name).peer;
  }

  dataDir(name: string): string {
    return join(this.dir, name);
  }

  /** Starts a node, by default of today's build, and returns its process id. It does not wait for the node. */
  spawn(name: string, executable = RAFTKV): number {
    const { env, envOf, logOf } = this.#options;
    const started = new NodeProcess(
      [executable, ...this.#arguments(name)],
      { ...process.env, RAFTKV_LOG_LEVEL: "warn", ...env, ...envOf?.(name) },
      logOf?.(name) ?? null,
    );
    this.#processes.set(name, started);
    return started.pid;
  }

  /** Starts every node that does not run. */
  spawnMissing(): void {
    for (const name of this.names) if (!this.running(name)) this.spawn(name);
  }

  /** Does the same, and resolves when one of them leads. @throws {NodeFailure} */
  async startAll(): Promise<NodeStatus> {
    this.spawnMissing();
    return this.reach("a leader", () => this.#claimedLeader());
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
  terminate(name: string, graceMs = GRACE_MS): Promise<Ended> {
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

  /** Waits for a leader that is as `wanted`. Where several nodes claim to lead, the highest term counts. */
  leader(wanted: (leader: NodeStatus) => boolean = () => true): Promise<NodeStatus> {
    const look = async (): Promise<NodeStatus | null> => {
      const found = await this.#claimedLeader();
      if (found === null || wanted(found)) return found;
      throw new Error(`${found.name} leads in term ${found.term}`);
    };
    return until("a leader", look, PATIENT);
  }

  /** Waits until the node answers linearizable reads. @throws {NodeFailure} */
  async ready(name: string): Promise<void> {
    const look = async () => ((await httpGet(this.endpoint(name), "/ready")).ok ? true : null);
    await this.reach(`${name} is ready`, look, [name]);
  }

  /** Waits until these nodes have applied the same entries, and returns what each shows then, with hashes. @throws {NodeFailure} */
  converged(names = this.runningNames): Promise<NodeStatus[]> {
    const statuses = (withHash: boolean) => Promise.all(names.map((name) => this.status(name, withHash)));
    const look = async (): Promise<NodeStatus[] | null> => {
      const before = await statuses(false);
      // Nodes that have only started stand at their checkpoints, which may be equal too.
      const leader = leaderAmong(before);
      if (leader === null || before.some(({ appliedIndex }) => appliedIndex !== leader.lastIndex))
        return null;
      // A lease or a session may end while the nodes hash.
      const hashed = await statuses(true);
      const index = hashed[0]?.stateHashIndex ?? null;
      return index !== null && hashed.every(({ stateHashIndex }) => stateHashIndex === index) ? hashed : null;
    };
    return this.reach("the replicas show a hash at the same applied index", look, names);
  }

  /**
   * Waits until `look` finds something, but not for nodes that are gone.
   * @throws {NodeFailure} it finds nothing in time, or one of `needed` has ended; the message has its last words.
   */
  async reach<T>(what: string, look: () => Promise<T | null>, needed = this.names): Promise<T> {
    const lookUnlessGone = async (): Promise<{ readonly found: T } | { readonly gone: string } | null> => {
      const gone = needed.find((name) => this.hasEnded(name));
      if (gone !== undefined) return { gone };
      const found = await look();
      return found === null ? null : { found };
    };
    const outcome = await until(what, lookUnlessGone, PATIENT).catch(({ cause, message }: Error) => {
      throw new NodeFailure(cause instanceof Error ? `${message} (${cause.message})` : message);
    });
    if ("found" in outcome) return outcome.found;
    throw new NodeFailure(describeEnd(outcome.gone, await this.ended(outcome.gone)));
  }

  /** Kills every process. A temporary directory is removed, unless somebody is to look at it. */
  async stop({ keep = false }: { readonly keep?: boolean } = {}): Promise<void> {
    await this.killAll();
    this.#leaveAtExit();
    if (!keep) this.#removeOwnDirectory();
  }

  #removeOwnDirectory(): void {
    // A node that was killed a moment ago may still make a file.
    if (this.#options.dir === undefined) rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 });
  }

  #arguments(name: string): string[] {
    const { nodes, witnesses = 0, init = true, flags = [], advertised, peerAddress } = this.#options;
    const peer = peerAddress ?? ((to) => this.peerEndpoint(to));
    const first = this.names.slice(0, nodes);
    const isWitness = (member: string): boolean => first.indexOf(member) >= nodes - witnesses;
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

  async #claimedLeader(): Promise<NodeStatus | null> {
    const asked = this.names.filter((name) => this.#mayAnswer(name));
    return leaderAmong(await Promise.all(asked.map((name) => this.status(name).catch(() => null))));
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

/** The node that claims to lead in the highest term. */
export function leaderAmong(statuses: readonly (NodeStatus | null)[]): NodeStatus | null {
  const leading = statuses.flatMap((status) => (status?.role === "leader" ? [status] : []));
  return leading.sort((a, b) => b.term - a.term)[0] ?? null;
}

function placeAt([client, peer]: readonly number[], joins: boolean): Place {
  return { client: `127.0.0.1:${client}`, peer: `127.0.0.1:${peer}`, joins };
}
