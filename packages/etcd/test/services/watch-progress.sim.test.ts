import { expect } from "chai";
import type * as Etcd from "@raftkv/etcd";
import { pause, simulate } from "@raftkv/kit/sim";

describe("etcd's Watch service at a member that lags", () => {
  it("answers a pending progress request with no revision before the start of a newer watch (E2)", () =>
    simulate({}, async (cluster) => {
      const { GrpcClient, KV, Watch } = cluster.product.etcd as typeof Etcd;
      const leader = (await cluster.leader()).name;
      const follower = cluster.names.find((name) => name !== leader) as string;
      const client = new GrpcClient(`http://${cluster.endpoint(follower)}`);
      const put = async (): Promise<number | undefined> =>
        (await client.call(KV.Put, { key: Buffer.from("unwatched") })).header?.revision;
      const stream = client.open(Watch.Watch);
      const create = async (): Promise<number | undefined> => {
        stream.send({ create_request: { key: Buffer.from("watched") } });
        return (await stream.next())?.header?.revision;
      };
      await create();
      const [from, to] = [cluster.machine(leader), cluster.machine(follower)];
      cluster.world.network.impair({ from, to, lane: "bulk", delayMs: 2_000 });

      // The follower answers both puts at once, and applies them a second apart.
      await put();
      stream.send({ progress_request: {} });
      await pause(1_000);
      const second = await put();
      expect(await create()).to.equal(second);

      // The watch id -1 marks the response to a progress request.
      const mark = await stream.next();
      expect([mark?.watch_id, mark?.header?.revision]).to.deep.equal([-1, second]);
    }));
});
