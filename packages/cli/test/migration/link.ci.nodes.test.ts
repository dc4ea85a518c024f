import { KV, etcdApi } from "@raftkv/etcd";
import { PATIENCE_MS, closeWithTest } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Link } from "../../dist/migration/link.js";

describe("an import's link to a cluster", () => {
  it("logs in again if its login ends between the admission of a write and its entry", async () => {
    const cluster = await startCluster({
      nodes: 1,
      settings: { passwordCost: 10 },
      parts: { protocols: [etcdApi] },
    });
    const { auth } = await cluster.connect();
    await auth.addUser("root", "secret");
    await auth.grant("root", "root");
    await auth.enable();
    const key = Buffer.from("key");
    const options = {
      name: "it",
      addresses: [cluster.endpoint("n1")],
      range: { key, range_end: Buffer.alloc(0) },
      tls: () => null,
      user: async () => ({ name: "root", password: "secret" }),
      clusterId: null,
      warn() {},
    };
    const link = closeWithTest(new Link(options, PATIENCE_MS));
    let attempts = 0;
    // A write without a token gets the same refusal as such a one.
    await link.attempt((client, given) => client.call(KV.Put, { key }, (attempts += 1) === 1 ? {} : given));
    expect([attempts, (await link.call(KV.Range, { key })).count]).to.deep.equal([2, 1]);
  });
});
