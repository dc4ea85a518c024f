import { RaftKvError, VERSION_OF_RELAYS } from "@raftkv/protocol";
import { expect } from "chai";
import { toSettings } from "../../dist/options/options.js";
import type { Connection } from "../../dist/transport/connection.js";
import { LeaderFinder } from "../../dist/transport/leader-finder.js";

const N1 = { name: "n1", address: "n1:7401", term: 1 };
const N2 = { name: "n2", address: "n2:7401", term: 2 };

/** Returns a finder whose only endpoint is n3. Its dials open no socket: they add a fake connection to `dialed`. */
function setUp({ isFirstRelayed = false } = {}) {
  const dialed: Connection[] = [];
  const deafListener = { tryAgain() {}, superseded() {}, left() {}, lost() {} };
  const finder = new LeaderFinder(toSettings({ endpoints: ["n3:7401"] }), deafListener as never, (target) => {
    const connection = {
      ...target,
      isRelayed: dialed.length === 0 ? isFirstRelayed : target.isRelayed,
      mayAsk: true,
      isOpen: false,
      welcome: null,
      inFlight: new Map(),
      isDirectTo: () => false,
      close() {},
    } as unknown as Connection;
    dialed.push(connection);
    return connection;
  });
  /** Opens the first connection, with a welcome from `nodeName` that names n1 as the leader. */
  const openFirst = (greeting: { nodeName: string; version?: number }) => {
    const welcome = { ...greeting, clusterId: "c", leader: N1, members: [] };
    const connection = dialed[0] as Connection;
    Object.assign(connection, { isOpen: true, welcome });
    finder.opened(connection, welcome as never);
    return connection;
  };
  return { finder, dialed, openFirst };
}

describe("LeaderFinder", () => {
  it("stops using a relayed connection for writes once another node leads", async () => {
    // The client reaches the leader n1 through n3, which relays the connection.
    const { finder, openFirst } = setUp({ isFirstRelayed: true });
    try {
      finder.seek();
      const relayed = openFirst({ nodeName: "n1" });
      expect(finder.connectionFor("write")).to.equal(relayed);
      finder.leaderChanged(relayed, N2);
      expect(finder.connectionFor("write")).to.equal(null);
    } finally {
      await finder.close();
    }
  });

  it("forgets a leader once both the direct dial and the relayed one have failed", async () => {
    const { finder, dialed, openFirst } = setUp();
    const failLatestDial = (): void =>
      finder.down(dialed.at(-1) as Connection, new RaftKvError("UNAVAILABLE", "refused"));
    try {
      finder.seek();
      const follower = openFirst({ nodeName: "n3", version: VERSION_OF_RELAYS });
      failLatestDial();
      failLatestDial();
      const dialsToLeader = dialed.slice(1).map(({ isRelayed }) => (isRelayed ? "relayed" : "direct"));
      expect(dialsToLeader).to.deep.equal(["direct", "relayed"]);
      // A superseded node may have missed an election, so it is asked only while no leader is known.
      follower.isSuperseded = true;
      expect(finder.connectionFor("write")).to.equal(follower);
    } finally {
      await finder.close();
    }
  });
});
