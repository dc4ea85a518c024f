// `LeaderFinder` tracks the leader from what the nodes report, and picks the connection for each kind of request.
import { closeWithTest, stoppedClock } from "@raftkv/kit";
import { RaftKvError, PROTOCOL_VERSION_MAX, DEFAULT_LIMITS } from "@raftkv/protocol";
import type { LeaderHint } from "@raftkv/protocol";
import { expect } from "chai";
import { toSettings } from "../../dist/options/options.js";
import type { Connection } from "../../dist/transport/connection.js";
import { LeaderFinder } from "../../dist/transport/leader-finder.js";
import { settle } from "../support/settle.js";
import { refusalWith } from "../support/plain-parts.js";

const addressOf = (name: string) => `${name}:7401`;
const N1 = { name: "n1", address: addressOf("n1"), term: 1 };
const N2 = { name: "n2", address: addressOf("n2"), term: 2 };
const LOST = new RaftKvError("UNAVAILABLE", "lost");
const READ = { isRepeatable: true };
const WRITE_WITHOUT_SESSION = { isRepeatable: false };

const inFlightOf = (...requests: object[]) => ({ size: requests.length, values: () => requests });

/** Fakes a connection that is not open yet. It carries a read, so the pool never drops it as idle. */
function fakeConnection(address: string, isRelayed: boolean, fail: (error: RaftKvError) => void): Connection {
  const connection = {
    address,
    isRelayed,
    isOpen: false,
    isWritable: true,
    welcome: null,
    inFlight: inFlightOf(READ),
    answers: 0,
    refusals: 0,
    askAgainAt: 0,
    get mayAsk(): boolean {
      return this.askAgainAt === 0;
    },
    isDirectTo: (other: string) => !isRelayed && other === address,
    fail,
    close() {},
  };
  return connection as unknown as Connection;
}

/** Makes the client wait before it asks this node again, as after a refusal. */
function pause(connection: Connection): void {
  connection.askAgainAt = 1_000;
}

interface Greeting {
  readonly nodeName?: string;
  readonly leader?: LeaderHint | null;
  readonly clusterId?: string;
  readonly version?: number;
}

/** Returns a finder that has dialled the named nodes. The first dial to the node `relay` is a relayed one. */
function setUp(names: readonly string[], { relay = "" } = {}) {
  const dialed: Connection[] = [];
  /** The addresses of the nodes whose requests the finder has moved elsewhere. */
  const superseded: string[] = [];
  /** The reasons for which the finder has closed connections. */
  const failures: string[] = [];
  const owner = {
    superseded: ({ address }: Connection) => superseded.push(address),
    tryAgain() {},
    left() {},
    lost() {},
    gone() {},
    elected() {},
    isIdle: () => true,
  };
  const latestDialTo = (name: string) => dialed.findLast(({ address }) => address === addressOf(name));
  const settings = toSettings({ endpoints: names.map(addressOf) });
  const finder = new LeaderFinder(settings, owner, (target) => {
    const isFirstToRelay = target.address === addressOf(relay) && latestDialTo(relay) === undefined;
    const isRelayed = target.isRelayed || isFirstToRelay;
    const connection = fakeConnection(target.address, isRelayed, ({ message }) => failures.push(message));
    dialed.push(connection);
    return connection;
  });
  closeWithTest(finder).askAll();

  /** Completes the latest dial to a node's address. By default that node answers, and names n1 as the leader. */
  const open = (name: string, greeting: Greeting = {}) => {
    const defaults = {
      accepted: true as const,
      limits: DEFAULT_LIMITS,
      nodeName: name,
      leader: N1,
      clusterId: "c",
      version: PROTOCOL_VERSION_MAX,
      members: [],
    };
    const welcome = { ...defaults, ...greeting };
    const connection = latestDialTo(name) as Connection;
    Object.assign(connection, { isOpen: true, welcome });
    finder.opened(connection, welcome);
    return connection;
  };
  /** Writes wait for a paused leader. If no leader is known, they go to another node instead. */
  const isTakenForLeader = (connection: Connection) => {
    pause(connection);
    return finder.connectionFor("write") === null;
  };
  return { finder, dialed, superseded, failures, open, isTakenForLeader };
}

/** Connects to three nodes, of which n1 leads. */
function setUpCluster() {
  const scene = setUp(["n1", "n2", "n3"]);
  return { ...scene, n1: scene.open("n1"), n2: scene.open("n2"), n3: scene.open("n3") };
}

describe("LeaderFinder", () => {
  const clock = stoppedClock();

  describe("with reports of the leader", () => {
    it("moves requests off the nodes that have not reported a new term's leader, and only then", () => {
      const { finder, superseded, n1, n2, n3 } = setUpCluster();
      expect(superseded).to.deep.equal([]);
      finder.leaderChanged(n2, N2);
      expect(superseded).to.have.members([n1.address, n3.address]);
    });

    it("ignores the leader of an older term", () => {
      const { finder, n2, n3 } = setUpCluster();
      finder.leaderChanged(n2, N2);
      finder.leaderChanged(n3, N1);
      expect(finder.connectionFor("write")).to.equal(n2);
    });

    it("moves requests off a node without a leader only once the leader is connected", () => {
      const { superseded, open } = setUp(["n1", "n2"]);
      const leaderless = open("n2", { leader: null });
      expect(superseded).to.deep.equal([]);
      open("n1");
      expect(superseded).to.include(leaderless.address);
    });

    it("says of each endpoint whether its node knows a leader", () => {
      const { finder, open } = setUp(["n1", "n2"]);
      open("n1");
      open("n2", { leader: null });
      expect(finder.reports.map(({ said }) => said)).to.deep.equal([
        "node n1 answers",
        "node n2 answers, and knows of no leader",
      ]);
    });

    it("reconnects to learn the id of a cluster once that has formed", () => {
      const { finder, failures, open } = setUp(["n1"]);
      const connection = open("n1", { clusterId: "", leader: null });
      finder.leaderChanged(connection, null);
      expect(failures).to.deep.equal([]);
      finder.leaderChanged(connection, N1);
      expect(failures).to.deep.equal(["its cluster has just formed"]);
    });

    it("C1: does not reconnect while a write is in flight that cannot be retried", () => {
      const { finder, failures, open } = setUp(["n1"]);
      const connection = open("n1", { clusterId: "", leader: null });
      Object.assign(connection, { inFlight: inFlightOf(READ, WRITE_WITHOUT_SESSION) });
      finder.leaderChanged(connection, N1);
      expect(failures).to.deep.equal([]);
    });
  });

  describe("with refusals", () => {
    it("forgets the leader only if the leader itself denies that it leads", () => {
      const { finder, isTakenForLeader, n1, n2 } = setUpCluster();
      finder.refused(n2, refusalWith("NOT_LEADER"));
      finder.refused(n1, refusalWith("UNAVAILABLE"));
      expect(isTakenForLeader(n1)).to.equal(true);
      finder.refused(n1, refusalWith("NOT_LEADER"));
      expect(isTakenForLeader(n1)).to.equal(false);
    });
  });

  describe("with a single endpoint", () => {
    it("reads from that node, except during its pause", () => {
      const { finder, open } = setUp(["n2"]);
      const [home, leader] = [open("n2"), open("n1")];
      expect(finder.connectionFor("linearizable")).to.equal(home);
      pause(home);
      expect(finder.connectionFor("linearizable")).to.equal(leader);
    });

    it("reads from that node without a leader only until the leader is connected", () => {
      const { finder, open } = setUp(["n2"]);
      const home = open("n2");
      finder.leaderChanged(home, null);
      expect(finder.connectionFor("linearizable")).to.equal(home);
      const leader = open("n1");
      expect(finder.connectionFor("linearizable")).to.equal(leader);
    });
  });

  describe("with several ways to the leader", () => {
    it("recognizes the leader by its name, even if its address leads to another node", () => {
      const { finder, open } = setUp(["n1", "balancer"]);
      open("n1", { nodeName: "n2" });
      const leader = open("balancer", { nodeName: "n1" });
      expect(finder.connectionFor("write")).to.equal(leader);
    });

    it("prefers the leader's own address to another one, and that to a relay unless it is paused", () => {
      const { finder, open } = setUp(["balancer"], { relay: "balancer" });
      const relayed = open("balancer", { nodeName: "n1" });
      const atOtherAddress = open("balancer", { nodeName: "n1" });
      expect(finder.connectionFor("write")).to.equal(atOtherAddress);
      pause(atOtherAddress);
      expect(finder.connectionFor("write")).to.equal(relayed);
      const atOwnAddress = open("n1");
      expect(finder.connectionFor("write")).to.equal(atOwnAddress);
    });

    it("keeps the leader when one of two connections to it is lost", () => {
      const { finder, open, isTakenForLeader } = setUp(["n1", "n2", "balancer"]);
      const leader = open("n1");
      open("n2");
      finder.down(open("balancer", { nodeName: "n1" }), LOST);
      expect(isTakenForLeader(leader)).to.equal(true);
    });

    it("lets writes wait for a dial to the leader when another connection to it is lost", () => {
      const { finder, open } = setUp(["n1", "n2", "balancer"]);
      open("n2");
      finder.down(open("balancer", { nodeName: "n1" }), LOST);
      expect(finder.connectionFor("write")).to.equal(null);
    });
  });

  describe("with relays (C13)", () => {
    it("stops using a relayed connection for writes once another node leads", () => {
      const { finder, open } = setUp(["n3"], { relay: "n3" });
      const relayed = open("n3", { nodeName: "n1" });
      expect(finder.connectionFor("write")).to.equal(relayed);
      finder.leaderChanged(relayed, N2);
      expect(finder.connectionFor("write")).to.equal(null);
    });

    it("reads from a follower while the relayed leader is paused", () => {
      const { finder, open } = setUp(["n2", "n3"], { relay: "n3" });
      const [relayed, follower] = [open("n3", { nodeName: "n1" }), open("n2")];
      pause(relayed);
      expect(finder.connectionFor("serializable")).to.equal(follower);
    });

    it("closes a relayed connection that a follower answers", () => {
      const { failures, open } = setUp(["n3"], { relay: "n3" });
      open("n3");
      expect(failures).to.deep.equal(["node n3 is not the leader"]);
    });

    it("forgets a leader once both the direct dial and the relayed one have failed", () => {
      const { finder, dialed, open } = setUp(["n3"]);
      const failLatestDial = (): void => finder.down(dialed.at(-1) as Connection, LOST);
      const follower = open("n3");
      failLatestDial();
      failLatestDial();
      const dialsToLeader = dialed.slice(1).map(({ isRelayed }) => (isRelayed ? "relayed" : "direct"));
      expect(dialsToLeader).to.deep.equal(["direct", "relayed"]);
      // A superseded node may have missed an election, so it is asked only while no leader is known.
      follower.isSuperseded = true;
      expect(finder.connectionFor("write")).to.equal(follower);
    });
  });

  describe("with range reads", () => {
    /** Connects to a leader that is busy with a range read, and to a follower that could help it. */
    function setUpHelper() {
      const { finder, superseded, open } = setUp(["n1", "n2"]);
      const [leader, helper] = [open("n1"), open("n2")];
      const pickForRange = () => finder.lessBusy(leader, (connection) => (connection === leader ? 1 : 0));
      return { finder, superseded, leader, helper, pickForRange };
    }

    it("leaves the leader its lead", () => {
      const { finder, leader, helper } = setUpHelper();
      const pickAt = (ranges: number) => finder.lessBusy(leader, (one) => (one === leader ? ranges : 0), 16);
      expect([pickAt(16), pickAt(17)]).to.have.ordered.members([leader, helper]);
    });

    it("lets a follower help only if it is fit to", () => {
      const flaws = [{ isSuperseded: true }, { isSlow: true }, { isWritable: false }, { congested: true }];
      for (const flaw of flaws) {
        const { leader, helper, pickForRange } = setUpHelper();
        expect(pickForRange()).to.equal(helper);
        Object.assign(helper, flaw);
        expect(pickForRange(), JSON.stringify(flaw)).to.equal(leader);
      }
    });

    it("checks a helper with one timer, and moves its reads back once it has stopped answering", async () => {
      const { superseded, helper, pickForRange } = setUpHelper();
      pickForRange();
      pickForRange();
      expect(clock.delays()).to.have.length(1);
      Object.assign(helper, { answers: 1 });
      clock.fire();
      await settle();
      expect(superseded).to.deep.equal([]);
      clock.fire();
      await settle();
      expect(superseded).to.deep.equal([helper.address]);
      expect(helper.isSlow).to.equal(true);
    });

    it("does not take an idle or closed helper for a slow one", async () => {
      for (const change of [{ inFlight: inFlightOf() }, { isOpen: false }]) {
        const { superseded, helper, pickForRange } = setUpHelper();
        pickForRange();
        Object.assign(helper, change);
        clock.fire();
        await settle();
        expect(superseded).to.deep.equal([]);
      }
    });
  });
});
