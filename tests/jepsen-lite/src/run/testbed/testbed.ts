import { once } from "node:events";
import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Network } from "@raftkv/chaos";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { AS_DEPLOYED, NodeFailure, describeEnd, leaderAmong, planCluster } from "@raftkv/kit/cluster";
import type { Ended, NodeProcesses } from "@raftkv/kit/cluster";
import { PowerLossDisk } from "@raftkv/power-loss/disk";
import type { SmallFileSystem } from "@raftkv/kit/harness/small-file-system";
import type { CutOptions, Loss } from "@raftkv/power-loss/disk";
import { MemberChanges } from "./member-changes.js";
import { WallClocks } from "./wall-clocks.js";
import { OneAddress } from "../network/one-address.js";
import { peerTls } from "../network/peer-tls.js";

export interface TestbedOptions {
  readonly nodes: number;
  /** The directory for data and logs. The caller is responsible for deleting it. */
  readonly dir: string;
  readonly env: NodeJS.ProcessEnv;
  /** Whether `endpoints` has only the address of haproxy. */
  readonly oneAddress?: boolean;
  /** Whether `env` makes the members use TLS with each other. */
  readonly tls?: boolean;
  /** Whether the nodes run with `--auto`. */
  readonly auto?: boolean;
  /**
   * A bare testbed has only its disks, which keep removed segments for `logOf`. Without proxies and clock hooks, its nodes
   * leave more data unsynced. They are only ever killed, so any other exit is a finding.
   */
  readonly bare?: boolean;
  /** The compiled power-loss shim, or null for ordinary disks. */
  readonly shim: string | null;
  /** The file system for the data directories, or null to keep them in `dir`. The caller unmounts it. */
  readonly disk: SmallFileSystem | null;
}

/** The limit is generous because the machine may be busy. */
const STARTING = { limitMs: 120_000, everyMs: 100 };
/** A graceful shutdown needs time to write a checkpoint. */
const GRACE_MS = 20_000;
/** After a finding, a fault or a check has this long to undo its work or to add its own finding. */
const WIND_DOWN_MS = 2_000;
const REMOVED_EXIT = 77;
const MIB = 1024 * 1024;

/**
 * The cluster that the nemeses act on: the node processes with their network, disks and clocks. It tracks the
 * membership, and reports any unexpected exit as a finding.
 */
export class Testbed {
  readonly network: Network;
  readonly processes: NodeProcesses;
  readonly changes: MemberChanges;
  readonly clocks: WallClocks;
  /** The problems found so far, such as unexpected exits. */
  readonly findings: string[] = [];
  /** The new and wiped nodes that have not yet been seen to vote. */
  readonly learners = new Set<string>();
  isDiskFull = false;
  #names: readonly string[];
  /** The nodes that have been removed or are being removed. They are allowed to exit with `REMOVED_EXIT`. */
  readonly #leaving = new Set<string>();
  /** The nodes that currently have no data directory. */
  readonly #without = new Set<string>();
  #lostDisk: string | null = null;
  /** The removed nodes that the previous membership change killed. */
  #switchedOff: readonly string[] = [];
  /** The ids of the processes that the testbed has told to end. */
  readonly #signalled = new Set<number>();
  readonly #broken = new AbortController();
  readonly #givenUp = once(this.#broken.signal, "abort").then(() =>
    delay(WIND_DOWN_MS, null, { ref: this.findings.length > 0 }),
  );
  /** The ids of the processes that have answered since their start. */
  readonly #listening = new Set<number>();
  readonly #paused = new Set<string>();
  #closed = false;
  #front: OneAddress | null = null;
  readonly #disks = new Map<string, PowerLossDisk>();
  readonly #shim: string | null;
  readonly #small: SmallFileSystem | null;
  readonly #isBare: boolean;

  private constructor({ bare = false, dir, disk, shim, tls }: TestbedOptions, processes: NodeProcesses) {
    this.network = new Network((stranger) => this.find(stranger), tls === true ? peerTls() : undefined);
    this.clocks = new WallClocks(dir);
    this.#isBare = bare;
    this.#shim = shim;
    this.#small = disk;
    this.processes = processes;
    this.#names = processes.names;
    this.changes = new MemberChanges(this);
  }

  static async start(options: TestbedOptions): Promise<Testbed> {
    const { auto = false, bare = false, dir, disk, env, nodes } = options;
    const later: { cluster: Testbed | null } = { cluster: null };
    const its = (): Testbed => {
      if (later.cluster === null) throw new Error("the network comes before the nodes");
      return later.cluster;
    };
    const proxied = {
      peerAddress: (name: string) => its().network.peerAddress(name),
      advertised: (name: string) => its().#front?.advertised(name) ?? its().network.clientAddress(name),
    };
    mkdirSync(dir, { recursive: true });
    const processes = await planCluster({
      ...AS_DEPLOYED,
      nodes,
      auto,
      dir: disk === null ? dir : join(disk.path, "nodes"),
      env,
      envOf: (name) => ({
        ...its()
          .#disks.get(name)
          ?.env(bare ? ".wal" : undefined),
        ...(bare ? {} : its().clocks.env(name, env["NODE_OPTIONS"])),
      }),
      ...(bare ? {} : proxied),
      logOf: (name) => join(dir, `${name}.log`),
    });
    const cluster = new Testbed(options, processes);
    later.cluster = cluster;
    try {
      for (const name of cluster.names) await cluster.#place(name, null);
      if (options.oneAddress === true)
        cluster.#front = await OneAddress.open(dir, nodes, (at, inner) =>
          cluster.network.takeClient(cluster.names[at % cluster.names.length] as string, inner),
        );
      for (const name of cluster.names) cluster.start(name);
      await processes.reach("a leader", () => cluster.leader());
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** The current members. A joining node is included as soon as it runs. */
  get names(): readonly string[] {
    return this.#names;
  }

  /** The members that are not being removed. */
  get staying(): readonly string[] {
    return this.#names.filter((name) => !this.#leaving.has(name));
  }

  /** Aborted at the first finding, so that all waits can give up. */
  get broken(): AbortSignal {
    return this.#broken.signal;
  }

  find(finding: string): void {
    this.findings.push(finding);
    this.#broken.abort();
  }

  /** Waits for `work`, which might wait for a dead node forever. @throws {NodeFailure} soon after the first finding. */
  unlessBroken<T>(work: Promise<T>): Promise<T> {
    const failed = this.#givenUp.then(() => Promise.reject(new NodeFailure(this.findings[0])));
    return Promise.race([failed, work]);
  }

  /** Whether some voter reaches a majority of voters that have started and are not paused. */
  get hasMajority(): boolean {
    const voters = this.names.filter((name) => !this.learners.has(name));
    const up = voters.filter(
      (name) => this.#listening.has(this.processes.pid(name)) && !this.#paused.has(name),
    );
    return up.some((one) => 2 * up.filter((other) => !this.network.isCut(one, other)).length > voters.length);
  }

  get endpoints(): string[] {
    return this.names.map((name) => this.#front?.address ?? this.endpoint(name));
  }

  /** Returns the node's client address, which is a proxy's unless the testbed is bare. */
  endpoint(name: string): string {
    return this.#isBare ? this.processes.endpoint(name) : this.network.clientAddress(name);
  }

  running(name: string): boolean {
    return this.processes.running(name);
  }

  /** Sends SIGSTOP. Returns false if the node was not running. */
  pause(name: string): boolean {
    this.#paused.add(name);
    return this.processes.pause(name);
  }

  resume(name: string): void {
    this.#paused.delete(name);
    this.processes.resume(name);
  }

  /** Starts or resumes the node, unless it has lost its disk. */
  start(name: string): void {
    this.resume(name);
    if (this.running(name) || this.#without.has(name) || this.#closed) return;
    this.processes.spawn(name);
    void this.#watch(name);
  }

  /** Starts the members, which must all be down, and waits until they have settled. @throws {NodeFailure} if one exits. */
  async startAll(): Promise<void> {
    const settled = this.processes.start(...this.names);
    for (const name of this.names) void this.#watch(name);
    await settled;
  }

  /** Starts a node that should refuse to run, and returns how it exited. Returns null if it serves anyway. */
  async endOf(name: string): Promise<Ended | null> {
    if (this.#closed) return null;
    this.processes.spawn(name);
    await until(
      `${name} ends, or serves`,
      async () => (!this.running(name) || (await this.processes.look(name)) !== null ? true : null),
      STARTING,
    );
    return this.running(name) ? null : this.processes.ended(name);
  }

  /** Marks the node as leaving. From now on it may exit as removed, and by the end of the run it must. */
  expectRemoval(name: string): void {
    this.#leaving.add(name);
  }

  removed(name: string): void {
    this.#names = this.#names.filter((other) => other !== name);
  }

  /** Takes away a stopped node's data directory. The most recently lost directory is kept for debugging. */
  loseDisk(name: string): void {
    this.#without.add(name);
    if (this.#lostDisk !== null) rmSync(this.#lostDisk, { recursive: true, force: true });
    const directory = this.processes.dataDir(name);
    this.#lostDisk = `${directory}.replaced`;
    renameSync(directory, this.#lostDisk);
    this.#disks.get(name)?.remove();
  }

  /** Kills the node, and starts it again with the same settings and an empty disk. */
  async wipe(name: string): Promise<void> {
    await this.kill([name]);
    this.loseDisk(name);
    this.learners.add(name);
    await this.#place(name, null);
    this.#without.delete(name);
    this.start(name);
  }

  /** Gives a new node an address and an empty directory. It inherits the current network faults of `beside`. */
  async prepare(name: string, beside: string | null): Promise<void> {
    await this.processes.prepareToJoin(name);
    await this.#place(name, beside);
    this.#leaving.delete(name);
    this.#without.delete(name);
  }

  /** Starts a prepared node, waits until it answers, and adds it to `names`. */
  async join(name: string): Promise<void> {
    if (this.broken.aborted) return;
    this.start(name);
    await until(
      `${name} answers`,
      async () => (await this.processes.look(name)) !== null || this.broken.aborted || null,
      STARTING,
    );
    if (!this.#names.includes(name)) this.#names = [...this.#names, name];
  }

  /**
   * Kills previously removed nodes that are still running, since no member they know may be left to notify them. Their
   * data is deleted one change later, when no fault can still be using it, so that a long run does not fill the disk.
   */
  async switchOffRemoved(): Promise<void> {
    const removed = [...this.#leaving].filter((name) => !this.#names.includes(name));
    const discarded = removed.filter((name) => this.#switchedOff.includes(name));
    for (const name of discarded) this.#without.add(name);
    await this.kill(removed);
    this.#switchedOff = removed;
    for (const name of discarded) {
      rmSync(this.processes.dataDir(name), { recursive: true, force: true });
      this.#disks.get(name)?.remove();
    }
  }

  /** Waits until every removed node has learned of its removal and exited (R25). */
  async removedEnd(): Promise<void> {
    const still = (): string[] =>
      [...this.#leaving].filter((name) => !this.#names.includes(name) && this.running(name));
    await until(
      "who was removed ends",
      async () => {
        if (still().length > 0 && !this.broken.aborted) throw new Error(`still there: ${still().join(", ")}`);
        return true;
      },
      STARTING,
    );
  }

  /** Kills the nodes simultaneously, and returns the names of the nodes that were running. */
  async kill(names: readonly string[]): Promise<string[]> {
    const running = names.filter((name) => this.running(name));
    for (const name of running) this.#signalled.add(this.processes.pid(name));
    const ends = await Promise.all(running.map((name) => this.processes.kill(name)));
    return running.filter((_, at) => ends[at]?.signal === "SIGKILL");
  }

  /** Discards a killed node's unsynced data, or with `random` a part of it. */
  losePower(name: string, random: Random | null, options?: CutOptions): Loss {
    return this.#disk(name).cut(random, options);
  }

  /** Returns the directories that hold a node's current segments and its removed segments, in that order. */
  logOf(name: string): readonly string[] {
    const { aside, directory } = this.#disk(name);
    return [join(directory, "wal"), aside];
  }

  /** Stops the node gracefully, or kills it after `GRACE_MS`. Returns false if it was not running. */
  async terminate(name: string): Promise<boolean> {
    if (!this.running(name)) return false;
    this.#signalled.add(this.processes.pid(name));
    await this.processes.stop(name, GRACE_MS);
    return true;
  }

  /** Fills the nodes' disk until only `leftMib` are free. */
  async fillDisk(leftMib: number): Promise<void> {
    this.isDiskFull = true;
    await this.#small?.fill(leftMib * MIB);
  }

  emptyDisk(): void {
    this.isDiskFull = false;
    this.#small?.empty();
  }

  /** Returns the node that reports itself leader in the highest term, if any. This bypasses the proxies. */
  async leader(): Promise<string | null> {
    const statuses = await Promise.all(this.names.map((name) => this.processes.look(name)));
    return leaderAmong(statuses)?.name ?? null;
  }

  async awaitLeader(): Promise<string> {
    return (await this.processes.leader()).name;
  }

  /** Heals the network and starts all members. It does not wait for the cluster to recover. */
  heal({ dropHeld }: { readonly dropHeld: boolean }): void {
    this.network.heal({ dropHeld });
    for (const name of this.names) this.start(name);
  }

  async close(): Promise<void> {
    // An abandoned fault may still try to start a node.
    this.#closed = true;
    // Cancel all pending waits.
    this.#broken.abort();
    await this.processes.close();
    await this.#front?.close();
    await this.network.close();
  }

  #disk(name: string): PowerLossDisk {
    const disk = this.#disks.get(name);
    if (disk === undefined) throw new Error(`the disk of ${name} does not lose power`);
    return disk;
  }

  async #place(name: string, beside: string | null): Promise<void> {
    const { processes } = this;
    if (this.#shim !== null) this.#disks.set(name, new PowerLossDisk(processes.dataDir(name), this.#shim));
    if (this.#isBare || this.network.has(name)) return;
    const place = { client: processes.endpoint(name), peer: processes.peerEndpoint(name) };
    await this.network.add(name, place, beside);
  }

  async #awaitListening(name: string, pid: number): Promise<void> {
    const isAlive = (): boolean => this.running(name) && this.processes.pid(name) === pid;
    while (isAlive() && (await this.processes.look(name)) === null) await delay(STARTING.everyMs);
    if (isAlive()) this.#listening.add(pid);
  }

  async #watch(name: string): Promise<void> {
    const pid = this.processes.pid(name);
    void this.#awaitListening(name, pid);
    const ended = await this.processes.ended(name);
    this.#listening.delete(pid);
    const isWanted = this.#signalled.delete(pid) || this.#closed;
    const { code, signal } = ended;
    if (code === REMOVED_EXIT && this.#leaving.has(name)) return;
    // These exits are caused by the testbed. SIGTERM kills a node outright if it has only just started.
    if (isWanted && (signal === "SIGKILL" || (!this.#isBare && (signal === "SIGTERM" || code === 0)))) return;
    this.find(describeEnd(name, ended));
  }
}
