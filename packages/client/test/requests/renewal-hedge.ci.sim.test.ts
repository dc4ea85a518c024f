import type { Client } from "@raftkv/client";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const LARGE = Buffer.alloc(100_000);
const ROOT = { user: "root", password: "a long password" };
const BULK: Record<string, (client: Client) => Promise<unknown>> = {
  puts: (client) => client.put("large", LARGE),
  gets: (client) => client.get("large"),
};

const openSockets = ({ driver, world }: SimulatedCluster): number =>
  [...world.network.sockets].filter(({ destroyed, owner }) => owner === driver && !destroyed).length;

describe("a lease's renewal (C5)", () => {
  for (const [name, call] of Object.entries(BULK))
    for (const login of [{}, ROOT])
      it(`passes its client's large ${name} on a slow link, ${login === ROOT ? "with" : "without"} users`, () =>
        simulate({ nodes: 1 }, async (cluster) => {
          const client = await cluster.connect({ ...login, timeoutMs: 60_000 });
          if (login === ROOT) {
            await client.auth.addUser(ROOT.user, ROOT.password);
            await client.auth.grant(ROOT.user, "root");
            await client.auth.enable();
          }
          await client.put("large", LARGE);
          const lease = await client.lease({ ttlSeconds: 2 });
          cluster.world.network.bytesPerMs = 400;
          await Promise.all(Array.from({ length: 30 }, () => call(client)));
          await pause(1_000);
          expect([lease.signal.aborted, openSockets(cluster)]).to.deep.equal([false, 1]);
        }));

  for (const [name, call] of Object.entries(BULK))
    it(`does not hide the loss of a lock behind large ${name} (C23)`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const [client, operator] = [await cluster.connect({ timeoutMs: 60_000 }), await cluster.connect()];
        await client.put("large", LARGE);
        const lock = await client.lock("job", { ttlSeconds: 2 });
        await operator.delete(lock.key);
        cluster.world.network.bytesPerMs = 400;
        const bulk = Promise.all(Array.from({ length: 30 }, () => call(client)));
        await pause(2_000);
        expect(lock.signal.aborted).to.equal(true);
        await bulk;
      }));

  it("takes no second connection if the node is merely slow", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      await (await cluster.connect()).lease({ ttlSeconds: 3 });
      const release = cluster.holdLog("n1");
      await pause(1_500);
      expect(openSockets(cluster)).to.equal(1);
      release();
    }));
});
