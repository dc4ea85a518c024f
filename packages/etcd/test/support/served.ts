import { GrpcClient, KV, etcdApi } from "@raftkv/etcd";
import type * as Etcd from "@raftkv/etcd";
import type { Init, KeyValue, PutRequest, Status } from "@raftkv/etcd";
import { startCluster } from "@raftkv/kit/cluster";
import type { ClusterOptions, LocalNodes } from "@raftkv/kit/cluster";
import type { SimulatedCluster } from "@raftkv/kit/sim";

export const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

export const keysOf = (kvs: readonly KeyValue[]): string[] => kvs.map(({ key }) => key.toString("latin1"));

export function prefix(text: string): { readonly key: Buffer; readonly range_end: Buffer } {
  const last = String.fromCharCode(text.charCodeAt(text.length - 1) + 1);
  return { key: bytes(text), range_end: bytes(text.slice(0, -1) + last) };
}

/** The nodes of one test file, and a client of each. */
export class Served {
  #cluster: LocalNodes | null = null;
  readonly #clients = new Map<string, GrpcClient>();

  /** Call it within `describe`. */
  constructor(nodes: number, settings: ClusterOptions["settings"] = {}) {
    before(async () => {
      this.#cluster = await startCluster({ nodes, settings, parts: { protocols: [etcdApi] } });
    });
    after(async () => {
      for (const client of this.#clients.values()) client.close();
      await this.#cluster?.close();
    });
  }

  get cluster(): LocalNodes {
    if (this.#cluster === null) throw new Error("the cluster has not started");
    return this.#cluster;
  }

  get client(): GrpcClient {
    return this.at("n1");
  }

  at(name: string): GrpcClient {
    const client = this.#clients.get(name) ?? new GrpcClient(`http://${this.cluster.endpoint(name)}`);
    this.#clients.set(name, client);
    return client;
  }

  /** Returns the revision. */
  async put(key: string, value = "", more: Init<PutRequest> = {}): Promise<number> {
    const { header } = await this.client.call(KV.Put, { key: bytes(key), value: bytes(value), ...more });
    return header?.revision ?? 0;
  }

  /** Puts the pairs in transactions of 100. */
  async putAll(pairs: readonly (readonly [string, string])[]): Promise<void> {
    for (let at = 0; at < pairs.length; at += 100) {
      const success = pairs
        .slice(at, at + 100)
        .map(([key, value]) => ({ request_put: { key: bytes(key), value: bytes(value) } }));
      await this.client.call(KV.Txn, { success });
    }
  }
}

/** Returns the simulation's copy of this package. A simulated client needs that copy's methods, such as `KV.Put`. */
export const etcdOf = (cluster: SimulatedCluster) => cluster.product.etcd as typeof Etcd;

export function simulatedClient(cluster: SimulatedCluster, name: string): GrpcClient {
  return new (etcdOf(cluster).GrpcClient)(`http://${cluster.endpoint(name)}`);
}

/** Returns a call's gRPC status as "CODE: MESSAGE", which is "0: it succeeded" for a success. */
export async function failureOf(call: Promise<unknown>): Promise<string> {
  const status: Status = await call.then(
    () => ({ code: 0, message: "it succeeded" }),
    (error: unknown) => {
      // A simulated client has error classes of its own.
      if (error instanceof Error && error.name === "StatusError") return error as Error & Status;
      throw error;
    },
  );
  return `${status.code}: ${status.message}`;
}
