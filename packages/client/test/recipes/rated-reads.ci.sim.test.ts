import type { Client, Stm } from "@raftkv/client";
import { pause } from "@raftkv/kit/sim";
import { expect } from "chai";
import { alone } from "../support/simulated.js";

describe("a handler that reads more keys at once than its user's rate serves in time", () => {
  type Start = (client: Client, handler: (input: unknown, tx: Stm) => Promise<void>) => Promise<void>;
  const starts: Record<string, Start> = {
    async worker(client, handler) {
      await client.queue("q").add(null);
      client.queue("q").work(handler, { onError: () => {} });
    },
    async consumer(client, handler) {
      await client.stream("s").append([{ body: "" }]);
      void client.stream("s").consume("position", handler);
    },
  };
  for (const [name, start] of Object.entries(starts))
    it(`runs once in a ${name}, and commits`, () =>
      alone(async (admin, cluster) => {
        for (const user of ["root", "team"]) {
          await admin.auth.addUser(user, "secret");
          await admin.auth.grant(user, "root");
        }
        await admin.quotas.set({ user: "team" }, { requestsPerSecond: 4 });
        await admin.auth.enable();
        const client = await cluster.connect({ user: "team", password: "secret" });
        let runs = 0;
        await start(client, async (_, tx) => {
          runs += 1;
          await Promise.all(Array.from({ length: 150 }, (_, at) => tx.get(`key ${at}`)));
          tx.increment("done");
        });
        await pause(70_000);
        expect(runs).to.equal(1);
        expect((await client.get("done"))?.text()).to.equal("1");
        await client.close();
      }));
});
