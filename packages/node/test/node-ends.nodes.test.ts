import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import type { Node } from "../dist/node.js";
import { Formation } from "../dist/peer/formation/formation.js";

describe("a node that has failed or is stopping", () => {
  const real = Object.getOwnPropertyDescriptors(Formation.prototype);
  const failure = new Error("the log failed");
  let nodes: LocalNodes;

  beforeEach(async () => (nodes = await planCluster({ nodes: 1 })));
  afterEach(() => Object.defineProperties(Formation.prototype, real));

  it("takes no part in Raft if it failed while its store was opening (W1)", async () => {
    const node = (await nodes.launch("n1")) as Node;
    node.fail(failure);
    await node.failureToOpen();
    // Starting another cluster takes as long as the failed node would have needed to elect itself.
    await startCluster({ nodes: 1 });
    expect(await node.status()).to.include({ role: "failed", term: 0, lastIndex: 0 });
  });

  it("keeps its failure when it is killed", async () => {
    const node = (await nodes.launch("n1")) as Node;
    node.fail(failure);
    await nodes.kill("n1");
    expect(await node.failureToOpen()).to.equal(failure);
  });

  it("stops cleanly even if it learns of its removal during the stop (R25)", async () => {
    const formations: Formation[] = [];
    Formation.prototype.start = function (listensFirst) {
      formations.push(this);
      real.start.value?.call(this, listensFirst);
    };
    await nodes.start();
    const [node, formation] = [nodes.node("n1"), formations[0] as Formation];
    const stopped = nodes.stop("n1");
    const n2 = { name: "n2", serverId: "2".repeat(16), peer: "127.0.0.1:7502", client: null, witness: false };
    // This handshake carries a newer member list, which lacks n1.
    formation.meet({
      ...formation.identity(),
      name: n2.name,
      serverId: n2.serverId,
      members: [n2],
      membersIndex: 99,
    });
    await stopped;
    expect(await node.ended.catch((error: unknown) => error)).to.equal(undefined);
  });
});
