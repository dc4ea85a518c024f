import { once } from "node:events";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { GrpcClient } from "@raftkv/etcd";
import { freePorts } from "@raftkv/node";
import { NAMES, flagsOf } from "../large/stores.js";
import type { Name } from "../large/stores.js";
import { readProcessUse } from "../meters/processes.js";
import { findLeader } from "../sides/etcd.js";
import { commandOf } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";
import { Servers, waitFor } from "../sides/servers.js";

const LIMIT_MS = 60_000;

export interface Layout {
  /** A build of raftkv, or the etcd program. */
  readonly store: Build | string;
  /** Says whether the members are far from each other, or the client is far from them. */
  readonly far: "peer" | "client";
  readonly roundTripMs: number;
  readonly directory: string;
  readonly signal: AbortSignal;
}

/** Three fresh members with default settings, behind delayed links. */
export class FarCluster {
  readonly layout: Layout;
  readonly servers: Servers;
  readonly #ports: readonly number[];
  readonly #clients: GrpcClient[] = [];
  #listeners: readonly string[] = [];

  private constructor(layout: Layout, ports: readonly number[]) {
    this.layout = layout;
    this.servers = new Servers(layout.directory);
    this.#ports = ports;
  }

  static async with(layout: Layout, body: (cluster: FarCluster) => Promise<void>): Promise<void> {
    const cluster = new FarCluster(layout, await freePorts(2 * NAMES.length));
    const { servers } = cluster;
    const targets = NAMES.map((name) => cluster.#listens(layout.far, name));
    const workerData = { targets, roundTripMs: layout.roundTripMs };
    const links = new Worker(new URL("links.js", import.meta.url), { workerData });
    try {
      [cluster.#listeners] = (await once(links, "message")) as [string[]];
      for (const name of NAMES) servers.start(name, ...cluster.#command(name));
      for (const name of NAMES) await cluster.untilCurrent(name);
      await body(cluster);
    } finally {
      for (const client of cluster.#clients) client.close();
      // An orderly stop would take etcd seconds, and the data is thrown away.
      for (const name of servers.pids().keys()) servers.signal(name, "SIGKILL");
      await Promise.all([servers.stop(), links.terminate()]);
    }
  }

  address(kind: Layout["far"], name: Name): string {
    return kind === this.layout.far
      ? (this.#listeners[NAMES.indexOf(name)] as string)
      : this.#listens(kind, name);
  }

  async member(role: "leader" | "follower"): Promise<Name> {
    const leader = await findLeader(NAMES.map((name) => ({ name, client: this.#listens("client", name) })));
    return NAMES.find((name) => (name === leader) === (role === "leader")) as Name;
  }

  async grpc(role: "leader" | "follower"): Promise<GrpcClient> {
    const client = new GrpcClient(`http://${this.address("client", await this.member(role))}`);
    this.#clients.push(client);
    return client;
  }

  /** Waits until the member has applied `revision`, or without one, until it answers a linearizable read. */
  untilCurrent(name: Name, revision = 0): Promise<void> {
    const isCurrent = async (): Promise<boolean> => {
      this.servers.requireAlive();
      const response = await fetch(`http://${this.#listens("client", name)}/v3/kv/range`, {
        method: "POST",
        body: JSON.stringify({ key: btoa("any"), serializable: revision > 0 }),
        signal: AbortSignal.timeout(2_000),
      });
      const { header } = (await response.json()) as { header?: { revision?: string } };
      return response.ok && Number(header?.revision ?? 0) >= revision;
    };
    return waitFor(`${name}'s start`, isCurrent, {
      limitMs: LIMIT_MS,
      everyMs: 100,
      signal: this.layout.signal,
    });
  }

  cpuSeconds(): number {
    return [...this.servers.pids().values()].reduce(
      (sum, pid) => sum + (readProcessUse(pid)?.cpuSeconds ?? 0),
      0,
    );
  }

  #listens(kind: Layout["far"], name: Name): string {
    return `127.0.0.1:${this.#ports[2 * NAMES.indexOf(name) + (kind === "peer" ? 1 : 0)]}`;
  }

  #command(name: Name): [program: string, args: string[]] {
    const { directory, store } = this.layout;
    const isEtcd = typeof store === "string";
    const [scheme, urls] = isEtcd ? ["http://", "-urls"] : ["", ""];
    const flags = flagsOf({
      name,
      "data-dir": join(directory, name),
      [`listen-client${urls}`]: scheme + this.#listens("client", name),
      [`listen-peer${urls}`]: scheme + this.#listens("peer", name),
      [`advertise-client${urls}`]: scheme + this.address("client", name),
      [isEtcd ? "initial-advertise-peer-urls" : "advertise-peer"]: scheme + this.address("peer", name),
      "initial-cluster": NAMES.map((member) => `${member}=${scheme}${this.address("peer", member)}`).join(),
    });
    if (isEtcd) return [store, [...flags, "--log-level=error"]];
    // `raftkv setup` writes these two settings.
    return [
      store.node,
      [commandOf(store), "node", "start", "--auto", "--snapshot-bytes-per-second=auto", ...flags],
    ];
  }
}
