import { RaftKvError, VERSION_OF_RELAYS } from "@raftkv/protocol";
import { expect } from "chai";
import { toSettings } from "../../dist/options/options.js";
import type { Connection } from "../../dist/transport/connection.js";
import { LeaderFinder } from "../../dist/transport/leader-finder.js";

describe("LeaderFinder", () => {
  it("stops using a relayed connection for writes once another node leads", async () => {
    const n1 = { name: "n1", address: "n1:7401", term: 1 };
    const welcome = { nodeName: "n1", clusterId: "c", leader: n1, members: [] };
    const stub = (more: object) =>
      ({
        mayAsk: true,
        inFlight: new Map(),
        isDirectTo: () => false,
        close: () => undefined,
        ...more,
      }) as never;
    // The client reaches the leader n1 through n3, which relays the connection.
    const relayed: Connection = stub({ address: "n3:7401", isRelayed: true, isOpen: true, welcome });
    const dialed = [relayed];
    const finder = new LeaderFinder(
      toSettings({ endpoints: ["n3:7401"] }),
      { tryAgain: () => undefined, superseded: () => undefined, left: () => undefined } as never,
      // No later dial ever opens.
      ({ address }) => dialed.pop() ?? stub({ address, isOpen: false, welcome: null }),
    );
    try {
      finder.seek();
      finder.opened(relayed, welcome as never);
      expect(finder.connectionFor("write")).to.equal(relayed);
      finder.leaderChanged(relayed, { name: "n2", address: "n2:7401", term: 2 });
      expect(finder.connectionFor("write")).to.equal(null);
    } finally {
      await finder.close();
    }
  });

  it("forgets a leader once both the direct dial and the relayed one have failed", async () => {
    const leader = { name: "n1", address: "n1:7401", term: 1 };
    const welcome = { nodeName: "n3", clusterId: "c", version: VERSION_OF_RELAYS, leader, members: [] };
    const dialed: Connection[] = [];
    const finder = new LeaderFinder(
      toSettings({ endpoints: ["n3:7401"] }),
      { tryAgain() {}, superseded() {}, left() {}, lost() {} } as never,
      (target) => {
        const connection = {
          ...target,
          mayAsk: true,
          welcome: null,
          inFlight: new Map(),
          isDirectTo: () => false,
          close() {},
        } as never;
        dialed.push(connection);
        return connection;
      },
    );
    try {
      finder.seek();
      const follower = Object.assign(dialed.shift() as Connection, { isOpen: true, welcome });
      finder.opened(follower, welcome as never);
      // The first failure adds the relayed dial to the list.
      for (const connection of dialed) finder.down(connection, new RaftKvError("UNAVAILABLE", "refused"));
      expect(dialed.map(({ isRelayed }) => isRelayed)).to.deep.equal([false, true]);
      // A node that may have missed an election is asked only while no leader is known.
      follower.isSuperseded = true;
      expect(finder.connectionFor("write")).to.equal(follower);
    } finally {
      await finder.close();
    }
  });
});
