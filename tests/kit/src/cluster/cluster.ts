import { mkdirSync, rmSync } from "node:fs";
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
  /** The last so many of them are witnesses. */
  readonly witnesses?: number;
  /** Every node gets these settings beside `PATIENT`, as in `{ maxKeyBytes: 64 }`. `undefined` stands for the product's default. */
  readonly settings?: RawNodeOptions;
  /** False leaves `PATIENT` out. */
  readonly patient?: boolean;
  /** The data lies on a disk even where memory has room for it. */
  readonly disk?: boolean;
  /** Where the nodes keep their directories. It stays the caller's. The default is a temporary one that `close` removes. */
  readonly dir?: string;
}

/** Nodes did not come to what they must, or one of them ended meanwhile. */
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
  /** Gives the address at which the node listens for clients, whether it runs or not. */
  abstract endpoint(name: string): string;
  /** Starts a node and does not wait for the others, for a node that cannot catch up or whose first moments matter. */
  abstract launch(name: string): Promise<unknown>;
  /** Stops a node cleanly. */
  abstract stop(name: string): Promise<unknown>;
  /** Ends a node at once. */
  abstract kill(name: string): Promise<unknown>;
  /** Gives what the node says of itself. @throws it does not answer. */
  abstract status(name: string, withHash?: boolean): Promise<NodeStatus>;
  /** Tells why a node that was started serves no more, or gives null while it does. */
  protected abstract whyGone(name: string): Promise<string | null>;
  /** Gives the newest format of the log that all nodes know, or null if that is unknown. */
  protected abstract get logFormat(): number | null;
  protected abstract endAll(): Promise<void>;

  /** The nodes that can be asked. */
  protected get awakeNames(): readonly string[] {
    return this.runningNames;
  }

  get endpoints(): string[] {
    return this.names.map((name) => this.endpoint(name));
  }

  dataDir(name: string): string {
    return join(this.dir, name);
  }

  /** Gives a patient client, which is closed with the cluster at the latest. */
  async connect(options: Partial<ConnectOptions> = {}): Promise<Client> {
    const client = await connect({ endpoints: this.endpoints, timeoutMs: PATIENCE_MS, ...options });
    this.#clients.push(client);
    return client;
  }

  /** Starts these nodes, or all that do not run, and resolves as `settled` does. @throws {NodeFailure} */
  async start(...names: string[]): Promise<NodeStatus> {
    const starting =
      names.length > 0 ? names : this.names.filter((name) => !this.runningNames.includes(name));
    // Every launch must be over before one is reported, or `close` would miss a node.
    for (const result of await Promise.allSettled(starting.map((name) => this.launch(name))))
      if (result.status === "rejected") throw result.reason;
    return this.#settled(starting);
  }

  /** Stops these nodes, or all, starts them again, and resolves as `settled` does. @throws {NodeFailure} */
  async restart(...names: string[]): Promise<NodeStatus> {
    const chosen = names.length > 0 ? names : this.names;
    for (const name of chosen) if (this.runningNames.includes(name)) await this.stop(name);
    return this.start(...chosen);
  }

  /**
   * Waits until every running node follows one leader and has applied the log that this leader had, and gives the leader's
   * status. If all members run, that log includes the raise of its format. @throws {NodeFailure}
   */
  settled(): Promise<NodeStatus> {
    return this.#settled([]);
  }

  /** Waits for a leader that is as `wanted`. The others may not know it yet: most tests want `settled`. */
  leader(wanted: (leader: NodeStatus) => boolean = () => true): Promise<NodeStatus> {
    const look = async (): Promise<NodeStatus | null> => {
      const asked = this.awakeNames.map((name) => this.status(name).catch(() => null));
      const found = leaderAmong(await Promise.all(asked));
      if (found === null || wanted(found)) return found;
      throw new Error(`${found.name} leads in term ${found.term}`);
    };
    return until("a leader", look, this.patience);
  }

  /** Gives what each running node says of itself. */
  statuses(withHash = false, names = this.awakeNames): Promise<NodeStatus[]> {
    return Promise.all(names.map((name) => this.status(name, withHash)));
  }

  /** Waits until these nodes have applied the same entries, and returns what each shows then, with hashes. @throws {NodeFailure} */
  converged(names = this.runningNames): Promise<NodeStatus[]> {
    const look = async (): Promise<NodeStatus[] | null> => {
      const before = await this.statuses(false, names);
      // Nodes that have only started stand at their checkpoints, which may be equal too.
      const leader = leaderAmong(before);
      if (leader === null || before.some(({ appliedIndex }) => appliedIndex !== leader.lastIndex))
        return null;
      // A lease or a session may end while the nodes hash.
      const hashed = await this.statuses(true, names);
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

  /** Ends the clients and the nodes, and removes a temporary directory unless somebody is to look at it. Can be called again. */
  close({ keep = false }: { readonly keep?: boolean } = {}): Promise<void> {
    forget(this);
    return (this.#closing ??= closeAll([
      { close: () => keep || this.removeOwnDirectory() },
      { close: () => this.endAll() },
      ...this.#clients,
    ]));
  }

  protected removeOwnDirectory(): void {
    // A node that was killed a moment ago may still make a file.
    if (this.#ownsDir) rmSync(this.dir, { recursive: true, force: true, maxRetries: 3 });
  }

  #settled(needed: readonly string[]): Promise<NodeStatus> {
    // The goal is fixed once a term, since nodes under load would never all be at the end of the log.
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

/** Gives the node that claims to lead in the highest term. */
export function leaderAmong(statuses: readonly (NodeStatus | null)[]): NodeStatus | null {
  const leading = statuses.flatMap((status) => (status?.role === "leader" ? [status] : []));
  return leading.sort((a, b) => b.term - a.term)[0] ?? null;
}

function describePosition({ name, role, term, appliedIndex, lastIndex, logFormat }: NodeStatus): string {
  return `${name} is ${role} in term ${term}, at ${appliedIndex} of ${lastIndex}, format ${logFormat}`;
}
