import { rmSync } from "node:fs";
import { standIn, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts, parseNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { pino } from "pino";
import { serverId } from "raft-ts";
import { openRecord } from "../../dist/data-dir/identity.js";
import { Formation } from "../../dist/peer/formation/formation.js";
import { PeerTransport } from "../../dist/peer/transport.js";
import { WaitingNode } from "../support/waiting-node.js";

describe("PeerTransport.linkTo", () => {
  it("reports a one-way link to a member that accepts connections but does not dial back", async () => {
    const [own, port = 0] = await freePorts(2);
    const other = await WaitingNode.listen("n2", port);
    const dataDir = temporaryDirectory();
    const listenPeer = `127.0.0.1:${own}`;
    const initialCluster = `n1=${listenPeer},n2=${other.peer}`;
    const options = parseNodeOptions(
      { name: "n1", dataDir, init: true, listenClient: "127.0.0.1:7401", listenPeer, initialCluster },
      {},
    );
    const ignored = (): void => undefined;
    const formation = new Formation(options, openRecord(options, false), {
      logFormat: 14,
      onMembers: ignored,
      onFormed: ignored,
      onRemoved: ignored,
      onIdentity: ignored,
      onFailed: (error) => expect.fail(String(error)),
      whyNotReplaced: () => null,
    });
    const { members } = formation.identity();
    Object.assign(other.identity, { members: [members[0], ...other.identity.members] });
    const transport = new PeerTransport(
      standIn({
        options,
        formation,
        logger: pino({ enabled: false }),
        status: () => null,
        recovered: { currentTerm: 0, lastIndex: 0 },
        forwarding: () => new Proxy({}, { get: () => ignored }),
        onUnreachable: ignored,
      }),
    );
    try {
      expect(transport.linkTo("n2")).to.equal("none");
      transport.connect();
      await until("n2 has answered", () => transport.logFormatOf(serverId(other.identity.serverId)) !== null);
      expect(transport.linkTo("n2")).to.equal("one");
    } finally {
      await transport.close();
      other.close();
      rmSync(dataDir, { recursive: true });
    }
  });
});
