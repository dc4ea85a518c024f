import { skipFor } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const [, , , , RELEASE] = RELEASES;

describe(`a cluster with a member of ${RELEASE.version} and leader priorities`, function () {
  it("treats that member as one with the default, and fails no write (R36)", async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    const released = await releasedBuild(RELEASE);
    const priorities: Record<string, string> = { n2: "0", n3: "0" };
    const envOf = (name: string) => (name in priorities ? { RAFTKV_LEADER_PRIORITY: priorities[name] } : {});
    const nodes = await planCluster({ processes: true, envOf });
    for (const name of nodes.names) nodes.spawn(name, (name === "n1" ? released : TODAY).executable);
    await nodes.leader(({ name }) => name === "n1");
    const client = await nodes.connect();
    const over = new AbortController();
    let puts = 0;
    const load = (async () => {
      for (; !over.signal.aborted; puts += 1) await client.put(`key/${puts}`, "");
    })();

    await client.members.transferLeadership({ to: "n3" });
    const { term } = await nodes.status("n3");
    await nodes.leader((leader) => leader.name === "n1" && leader.term >= term);

    priorities["n2"] = "10";
    await nodes.stop("n2");
    nodes.spawn("n2");
    await nodes.ready("n2");
    await nodes.stop("n1");
    await nodes.leader(({ name }) => name === "n2");
    over.abort();
    await load;
    expect((await nodes.leader()).keys).to.equal(puts);
    await client.close();
    await nodes.close();
  });
});
