import { GrpcClient, KV, Lease } from "@raftkv/etcd";
import type { Id } from "@raftkv/etcd";

export const ALL = { key: Buffer.of(0), range_end: Buffer.of(0) };

/** One address that speaks etcd's API. Each call has its own connection, since the tests restart servers. */
export class Side {
  endpoint: string;

  constructor(endpoint = "") {
    this.endpoint = endpoint;
  }

  readonly call: GrpcClient["call"] = async (method, request, options) => {
    const client = new GrpcClient(`http://${this.endpoint}`);
    return client.call(method, request, options).finally(() => client.close());
  };

  async put(key: string, value = "", lease: Id = 0): Promise<number> {
    const { header } = await this.call(KV.Put, { key: Buffer.from(key), value: Buffer.from(value), lease });
    return header?.revision ?? 0;
  }

  async renew(ID: Id): Promise<void> {
    const client = new GrpcClient(`http://${this.endpoint}`);
    const stream = client.open(Lease.LeaseKeepAlive);
    stream.send({ ID });
    await stream.next().finally(() => client.close());
  }

  async keys(prefix = ""): Promise<string[]> {
    const kvs = (await this.call(KV.Range, ALL)).kvs.filter(({ key }) => String(key).startsWith(prefix));
    return kvs.map(({ key, lease, value }) => `${key.toString("latin1")}=${value.toString()} ${lease}`);
  }

  /** Returns the keys in the order of their creation. */
  async byAge(prefix = ""): Promise<string[]> {
    const { kvs } = await this.call(KV.Range, { ...ALL, sort_target: 2, sort_order: 1 });
    return kvs.map(({ key }) => String(key)).filter((key) => key.startsWith(prefix));
  }

  async contents(): Promise<string[]> {
    const { leases } = await this.call(Lease.LeaseLeases, {});
    return [...(await this.keys()), ...leases.map(({ ID }) => `lease ${ID}`).sort()];
  }

  async clear(): Promise<void> {
    await this.call(KV.DeleteRange, ALL);
    for (const { ID } of (await this.call(Lease.LeaseLeases, {})).leases)
      await this.call(Lease.LeaseRevoke, { ID });
  }
}
