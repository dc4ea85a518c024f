import { mkdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { Client, ConnectOptions } from "@raftkv/client";
import type { NodeStatus, RawNodeOptions } from "@raftkv/node";
import { temporaryDirectory } from "../directory.js";
import { closeAll, closeWithTest, forget } from "../open-things.js";
import { ALONE, PATIENCE_MS, PATIENT } from "../timings.js";
import { until } from "../until.js";
import type { Patience } from "../until.js";

export interface ClusterOptions {
  /** The members are named n1, n2 and so on. There are three by default. */
  readonly nodes?: number;
  /** The number of witnesses. They are the last members. */
  readonly witnesses?: number;
  /** These settings override `PATIENT` on every node. A value of `undefined` selects the product's default. */
  readonly settings?: RawNodeOptions;
  /** If this is false, the `PATIENT` settings are not applied. */
  readonly patient?: boolean;
  /** If this is true, the data is stored on disk even if there is room in memory. */
  readonly disk?: boolean;
  /** The parent of the data directories, which the caller removes. The default is a temporary directory. */
  readonly dir?: string;
}

/** The nodes did not reach the expected state, or one of them exited during the wait. */
export class NodeFailure extends Error {
  override readonly name = "NodeFailure";
}

export function settingsOf({ nodes, patient = true, settings }: ClusterOptions): RawNodeOptions {
  const timings = { ...PATIENT, ...(nodes === 1 ? ALONE : {}) };
  const all = Object.entries({ ...(patient ? timings : {}), ...settings });
  return Object.fromEntries(all.filter(([, value]) => value !== undefined));
}

/** A test uses a cluster through this class, wherever its nodes run. */
export abstract class Cluster {
  readonly dir: string;
  protected readonly patience: Patience = {};
  readonly #ownsDir: boolean;
  readonly #clients: Client[] = [];
  #closing: Promise<void> | null = null;

  protected constructor({ dir, disk = false }: ClusterOptions) {
    this.#ownsDir = dir === undefined;
    this.dir = dir ?? temporaryDirectory({ disk });
    mkdirSync(this.dir, { recursive: true });
    closeWithTest(this);
  }

  abstract get names(): readonly string[];
  abstract get runningNames(): readonly string[];
  /** Returns the node's client address, whether or not the node is running. */
  abstract endpoint(name: string): string;
  /** Starts a node without waiting for it to catch up. */
  abstract launch(name: string): Promise<unknown>;
  /** Stops a node cleanly. */
  abstract stop(name: string): Promise<unknown>;
  /** Stops a node abruptly. */
  abstract kill(name: string): Promise<unknown>;
  /** @throws the node does not answer. */
  abstract status(name: string, withHash?: boolean): Promise<NodeStatus>;
  /** Returns why a started node has stopped serving, or null if it is still serving. */
  protected abstract whyGone(name: string): Promise<string | null>;
  /** The newest log format that all nodes support, or null if it is unknown. */
  protected abstract get logFormat(): number | null;
  protected abstract endAll(): Promise<void>;

  /** The nodes that are running and not paused. */
  protected get awakeNames(): readonly string[] {
    return this.runningNames;
  }

  get endpoints(): string[] {
    return this.names.map((name) => this.endpoint(name));
  }

  dataDir(name: string): string {
    return join(this.dir, name);
  }

  /** Returns a client with a long timeout. Closing the cluster closes the client. */
  async connect(options: Partial<ConnectOptions> = {}): Promise<Client> {
    const client = await connect({ endpoints: this.endpoints, timeoutMs: PATIENCE_MS, ...options });
    this.#clients.push(client);
    return client;
  }

  /** Starts the named nodes, or all stopped ones, and resolves as `settled` does. @throws {NodeFailure} */
  async start(...names: string[]): Promise<NodeStatus> {
    const starting =
      names.length > 0 ? names : this.names.filter((name) => !this.runningNames.includes(name));
    // All launches must finish before an error is thrown, or `close` would miss a node.
    for (const result of await Promise.allSettled(starting.map((name) => this.launch(name))))
      if (result.status === "rejected") throw result.reason;
    return this.#settled(starting);
  }

  /** Restarts the named nodes, or all of them, and resolves as `settled` does. @throws {NodeFailure} */
  async restart(...names: string[]): Promise<NodeStatus> {
    const chosen = names.length > 0 ? names : this.names;
    for (const name of chosen) if (this.runningNames.includes(name)) await this.stop(name);
    return this.start(...chosen);
  }

  /**
   * Waits until every running node follows the same leader and has applied its log, and returns the leader's status. If
   * all members are running, also waits for the log format to be raised. @throws {NodeFailure}
   */
  settled(): Promise<NodeStatus> {
    return this.#settled([]);
  }

  /** Waits for a leader that satisfies `wanted`. The followers may not know it yet, so most tests need `settled`. */
  leader(wanted: (leader: NodeStatus) => boolean = () => true): Promise<NodeStatus> {
    const look = async (): Promise<NodeStatus | null> => {
      const asked = this.awakeNames.map((name) => this.status(name).catch(() => null));
      const found = leaderAmong(await Promise.all(asked));
      if (found === null || wanted(found)) return found;
      throw new Error(`${found.name} leads in term ${found.term}`);
    };
    return until("a leader", look, this.patience);
  }

  statuses(withHash = false, names = this.awakeNames): Promise<NodeStatus[]> {
    return Promise.all(names.map((name) => this.status(name, withHash)));
  }

  /**
   * Waits until the nodes have applied the same entries, and returns their statuses with hashes. @throws {NodeFailure}
   */
  converged(names = this.runningNames): Promise<NodeStatus[]> {
    const look = async (): Promise<NodeStatus[] | null> => {
      const before = await this.statuses(false, names);
      // Freshly started nodes are at their checkpoints, which may happen to be equal.
      const leader = leaderAmong(before);
      if (leader === null || before.some(({ appliedIndex }) => appliedIndex !== leader.lastIndex))
        return null;
      // A lease or a session may expire while the nodes compute their hashes.
      const hashed = await this.statuses(true, names);
      const index = hashed[0]?.stateHashIndex ?? null;
      return index !== null && hashed.every(({ stateHashIndex }) => stateHashIndex === index) ? hashed : null;
    };
    return this.reach("the replicas show a hash at the same applied index", look, names);
  }

  /**
   * Waits until `look` returns a value other than null.
   * @throws {NodeFailure} the wait timed out, or a node in `needed` exited. The message includes that node's error.
   */
  async reach<T>(what: string, look: () => Promise<T | null>, needed = this.names): Promise<T> {
    const lookUnlessGone = async (): Promise<{ readonly found: T } | { readonly gone: string } | null> => {
      for (const name of needed) {
        const gone = await this.whyGone(name);
        if (gone !== null) return { gone };
      }
      const found = await look();
      return found === null ? null : { found };
    };
    const outcome = await until(what, lookUnlessGone, this.patience).catch(({ message }: Error) => {
      throw new NodeFailure(message);
    });
    if ("found" in outcome) return outcome.found;
    throw new NodeFailure(outcome.gone);
  }

  /** Closes the clients and the nodes, and removes a temporary directory unless `keep` is set. Idempotent. */
  close({ keep = false }: { readonly keep?: boolean } = {}): Promise<void> {
    forget(this);
    return (this.#closing ??= closeAll([
      { close: () => keep || this.removeOwnDirectory() },
      { close: () => this.endAll() },
      ...this.#clients,
    ]));
  }

  protected removeOwnDirectory(): void {
    // A node that was just killed may still create a file.
    if (this.#ownsDir) rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 });
    // If the last stat was of a named pipe, Node.js's `realpathSync` stops early and the next import fails.
    statSync("/");
  }

  #settled(needed: readonly string[]): Promise<NodeStatus> {
    // The goal is fixed once per term, because nodes under load are never all at the end of the log.
    let goal: NodeStatus | null = null;
    const look = async (): Promise<NodeStatus> => {
      const all = (await this.statuses()).filter(({ role }) => role !== "failed");
      const leader = leaderAmong(all);
      if (leader !== null && !leader.witness && !this.#raisesFormat(leader, all)) {
        if (goal?.term !== leader.term) goal = leader;
        const { name, term, lastIndex } = goal;
        if (all.every((one) => one.leader === name && one.term === term && one.appliedIndex >= lastIndex))
          return leader;
      }
      throw new Error(all.map(describePosition).join("; "));
    };
    return this.reach("every running node has applied the leader's log", look, needed);
  }

  #raisesFormat({ members, logFormat }: NodeStatus, running: readonly NodeStatus[]): boolean {
    const allRun = members.every((member) => running.some(({ name }) => name === member.name));
    return allRun && (logFormat ?? 0) < (this.logFormat ?? 0);
  }
}

/** Returns the node that claims to be leader in the highest term. */
export function leaderAmong(statuses: readonly (NodeStatus | null)[]): NodeStatus | null {
  const leading = statuses.flatMap((status) => (status?.role === "leader" ? [status] : []));
  return leading.sort((a, b) => b.term - a.term)[0] ?? null;
}

function describePosition({ name, role, term, appliedIndex, lastIndex, logFormat }: NodeStatus): string {
  return `${name} is ${role} in term ${term}, at ${appliedIndex} of ${lastIndex}, format ${logFormat}`;
}
