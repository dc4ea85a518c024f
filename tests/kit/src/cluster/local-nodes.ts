import { LOG_FORMAT } from "@raftkv/fsm";
import { TestNodes } from "@raftkv/node";
import type { NodeParts, NodeStatus, RawNodeOptions, RunningNode } from "@raftkv/node";
import { Cluster, settingsOf } from "./cluster.js";
import type { ClusterOptions } from "./cluster.js";

/** Unlike the exported type of the same name, this type has every setting filled in. */
type NodeOptions = ReturnType<TestNodes["option"]>;

export interface LocalNodesOptions extends ClusterOptions {
  readonly processes?: false;
  /** Every node is built with these parts, for example to serve etcd's API. */
  readonly parts?: NodeParts;
}

/** A cluster whose nodes run in this process. It wraps the product's own `TestNodes`. */
export class LocalNodes extends Cluster {
  readonly #nodes: TestNodes;
  readonly #options: LocalNodesOptions;

  private constructor(options: LocalNodesOptions, nodes: TestNodes) {
    super(options);
    this.#nodes = nodes;
    this.#options = options;
    for (const name of nodes.names) {
      nodes.change(name, { dataDir: this.dataDir(name) });
      nodes.parts.set(name, options.parts ?? {});
    }
  }

  static async plan(options: LocalNodesOptions): Promise<LocalNodes> {
    const { nodes = 3, witnesses } = options;
    return new LocalNodes(options, await TestNodes.create(nodes, settingsOf(options), witnesses));
  }

  /** Prepares a node that will join the cluster. It replaces any earlier node of that name. */
  prepareToJoin(name: string, settings: RawNodeOptions = {}): Promise<NodeOptions> {
    this.parts.set(name, this.#options.parts ?? {});
    return this.#nodes.prepare(name, {
      ...settingsOf(this.#options),
      dataDir: this.dataDir(name),
      ...settings,
    });
  }

  get names(): string[] {
    return this.#nodes.names;
  }

  get runningNames(): string[] {
    return this.names.filter((name) => this.running.has(name));
  }

  /** The nodes that were started and not stopped or killed, including failed ones. */
  get running(): ReadonlyMap<string, RunningNode> {
    return this.#nodes.running;
  }

  /** Each node is built from these parts at its next start. */
  get parts(): Map<string, NodeParts> {
    return this.#nodes.parts;
  }

  /** The error of each failed node, by name. */
  get failures(): TestNodes["failures"] {
    return this.#nodes.failures;
  }

  get options(): readonly NodeOptions[] {
    return this.#nodes.options;
  }

  option(name: string): NodeOptions {
    return this.#nodes.option(name);
  }

  /** Changes the options for the node's future starts. */
  change(name: string, changes: Partial<NodeOptions>): void {
    this.#nodes.change(name, changes);
  }

  /** @throws {Error} the node is not running. */
  node(name: string): RunningNode {
    const found = this.running.get(name);
    if (found === undefined) throw new Error(`${name} does not run`);
    return found;
  }

  endpoint(name: string): string {
    return this.#nodes.endpoint(name);
  }

  launch(name: string, options?: NodeOptions): Promise<RunningNode> {
    return this.#nodes.start(name, options);
  }

  stop(name: string): Promise<void> {
    return this.#nodes.stop(name);
  }

  kill(name: string): Promise<void> {
    return this.#nodes.kill(name);
  }

  async status(name: string, withHash = false): Promise<NodeStatus> {
    return this.node(name).status({ hash: withHash });
  }

  protected async whyGone(name: string): Promise<string | null> {
    return this.failures.get(name)?.message ?? null;
  }

  protected get logFormat(): number {
    return Math.min(...this.runningNames.map((name) => this.parts.get(name)?.logFormat ?? LOG_FORMAT));
  }

  protected async endAll(): Promise<void> {
    // Clean stops would pass the leadership from node to node, and write checkpoints that are never read.
    await Promise.allSettled(this.runningNames.map((name) => this.kill(name)));
    await this.#nodes.close();
  }
}
