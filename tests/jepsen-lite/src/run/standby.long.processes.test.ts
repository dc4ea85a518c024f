import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { Network } from "@raftkv/chaos";
import { closeWithTest, until } from "@raftkv/kit";
import { RAFTKV, planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const VOTERS = ["n1", "n2", "n3"];
/** This is the distance between two continents, in each direction. */
const FAR = { delayMs: 75 };

describe("a learner in another region", () => {
  it("follows over slow links, holds up no write, and carries on alone after a recovery", async function () {
    const network = new Network(() => undefined);
    closeWithTest(network);
    const cluster = await planCluster({ processes: true, peerAddress: (name) => network.peerAddress(name) });
    const connectProxies = (name: string): Promise<void> =>
      network.add(name, { client: cluster.endpoint(name), peer: cluster.peerEndpoint(name) }, null);
    const setLinks = (quality: Parameters<Network["setPeer"]>[2]): void => {
      for (const voter of VOTERS) {
        network.setPeer(voter, "n4", quality);
        network.setPeer("n4", voter, quality);
      }
    };
    for (const name of VOTERS) await connectProxies(name);
    await cluster.start();
    const client = await cluster.connect();
    let written = 0;
    const write = async (count: number): Promise<number> => {
      const puts = Array.from({ length: count }, () => client.put(`key/${(written += 1)}`, "v".repeat(200)));
      return Math.max(...(await Promise.all(puts)).map(({ revision }) => revision));
    };
    const reaches = (revision: number) =>
      until(
        `the standby has revision ${revision}`,
        async () => (await cluster.status("n4")).revision >= revision,
      );
    await write(2_000);

    await cluster.prepareToJoin("n4");
    await connectProxies("n4");
    setLinks(FAR);
    await client.members.add("n4", { peer: network.peerAddress("n4"), learner: true });
    await cluster.start("n4");
    await cluster.changeLeader();
    await reaches(await write(2_000));
    setLinks({ cut: true });
    const duringCut = await write(2_000);
    expect((await cluster.status("n4")).revision).to.be.below(duringCut);
    setLinks({ cut: false });
    await reaches(duringCut);
    expect(network.held("slow")).to.be.above(0);
    expect((await cluster.status("n4")).voting).to.equal(false);

    const [kept, old] = [written, await cluster.status("n4")];
    setLinks({ cut: true });
    await write(100);
    for (const name of VOTERS) await cluster.kill(name);
    await client.close();
    await cluster.stop("n4");
    const own = [
      "--name",
      "n4",
      "--data-dir",
      cluster.dataDir("n4"),
      "--listen-client",
      cluster.endpoint("n4"),
    ];
    const peer = ["--listen-peer", cluster.peerEndpoint("n4"), "--advertise-peer", network.peerAddress("n4")];
    await promisify(execFile)(process.execPath, [RAFTKV, "recover", ...own, ...peer, "--yes", "--force"]);
    await cluster.launch("n4");
    const leader = await cluster.leader();
    expect([leader.name, leader.clusterId === old.clusterId]).to.deep.equal(["n4", false]);
    const there = await cluster.connect({ endpoints: [cluster.endpoint("n4")] });
    expect(await there.count({ prefix: "key/" })).to.equal(kept);
    expect((await there.put("after", "v")).revision).to.be.above(old.revision);
  });
});
