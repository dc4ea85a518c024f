import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { metricOf } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import type { NodeStatus } from "@raftkv/node";
import { expect } from "chai";
import { ROOT_LOGIN, askConsole, statusOf } from "../asking.js";
import type { Build } from "../build.js";
import { Load, PAUSE_MS, connectWith } from "./load.js";
import type { Workload } from "./load.js";

/** The log is compacted early, so that a briefly absent member needs a snapshot. Hash checks run constantly. */
const SETTINGS = {
  walSegmentBytes: "16KiB",
  checkpointEntries: 100,
  logKeepEntries: 20,
  hashCheckIntervalMs: 1_000,
  hashCheckPercent: 100,
  logLevel: "info",
};

/** Asking all nodes at every look of a wait would cost more than the load. */
const LOOKS_PER_STATUS = 10;

/** Three nodes of mixed builds under load. All builds get the same settings, as they would in a real upgrade. */
export class MixedCluster {
  readonly nodes: NodeProcesses;
  readonly #clients: Client[] = [];
  readonly #writers: PutLoad[] = [];
  readonly #loads: Load[] = [];
  /** The nodes that should be running. The test fails if one of them exits. */
  readonly #up = new Set<string>();

  private constructor(nodes: NodeProcesses) {
    this.nodes = nodes;
  }

  static async start(build: Build): Promise<MixedCluster> {
    const logOf = (name: string): string => cluster.#logOf(name);
    const cluster: MixedCluster = new MixedCluster(
      await planCluster({ processes: true, settings: SETTINGS, logOf }),
    );
    await Promise.all(cluster.nodes.names.map((name) => cluster.start(name, build)));
    return cluster;
  }

  async close(): Promise<void> {
    for (const one of [...this.#writers, ...this.#loads]) one.stop().catch(() => undefined);
    for (const client of this.#clients) await client.close();
    await this.nodes.close();
  }

  /** Returns a client from `build`, logged in as root. */
  async connect(build: Build): Promise<Client> {
    const client = await connectWith(build, this.nodes, ROOT_LOGIN);
    this.#clients.push(client);
    return client;
  }

  /** Starts putting and watching keys under `prefix`. */
  write(client: Client, prefix: string): void {
    this.#writers.push(new PutLoad([client], { prefix }).watch().start(PAUSE_MS.usual));
  }

  run(name: string, workload: Workload): void {
    this.#loads.push(new Load(name, workload));
    this.#pace(PAUSE_MS.usual);
  }

  async start(name: string, build: Build): Promise<void> {
    this.nodes.spawn(name, build.executable);
    this.#up.add(name);
    this.#pace(PAUSE_MS.whileStarting);
    await this.nodes.ready(name);
    this.#pace(PAUSE_MS.usual);
  }

  async kill(name: string): Promise<void> {
    this.#up.delete(name);
    await this.nodes.kill(name);
  }

  async stop(name: string): Promise<void> {
    this.#up.delete(name);
    const { code, stderr } = await this.nodes.stop(name);
    expect(code, stderr).to.equal(0);
  }

  async lead(name: string): Promise<void> {
    await this.#reach(`${name} leads`, async () => {
      if ((await this.nodes.status(name)).role === "leader") return true;
      await this.#clients[0]?.members.transferLeadership({ to: name, timeoutMs: 5_000 });
      return false;
    });
  }

  /** Waits until the other nodes have compacted away the entries that `name` needs, then starts it. */
  async returnBySnapshot(name: string, build: Build): Promise<void> {
    const { nodes } = this;
    const lastIndex = await this.#highest("lastIndex");
    await this.#reach(`the logs begin behind ${lastIndex}`, async () => {
      const firsts = nodes.runningNames.map((other) =>
        metricOf(nodes.endpoint(other), "raftkv_raft_first_index"),
      );
      return Math.min(...(await Promise.all(firsts))) > lastIndex + 1;
    });
    await this.start(name, build);
    await this.#reach(`${name} has installed a snapshot`, async () => {
      return (await metricOf(nodes.endpoint(name), "raftkv_snapshots_received_total")) > 0;
    });
  }

  /** Returns whether `name` has sent a snapshot as a copy of its files (S22). */
  hasSentFiles(name: string): boolean {
    return readFileSync(this.#logOf(name), "utf8").includes(", as files");
  }

  /** Waits until every running node uses this log format or a later one. */
  async reachFormat(format: number): Promise<void> {
    await this.#reach(`log format ${format} is in force`, async () =>
      (await this.nodes.statuses()).every(({ logFormat }) => (logFormat ?? 0) >= format),
    );
  }

  /** Checks that every client makes progress, and that all running nodes have the same keys and this log format. */
  async expectServing(format: number): Promise<void> {
    const progress = (): number[] => [
      ...this.#writers.map(({ acknowledged }) => acknowledged / 10),
      ...this.#loads.map(({ steps }) => steps / 3),
    ];
    const before = progress();
    await this.#reach("all clients get further", async () =>
      progress().every((now, at) => now > (before[at] ?? 0) + 1),
    );
    const revision = await this.#highest("revision");
    let all: NodeStatus[] = [];
    await this.#reach(`all have revision ${revision}`, async () => {
      all = await this.#hashed(`&revision=${revision}`);
      return all.every(({ hash }) => hash !== null);
    });
    expect(new Set(all.map(({ hash }) => hash)), `hashes at revision ${revision}`).to.have.length(1);
    for (const { logFormat, name } of all) expect(logFormat, `the log format of ${name}`).to.equal(format);
  }

  /** Checks what a node's console says of each member, and that its questions make no member cut a connection. */
  async expectConsole(name: string, states: readonly string[]): Promise<void> {
    const { nodes } = this;
    const cuts = () =>
      Promise.all(
        nodes.names.map((each) => metricOf(nodes.endpoint(each), "raftkv_peer_connections_cut_total")),
      );
    const before = await cuts();
    const { ticket } = await askConsole<{ ticket?: string }>(nodes.endpoint(name), "login", ROOT_LOGIN);
    await this.#reach(`the console of ${name} shows ${states.join(", ")}`, async () => {
      type Shown = { members?: { state: string }[] };
      const { members } = await askConsole<Shown>(nodes.endpoint(name), "cluster", { since: 0 }, ticket);
      return members?.map(({ state }) => state).join() === states.join();
    });
    expect(await cuts(), "the peer connections that each member has cut").to.deep.equal(before);
  }

  /** Waits until every node has completed another periodic hash check. */
  async expectCompared(): Promise<void> {
    const from = await this.#highest("lastIndex");
    await this.#reach("the replicas are compared", async () =>
      (await this.nodes.statuses()).every(({ hashComparedIndex }) => hashComparedIndex > from),
    );
  }

  /** Stops the load, then checks that all acknowledged writes exist and that the replicas are identical. */
  async expectKept(): Promise<void> {
    await Promise.all([...this.#writers, ...this.#loads].map((one) => one.stop()));
    await this.#reach("no client or node has failed", async () => true);
    for (const writer of this.#writers) expect(await writer.faults(), "the puts").to.deep.equal([]);
    for (const load of this.#loads) await load.expectKept();
    await this.expectSameState();
  }

  /** Compares the replicas at one index. Nodes of different versions do not run hash checks against each other. */
  async expectSameState(): Promise<void> {
    let hashes: (string | null)[] = [];
    // Replicas under load are hardly ever at one index.
    const all = [...this.#writers, ...this.#loads];
    for (const one of all) one.isHeld = true;
    await this.#reach("all hash their state at one index", async () => {
      const hashed = await this.#hashed("");
      hashes = hashed.map(({ stateHash }) => stateHash);
      return new Set(hashed.map(({ stateHashIndex }) => stateHashIndex)).size === 1 && !hashes.includes(null);
    }).finally(() => all.forEach((one) => (one.isHeld = false)));
    expect(new Set(hashes), "hashes of keys, sessions, leases and settings").to.have.length(1);
  }

  #logOf(name: string): string {
    return join(this.nodes.dir, `${name}.log`);
  }

  #pace(pauseMs: number): void {
    for (const one of [...this.#writers, ...this.#loads]) one.pauseMs = pauseMs;
  }

  #hashed(query: string): Promise<NodeStatus[]> {
    const { nodes } = this;
    return Promise.all(
      nodes.runningNames.map((name) => statusOf(nodes.endpoint(name), `?hash=true${query}`)),
    );
  }

  async #highest(field: "lastIndex" | "revision"): Promise<number> {
    return Math.max(...(await this.nodes.statuses()).map((status) => status[field]));
  }

  /** Waits for a condition, but fails immediately if a client or a node has failed. */
  async #reach(what: string, holds: () => Promise<boolean>): Promise<void> {
    let looks = 0;
    const look = async (): Promise<{ failure: unknown } | null> => {
      const statuses = looks++ % LOOKS_PER_STATUS === 0 ? await this.nodes.statuses() : [];
      const ofNodes = statuses.map((status) => status.failure?.message ?? status.hashAlarm);
      const ofClients = [...this.#writers, ...this.#loads].map((one) => one.failure);
      const failure = [...ofClients, ...ofNodes].find((one) => one !== null);
      return failure !== undefined || (await holds()) ? { failure } : null;
    };
    const { failure } = await this.nodes.reach(what, look, [...this.#up]);
    if (failure !== undefined) throw new Error(`a failure, before ${what}`, { cause: failure });
  }
}
