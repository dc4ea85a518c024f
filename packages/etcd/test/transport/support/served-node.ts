import {
  EtcdServer,
  KV,
  Lease,
  Maintenance,
  PutResponse,
  StatusError,
  duplexRoute,
  encode,
  route,
} from "@raftkv/etcd";
import type { Call, SnapshotResponse } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import type { Service, RawNodeOptions } from "@raftkv/node";

/** A real node whose etcd services are stubs that echo or record their requests, for tests of the transport. */
export class ServedNode {
  readonly nodes: LocalNodes;
  /** The calls of Compact and Snapshot, which the test answers. */
  readonly open: Call<SnapshotResponse>[] = [];
  /** The calls of LeaseKeepAlive. */
  readonly duplex: Call<unknown>[] = [];
  /** The lease ids that the LeaseKeepAlive calls have received. */
  readonly keptAlive: unknown[] = [];
  readonly canceled = new Set<unknown>();
  readonly bugs: string[] = [];
  unhealthy: string | null = null;

  static async start(settings: RawNodeOptions = {}): Promise<ServedNode> {
    const nodes = await planCluster({ nodes: 1, settings });
    const served = new ServedNode(nodes);
    nodes.parts.set("n1", {
      protocols: [(node) => ({ handler: served.#server(node), leaderChanged() {}, tick() {}, flush() {} })],
    });
    await nodes.start();
    return served;
  }

  constructor(nodes: LocalNodes) {
    this.nodes = nodes;
  }

  get endpoint(): string {
    return this.nodes.endpoint("n1");
  }

  get address(): { host: string; port: number } {
    return this.nodes.option("n1").listenClient;
  }

  async nextOpen(): Promise<Call<SnapshotResponse>> {
    await until("a call came", () => this.open.length > 0);
    return this.open.shift() as Call<SnapshotResponse>;
  }

  #server({ options }: Service): EtcdServer {
    const keep = (_: unknown, call: Call<unknown>): void => {
      call.onCancel = () => this.canceled.add(call);
      this.open.push(call);
    };
    return new EtcdServer({
      options,
      logger: { error: (_: unknown, line?: string) => void this.bugs.push(line ?? "") },
      versions: () => ({ etcdserver: "3.6.0" }),
      health: () => this.unhealthy,
      routes: [
        route(KV.Put, ({ key, lease, value }, call) => call.reply({ prev_kv: { key, lease, value } })),
        route(KV.Range, ({ key, limit, range_end, sort_order }, call) => {
          const value = Buffer.from(call.metadata(key.toString()) ?? range_end);
          const header = encode(PutResponse, { header: { revision: sort_order } });
          call.replyInPieces([header, encode(KV.Range.response, { kvs: [{ value }], count: limit })]);
        }),
        route(KV.DeleteRange, ({ key }) => {
          throw key.length === 0 ? new Error("a bug") : new StatusError({ code: 5, message: key.toString() });
        }),
        route(KV.Txn, (_, call) => call.reply({ responses: [{ response_put: {} }] })),
        route(KV.Compact, keep),
        route(Maintenance.Snapshot, keep),
        duplexRoute(Lease.LeaseKeepAlive, (call) => {
          call.onCancel = () => this.canceled.add(call);
          this.duplex.push(call);
          return {
            onRequest: ({ ID }) => {
              this.keptAlive.push(ID);
              call.send({ ID });
            },
            onEnd: () => call.end(),
          };
        }),
      ],
    });
  }
}
