import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { RelayPlanner } from "../../dist/transport/relay-planner.js";

// A client that cannot reach the leader asks another node to relay its connection. `RelayPlanner.next` takes the known
// leader, the connection to it (or null) and all connections. It returns which address to dial `at` what time, or null.

const HINT = { name: "leader", address: "leader" } as never;
// Fakes a connection to `address`, at which the node `nodeName` has answered.
const to = (address: string, { isRelayed = false, isOpen = true, nodeName = address } = {}) =>
  ({
    address,
    isOpen,
    isRelayed,
    welcome: { nodeName },
    isDirectTo: (other: string) => !isRelayed && other === address,
  }) as never;
// `leader` is what the client knows about the leader's address. Only "balancer" may lead to several nodes.
const newPlanner = (leader = {}) =>
  new RelayPlanner({
    get: (address: string) => ({ address, retryAt: 0, ...leader }),
    mayBeShared: (address: string) => address === "balancer",
  } as never);

describe("RelayPlanner (C13)", () => {
  const clock = stoppedClock();

  it("gives each leader's own address a head start, unless that address is hopeless", () => {
    // The head start is 400 ms, from time 0 and then from the election at 100. An address is hopeless if it leads to
    // another node or has never answered.
    const planner = newPlanner();
    planner.next(HINT, null, []);
    clock.nowMs = 100;
    expect(planner.next(HINT, null, [to("a")])).to.deep.equal({ address: "a", isRelayed: true, at: 400 });
    planner.elected();
    expect(planner.next(HINT, null, [to("a")])?.at).to.equal(500);
    expect(planner.next(HINT, null, [to("leader", { nodeName: "a" })])?.at).to.equal(0);
    expect(newPlanner({ hasAnswered: false }).next(HINT, null, [to("a")])?.at).to.equal(0);
  });

  it("plans no relay that would not help", () => {
    // In the first two cases, no node is connected directly. In the others, the leader's own address or a relay has
    // been dialled already.
    for (const all of [
      [to("a", { isOpen: false })],
      [to("a", { isRelayed: true })],
      [to("a"), to("leader")],
      [to("a"), to("b", { isRelayed: true, isOpen: false })],
    ])
      expect(newPlanner().next(HINT, null, all)).to.equal(null);
    expect(newPlanner({ isFull: true }).next(HINT, null, [to("a")])).to.equal(null);
  });

  it("asks another node each time, and only a balancer while no leader is known", () => {
    const [planner, all] = [
      newPlanner(),
      [to("a"), to("balancer"), to("b", { isOpen: false }), to("c", { isRelayed: true })],
    ];
    expect(planner.next(null, null, all)?.address).to.equal("balancer");
    // One direct dial is followed by two relayed ones. Only a relayed dial moves on to the next node.
    const asked = [false, true, true].map((isRelayed) => {
      planner.dialed({ isRelayed } as never, 0);
      return planner.next(HINT, null, all)?.address;
    });
    expect(asked).to.deep.equal(["a", "balancer", "a"]);
  });

  it("waits longer after each failure, unless the relay had answered", () => {
    const planner = newPlanner({ hasAnswered: false });
    // Each row is one more failure: how many answers that relay had delivered, and the longest random backoff.
    for (const [answers, longestMs] of [
      [0, 50],
      [0, 100],
      [0, 200],
      [1, 50],
    ] as const) {
      planner.failed({ address: "a", answers } as never, new Error("lost") as never);
      expect(planner.next(HINT, null, [to("a")])?.at).to.be.within(longestMs / 2, longestMs);
    }
  });

  it("tries the leader's own address every two seconds while it is relayed", () => {
    const [planner, relay] = [newPlanner(), to("a", { isRelayed: true })];
    planner.dialed(relay, 10);
    expect(planner.next(HINT, relay, [relay])).to.deep.equal({
      address: "leader",
      isRelayed: false,
      at: 2_010,
    });
    expect(planner.next(HINT, relay, [relay, to("leader")])).to.equal(null);
    expect(planner.next(HINT, to("balancer"), [])).to.equal(null);
  });
});
