import { mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { AS_DEPLOYED, describeEnd, leaderAmong, planCluster } from "@raftkv/kit/cluster";
import type { Ended, NodeProcesses } from "@raftkv/kit/cluster";
import { PowerLossDisk } from "../../power-loss/disk.js";
import type { SmallFileSystem } from "../../harness/small-file-system.js";
import type { Loss } from "../../power-loss/disk.js";
import { MemberChanges } from "./member-changes.js";
import { WallClocks } from "./wall-clocks.js";
import { Network } from "../network/network.js";

export interface TestbedOptions {
  readonly nodes: number;
  /** Data directories and logs. It stays the caller's. */
  readonly dir: string;
  readonly env: NodeJS.ProcessEnv;
  /** The compiled shim of the disks that lose power; `null`: ordinary ones. */
  readonly shim: string | null;
  /** What the data directories are on; `null`: they are in `dir`, on whatever that is on. It stays the caller's. */
  readonly disk: SmallFileSystem | null;
}

/** Starting on a machine that has much else to do. */
const STARTING = { limitMs: 120_000, everyMs: 100 };
/** A graceful end writes a checkpoint first. */
const GRACE_MS = 20_000;
/** How a node ends that the cluster has removed. */
const REMOVED_EXIT = 77;
const MIB = 1024 * 1024;

/**
 * What the nemeses act on: the network and the disks around the `processes`, and the record of which nodes are members and
 * which may end. A node that ends without being told to is a finding.
 */
export class Testbed {
  readonly network = new Network((stranger) => this.find(stranger));
  readonly processes: NodeProcesses;
  readonly changes: MemberChanges;
  readonly clocks: WallClocks;
  /** What the nodes must not do, and did: as to end by themselves. */
  readonly findings: string[] = [];
  #names: readonly string[];
  /** Who is removed, or about to be: they end, and say why. */
  readonly #leaving = new Set<string>();
  /** Who has no disk at the moment. */
  readonly #without = new Set<string>();
  #lostDisk: string | null = null;
  /** Whom the last change of the members switched off. */
  #switchedOff: readonly string[] = [];
  readonly #broken = new AbortController();
  #closed = false;
  readonly #disks = new Map<string, PowerLossDisk>();
  readonly #shim: string | null;
  readonly #small: SmallFileSystem | null;

  private constructor({ dir, disk, shim }: TestbedOptions, processes: NodeProcesses) {
    this.clocks = new WallClocks(dir);
    this.#shim = shim;
    this.#small = disk;
    this.processes = processes;
    this.#names = processes.names;
    this.changes = new MemberChanges(this);
  }

  static async start(options: TestbedOptions): Promise<Testbed> {
    const { dir, disk, env, nodes } = options;
    const later: { cluster: Testbed | null } = { cluster: null };
    const its = (): Testbed => {
      if (later.cluster === null) throw new Error("the network comes before the nodes");
      return later.cluster;
    };
    mkdirSync(dir, { recursive: true });
    const processes = await planCluster({
      ...AS_DEPLOYED,
      nodes,
      dir: disk === null ? dir : join(disk.path, "nodes"),
      env,
      envOf: (name) => ({ ...its().#disks.get(name)?.env(), ...its().clocks.env(name, env["NODE_OPTIONS"]) }),
      peerAddress: (name) => its().network.peerAddress(name),
      advertised: (name) => its().network.clientAddress(name),
      logOf: (name) => join(dir, `${name}.log`),
    });
    const cluster = new Testbed(options, processes);
    later.cluster = cluster;
    try {
      for (const name of cluster.names) await cluster.#place(name, null);
      for (const name of cluster.names) cluster.start(name);
      await processes.reach("a leader", () => cluster.leader());
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** The members, and who is about to be one: as soon as they run, and until they are removed. */
  get names(): readonly string[] {
    return this.#names;
  }

  /** Those that nobody is about to remove. */
  get staying(): readonly string[] {
    return this.#names.filter((name) => !this.#leaving.has(name));
  }

  /** Aborted with the first finding: there is nothing more to wait for. */
  get broken(): AbortSignal {
    return this.#broken.signal;
  }

  find(finding: string): void {
    this.findings.push(finding);
    this.#broken.abort();
  }

  get endpoints(): string[] {
    return this.names.map((name) => this.endpoint(name));
  }

  /** For clients: through the network. */
  endpoint(name: string): string {
    return this.network.clientAddress(name);
  }

  running(name: string): boolean {
    return this.processes.running(name);
  }

  /** Starts it if it does not run, and makes it go on if it was paused; not one whose disk is gone. */
  start(name: string): void {
    this.processes.resume(name);
    if (this.running(name) || this.#without.has(name) || this.#closed) return;
    this.processes.spawn(name);
    void this.processes.ended(name).then((ended) => this.#note(name, ended));
  }

  /** Starts it, and waits for its end, as it should refuse to serve. `null`: it serves all the same. */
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

  /** From now on it may end as one that was removed, and at the end it must. */
  expectRemoval(name: string): void {
    this.#leaving.add(name);
  }

  /** It is no member any more. */
  removed(name: string): void {
    this.#names = this.#names.filter((other) => other !== name);
  }

  /** Its disk goes, and what was on it is kept for whoever wants to know, until the next one goes. It does not run. */
  loseDisk(name: string): void {
    this.#without.add(name);
    if (this.#lostDisk !== null) rmSync(this.#lostDisk, { recursive: true, force: true });
    const directory = this.processes.dataDir(name);
    this.#lostDisk = `${directory}.replaced`;
    renameSync(directory, this.#lostDisk);
    this.#disks.get(name)?.remove();
  }

  /** An address and an empty directory for one that is to join. What cuts off `beside` now cuts off the new one as well. */
  async prepare(name: string, beside: string | null): Promise<void> {
    await this.processes.prepareToJoin(name);
    await this.#place(name, beside);
    this.#leaving.delete(name);
    this.#without.delete(name);
  }

  /** Starts one that was prepared. Resolves when it answers; from then on it is one of the names. */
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
   * Who was removed before, and still does not know: nobody that it could ask may be left. Its data goes one change later, when no
   * fault works on it any more: in a long run that of all former members would fill the disk of the nodes.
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

  /** Who was removed has been told so (R25). */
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

  /** All in the same moment. Resolves with those that ran until then. */
  async kill(names: readonly string[]): Promise<string[]> {
    const running = names.filter((name) => this.running(name));
    const ends = await Promise.all(running.map((name) => this.processes.kill(name)));
    return running.filter((_, at) => ends[at]?.signal === "SIGKILL");
  }

  /** Its disk loses what was not synced, or with `random` a part of it. It was killed before. */
  losePower(name: string, random: Random | null): Loss {
    const disk = this.#disks.get(name);
    if (disk === undefined) throw new Error(`the disk of ${name} does not lose power`);
    return disk.cut(random);
  }

  /** Asks it to end, as an operator does; kills it when it does not. False: it did not run. */
  async terminate(name: string): Promise<boolean> {
    if (!this.running(name)) return false;
    await this.processes.stop(name, GRACE_MS);
    return true;
  }

  /** Takes all room on the disk of the nodes but so much. */
  async fillDisk(leftMib: number): Promise<void> {
    await this.#small?.fill(leftMib * MIB);
  }

  emptyDisk(): void {
    this.#small?.empty();
  }

  /** Who leads in the highest term, as far as somebody says so at once; the network of the clients is passed by. */
  async leader(): Promise<string | null> {
    const statuses = await Promise.all(this.names.map((name) => this.processes.look(name)));
    return leaderAmong(statuses)?.name ?? null;
  }

  /** Everything runs and passes again. Resolves with when it is so, not when the cluster serves. */
  heal({ dropHeld }: { readonly dropHeld: boolean }): void {
    this.network.heal({ dropHeld });
    for (const name of this.names) this.start(name);
  }

  async close(): Promise<void> {
    // A fault that was given up may still be about to start one.
    this.#closed = true;
    // Whoever still waits for something gives it up.
    this.#broken.abort();
    await this.processes.close();
    await this.network.close();
  }

  async #place(name: string, beside: string | null): Promise<void> {
    const { processes } = this;
    if (this.#shim !== null) this.#disks.set(name, new PowerLossDisk(processes.dataDir(name), this.#shim));
    if (this.network.has(name)) return;
    const place = { client: processes.endpoint(name), peer: processes.peerEndpoint(name) };
    await this.network.add(name, place, beside);
  }

  #note(name: string, ended: Ended): void {
    const { code, signal } = ended;
    if (code === REMOVED_EXIT && this.#leaving.has(name)) return;
    // Neither by a signal of ours, nor as it was asked to: SIGTERM ends one by itself that has only begun to start.
    if (signal === "SIGKILL" || signal === "SIGTERM" || code === 0) return;
    this.find(describeEnd(name, ended));
  }
}
