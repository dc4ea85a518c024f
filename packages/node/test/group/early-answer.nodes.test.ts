import { statfs } from "node:fs/promises";
import { until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import type { NodeParts } from "@raftkv/node";
import { LANES } from "@raftkv/protocol/peer";
import { expect } from "chai";
import { nodeFileSystem } from "raft-ts";
import { WaitingNode } from "../support/waiting-node.js";

/**
 * Returns parts with which a node listens and dials its peers, but cannot open its group until `opens` resolves. They
 * block its reads of the log.
 */
function partsThatOpen(opens: Promise<void>): NodeParts {
  let listens = false;
  return {
    fileSystem: {
      ...nodeFileSystem,
      open: async (path, access) => {
        if (listens && access === "read") await opens;
        return nodeFileSystem.open(path, access);
      },
    },
    // The node first calls `statfs` after it has recovered the log, and before it opens the group.
    statfs: (path) => {
      listens = true;
      return statfs(path);
    },
  };
}

describe("adding a member (R25)", () => {
  let nodes: LocalNodes;
  let n2: WaitingNode | null = null;
  let open: () => void = () => undefined;

  beforeEach(async () => {
    nodes = await planCluster({ nodes: 1 });
  });
  afterEach(async () => {
    open();
    await nodes.close();
    n2?.close();
  });

  it("records the new server's id even if its only handshake came before the leader's group opened", async () => {
    const [port = 0] = await freePorts(1);
    await nodes.launch("n1");
    const client = await nodes.connect();
    await client.members.add("n2", { peer: `127.0.0.1:${port}` });
    await client.close();
    // A kill leaves no checkpoint, so the next start has to read the log.
    await nodes.kill("n1");

    const node = await WaitingNode.listen("n2", port);
    n2 = node;
    const opens = new Promise<void>((resolve) => (open = resolve));
    nodes.parts.set("n1", partsThatOpen(opens));
    const n1 = await nodes.launch("n1");
    await until("n2 has answered on every lane", () => node.greeted === LANES.length);
    expect((await n1.status()).role, "its group is not open").to.equal("forming");
    open();
    await until("n2 is a member under its id", async () => {
      const { members } = await n1.status();
      return members.some(({ serverId }) => serverId === node.identity.serverId);
    });
  });
});
