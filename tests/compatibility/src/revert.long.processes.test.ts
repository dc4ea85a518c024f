import { LOG_FORMAT } from "@raftkv/fsm";
import { PATIENTLY, codeOf, skipFor } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const [, , , RELEASE] = RELEASES;

describe(`a cluster that is upgraded from ${RELEASE.version}`, function () {
  it("undoes as before, and reverts older changes once the last member is upgraded (F10, F17)", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const nodes = await planCluster({ processes: true });
    for (const name of nodes.names) nodes.spawn(name, released.executable);
    await nodes.leader(({ logFormat }) => logFormat === RELEASE.logFormat);
    const client = await nodes.connect({ clientName: "shop" });
    await client.put("price", "good");
    const { revision: fromRevision } = await client.put("price", "bad");
    for (const name of nodes.names) {
      const { revision } = await client.put("price", "worse");
      expect(await client.undo(revision, { keys: "price" })).to.include({ restored: 1 });
      expect((await client.history("price", { fold: true })).entries[1]).to.include({ revision });
      expect(await codeOf(client.revert("price", { fromRevision }))).to.equal("NOT_UPGRADED");
      await nodes.stop(name);
      nodes.spawn(name, TODAY.executable);
      await nodes.ready(name);
    }
    await nodes.leader(({ logFormat }) => logFormat === LOG_FORMAT);
    const { revisions } = await client.revert("price", { fromRevision, by: "shop" });
    const env = { RAFTKV_ENDPOINTS: nodes.endpoints.join() };
    const history = await released.command(["kv", "history", "price", "--limit", "1", PATIENTLY], { env });
    expect(history.stdout).to.match(/shop, .*put good/);
    await released.command(["kv", "undo", revisions.join(), PATIENTLY], { env });
    expect((await client.get("price"))?.text()).to.equal("bad");
    await nodes.converged();
  });
});
