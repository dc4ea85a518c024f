import { closeWithTest, until } from "@raftkv/kit";
import { connect } from "@raftkv/client";
import { expect } from "chai";
import { startConsole } from "./support/browser.js";
import { PASSWORD, addAnn, codeOf, visit } from "./support/visit.js";

describe("the console's holders", () => {
  it("show root the holdings at another member, the quotas, and who nears a limit (A10) @ci", async () => {
    const cluster = await startConsole({ nodes: 3, settings: { maxLeases: 5 } });
    const as = async (user: string) =>
      closeWithTest(await connect({ endpoints: cluster.endpoints, user, password: PASSWORD }));
    await addAnn(await cluster.connect());
    await (await as("root")).quotas.set({ user: "ann" }, { watches: 3 });
    const ann = await as("ann");
    await ann.watch("motd").started;
    for (let at = 0; at < 4; at += 1) await ann.lease({ ttlSeconds: 600 });
    const node = (await cluster.leader()).name === "n1" ? "n2" : "n1";
    const [asRoot, asAnn] = [
      await visit(cluster, { node, user: "root" }),
      await visit(cluster, { node, user: "ann" }),
    ];
    const { holders, quotas } = await asRoot("holders", {});
    expect(holders[0]).to.include({ user: "ann", watches: 1, leases: 4 });
    expect(quotas[0]?.used).to.include({ watches: 1 });
    expect(await codeOf(asAnn("holders", {}))).to.equal("PERMISSION_DENIED");
    expect(JSON.stringify((await asRoot("cluster", { since: 0 })).findings)).to.match(/4 of 5.*"ann/);
    expect(JSON.stringify((await asAnn("cluster", { since: 0 })).findings))
      .to.match(/4 of 5/)
      .and.to.not.contain('"ann');
  });

  it("show the quotas at a member that has restarted without a majority (C30) @ci", async () => {
    const cluster = await startConsole({ nodes: 3 });
    const client = await cluster.connect({ endpoints: [cluster.endpoint("n1")] });
    await client.auth.addUser("ann", PASSWORD);
    await client.quotas.set({ user: "ann" }, { watches: 3 });
    // A linearizable read at n1 waits until n1 has applied the quota, so the checkpoint holds it.
    expect((await fetch(`http://${cluster.endpoint("n1")}/kv/beyond`)).status).to.equal(404);
    const checkpoint = await fetch(`http://${cluster.endpoint("n1")}/v1/admin/checkpoint`, {
      method: "POST",
    });
    expect(checkpoint.status).to.equal(200);
    await client.put("beyond", "the checkpoint");
    for (const name of cluster.names) await cluster.kill(name);
    await cluster.launch("n1");
    const call = await visit(cluster);
    // The node refuses while it starts, and an answer from before its store has opened would lack the quota.
    const { quotas } = await until("it answers", () => call("holders", {}).catch(() => null));
    expect(quotas).to.have.length(1);
  });
});
