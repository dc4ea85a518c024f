import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "@raftkv/node";
import type { NodeStatus, RawNodeOptions, RunningNode } from "@raftkv/node";
import type { Build } from "../build.js";

export const NAMES = ["n1", "n2", "n3"] as const;
export type Name = (typeof NAMES)[number];

/** Three nodes within this process, each of the build that it was last started with. */
export class MixedCluster {
  readonly #folder = mkdtempSync(join(tmpdir(), "raftkv-mixed-"));
  readonly #addresses: readonly string[];
  readonly #settings: RawNodeOptions;
  readonly #running = new Map<Name, RunningNode>();

  private constructor(ports: readonly number[], settings: RawNodeOptions) {
    this.#addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.#settings = settings;
  }

  /** Nothing runs yet. */
  static async prepare(settings: RawNodeOptions): Promise<MixedCluster> {
    return new MixedCluster(await freePorts(2 * NAMES.length), settings);
  }

  get endpoints(): string[] {
    return NAMES.map((name) => this.endpoint(name));
  }

  get running(): Name[] {
    return [...this.#running.keys()];
  }

  endpoint(name: Name): string {
    return this.#addresses[NAMES.indexOf(name)] ?? "";
  }

  /** Every build gets the same settings, as from a unit file that nobody touches. */
  async start(name: Name, build: Build): Promise<void> {
    const { parseNodeOptions, startNode } = await build.load("@raftkv/node");
    const peer = (of: Name): string => this.#addresses[NAMES.length + NAMES.indexOf(of)] ?? "";
    const own = {
      name,
      dataDir: join(this.#folder, name),
      init: true,
      initialCluster: NAMES.map((member) => `${member}=${peer(member)}`).join(","),
      listenClient: this.endpoint(name),
      listenPeer: peer(name),
    };
    this.#running.set(name, await startNode(parseNodeOptions({ ...this.#settings, ...own }, {})));
  }

  async end(name: Name, how: "close" | "kill"): Promise<void> {
    const node = this.#running.get(name);
    this.#running.delete(name);
    await node?.[how]();
  }

  statuses(): Promise<NodeStatus[]> {
    return Promise.all([...this.#running.values()].map((node) => node.status()));
  }

  async close(): Promise<void> {
    const ended = await Promise.allSettled(this.running.map((name) => this.end(name, "kill")));
    rmSync(this.#folder, { recursive: true, force: true });
    for (const result of ended) if (result.status === "rejected") throw result.reason;
  }
}
