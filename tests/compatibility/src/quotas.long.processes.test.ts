import { LOG_FORMAT } from "@raftkv/fsm";
import { PATIENTLY, codeOf, skipFor } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const [, , , , RELEASE] = RELEASES;

describe(`a cluster of ${RELEASE.version} with leases and streams`, function () {
  it("is upgraded node by node under load, and then takes a quota (F10, F18, F19)", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const nodes = await planCluster({ processes: true });
    for (const name of nodes.names) nodes.spawn(name, released.executable);
    await nodes.leader(({ logFormat }) => logFormat === RELEASE.logFormat);
    const client = await nodes.connect({ clientName: "shop" });
    const oldLease = await client.lease({ ttlSeconds: 600 });
    await client.put("shop/instance", "up", { lease: oldLease });
    let rounds = 0;
    const upgraded = new AbortController();
    const load = (async () => {
      for (; !upgraded.signal.aborted; rounds += 1)
        await client.withLock("lock", () => client.stream("shop/orders").append([{ body: "order" }]));
    })();
    for (const name of nodes.names) {
      expect(await codeOf(client.quotas.set({ prefix: "shop/" }, { keys: 1 }))).to.equal("NOT_UPGRADED");
      expect((await client.leases())[0])
        .to.include({ lease: oldLease.id })
        .and.not.have.property("owner");
      await nodes.stop(name);
      nodes.spawn(name, TODAY.executable);
      await nodes.ready(name);
    }
    await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
    upgraded.abort();
    await load;

    await client.quotas.set({ prefix: "shop/" }, { keys: rounds + 2 });
    await client.stream("shop/orders").append([{ body: "the last" }]);
    expect((await client.quotas.list())[0]?.used).to.include({ keys: rounds + 2 });
    expect(await codeOf(client.put("shop/more", ""))).to.equal("QUOTA_EXCEEDED");
    const env = { RAFTKV_ENDPOINTS: nodes.endpoints.join() };
    const refusal = await released
      .command(["kv", "put", "shop/more", "x", PATIENTLY], { env })
      .catch((error: unknown) => ({ stderr: String(error) }));
    expect(refusal.stderr).to.include("raftkv quota list");

    const newLease = await client.lease({ ttlSeconds: 600 });
    expect((await client.leases()).find(({ lease }) => lease === newLease.id)?.owner).to.include({
      client: "shop",
    });
    await TODAY.command(["lease", "revoke", "--owner", "shop", PATIENTLY], { env });
    expect((await client.leases()).map(({ lease }) => lease))
      .to.include(oldLease.id)
      .and.not.include(newLease.id);
    await oldLease.revoke();
    await client.put("shop/more", "");
    await nodes.converged();
  });
});
