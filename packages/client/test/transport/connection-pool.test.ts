// `ConnectionPool` dials and drops a client's connections. With a leader it keeps that one, a standby to another node,
// and the caller's only endpoint ("home"). A "relayed" connection reaches the leader through the node at its address.
// The pool acts in `seek`: it dials what is missing and drops what is spare. `dialAll` dials every endpoint at once.
import { closeWithTest, stopClock, stoppedClock } from "@raftkv/kit";
import { RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import type { DialTarget } from "../../dist/transport/connection.js";
import { ConnectionPool } from "../../dist/transport/connection-pool.js";
import { settle } from "../support/settle.js";
import { settingsWith, DEAF } from "../support/plain-parts.js";

const HEAD_START_MS = 100;
const [N1, N2, N3] = ["n1:1", "n2:1", "n3:1"] as const;
const N1_LEADS = { name: "n1", address: N1, term: 1 };
const DOWN = new RaftKvError("UNAVAILABLE", "down");

/** A connection without a socket. It is still connecting until it has the node's `welcome`. */
class FakeConnection {
  readonly address: string;
  readonly isRelayed: boolean;
  readonly inFlight = { size: 0 };
  welcome: { nodeName: string } | null = null;
  /** Whether the node has missed a leader change. */
  isSuperseded = false;
  isClosed = false;
  /** The end of the pause that follows a refusal by the node, or 0 if it is not paused. */
  askAgainAt = 0;
  answers = 0;

  constructor({ address, isRelayed }: DialTarget) {
    this.address = address;
    this.isRelayed = isRelayed;
  }

  get isOpen(): boolean {
    return this.welcome !== null && !this.isClosed;
  }

  get mayAsk(): boolean {
    return this.askAgainAt === 0;
  }

  isDirectTo(address: string | null): boolean {
    return !this.isRelayed && this.address === address;
  }

  async close(): Promise<void> {
    this.isClosed = true;
  }
}

/** Returns a pool that opens no socket. `dialed` collects its connections. */
async function setUp(endpoints: readonly string[]) {
  const timers = stopClock();
  const dialed: FakeConnection[] = [];
  function dial(target: DialTarget): never {
    dialed.push(new FakeConnection(target));
    return dialed.at(-1) as never;
  }
  const settings = { endpoints, clusterId: null, headStartMs: HEAD_START_MS };
  const pool = closeWithTest(
    new ConnectionPool(settingsWith(settings), { ...DEAF, left() {}, due() {} }, dial),
  );
  const lastTo = (address: string) => dialed.findLast((connection) => connection.address === address)!;
  return {
    dialed,
    lastTo,
    pool,
    timers,
    /** Completes the handshake of the latest connection to an address. By default, the node of that address answers. */
    open: (address: string, { answeredBy = address.replace(":1", "") } = {}): FakeConnection => {
      const connection = lastTo(address);
      connection.welcome = { nodeName: answeredBy };
      pool.opened(connection as never);
      return connection;
    },
    learnOfN3: () => pool.endpoints.learn([{ name: "n3", client: N3 }], false),
    lose: (connection: FakeConnection, error = DOWN) => pool.lost(connection as never, error),
    /** Seeks while n1 is known to lead. `leader` is the open connection to n1, or null if there is none. */
    seek: (leader: FakeConnection | null) => pool.seek(N1_LEADS, leader as never),
  };
}

/**
 * Returns a pool that cannot reach the leader n1 directly. It has two connections to the address of n2: its open
 * `home`, and a `relay` to n1, which is still connecting until `openRelay` is called.
 */
async function setUpWithRelay() {
  const scene = await setUp([N2]);
  const { lastTo, open, pool, seek } = scene;
  pool.dialAll();
  const home = open(N2);
  pool.endpoints.failed(N1, DOWN);
  seek(null);
  const relay = lastTo(N2);
  expect(relay.isRelayed).to.equal(true);
  return { ...scene, home, relay, openRelay: () => open(N2, { answeredBy: "n1" }) };
}

describe("ConnectionPool", () => {
  const clock = stoppedClock();

  describe("without a usable leader", () => {
    it("gives each endpoint a head start before it dials the next", async () => {
      const { dialed, pool } = await setUp([N1, N2, N3]);
      function dialsAt(nowMs: number): number {
        clock.nowMs = nowMs;
        pool.seek(null, null);
        return dialed.length;
      }
      expect([0, HEAD_START_MS - 1, HEAD_START_MS].map(dialsAt)).to.deep.equal([1, 1, 2]);
    });

    it("dials the leader first, from the moment at which its backoff ends", async () => {
      const { dialed, pool, seek } = await setUp([N1, N2]);
      pool.endpoints.failed(N1, DOWN);
      clock.nowMs = pool.endpoints.get(N1).retryAt;
      seek(null);
      expect(dialed.map(({ address }) => address)).to.deep.equal([N1]);
    });

    it("goes on to dial every other endpoint while the leader is paused", async () => {
      const { dialed, open, seek, timers } = await setUp([N1, N2, N3]);
      seek(null);
      const leader = open(N1);
      leader.askAgainAt = 5_000;
      clock.nowMs += HEAD_START_MS;
      seek(leader);
      expect(timers.delays(), "the head start of the second dial").to.deep.equal([HEAD_START_MS]);
      clock.nowMs += HEAD_START_MS;
      seek(leader);
      expect(dialed).to.have.length(3);
    });

    it("ends each node's pause at its own time", async () => {
      const { open, pool, seek, timers } = await setUp([N1, N2]);
      pool.dialAll();
      const [leader, follower] = [open(N1), open(N2)];
      leader.askAgainAt = 50;
      follower.askAgainAt = 51;
      seek(leader);
      clock.nowMs = 50;
      timers.fire();
      await settle();
      expect(leader.mayAsk).to.equal(true);
      expect(follower.mayAsk).to.equal(false);
    });

    it("dials nothing once it is closed", async () => {
      const { dialed, pool, seek } = await setUp([N1]);
      await pool.close();
      seek(null);
      expect(dialed).to.have.length(0);
    });

    it("says whether a connection to the leader is still being made", async () => {
      const { open, pool } = await setUp([N1, N2]);
      pool.dialAll();
      expect(pool.isConnecting(N1_LEADS)).to.equal(true);
      open(N1);
      expect(pool.isConnecting(N1_LEADS)).to.equal(false);
    });
  });

  describe("with a leader", () => {
    it("keeps one standby, and drops another connection only when it has no request in flight", async () => {
      const { dialed, open, pool, seek } = await setUp([N1, N2, N3]);
      pool.dialAll();
      const leader = open(N1);
      const followers = [open(N2), open(N3)];
      for (const { inFlight } of followers) inFlight.size = 1;
      seek(leader);
      expect(dialed.filter(({ isClosed }) => isClosed)).to.have.length(0);
      for (const { inFlight } of followers) inFlight.size = 0;
      seek(leader);
      expect(followers.filter(({ isClosed }) => isClosed)).to.have.length(1);
    });

    it("keeps a spare endpoint until it has said which cluster it is of (R25)", async () => {
      const { lastTo, open, pool, seek } = await setUp([N1, N2, N3]);
      pool.dialAll();
      const [leader] = [open(N1), open(N2)];
      seek(leader);
      expect([lastTo(N3).isClosed, pool.hasHeardAll]).to.deep.equal([false, false]);
    });

    it("keeps its home, but needs another standby if that node has missed a leader change", async () => {
      const { dialed, learnOfN3, open, pool, seek } = await setUp([N2]);
      pool.dialAll();
      const home = open(N2);
      seek(null);
      const leader = open(N1);
      learnOfN3();
      seek(leader);
      expect(dialed, "the home serves as the standby").to.have.length(2);
      home.isSuperseded = true;
      seek(leader);
      expect(dialed.at(-1)?.address).to.equal(N3);
      expect(home.isClosed).to.equal(false);
    });

    it("neither keeps nor dials a second address of the leader as its standby", async () => {
      const alias = "alias:1";
      const { open, pool, seek } = await setUp([N1, alias]);
      pool.dialAll();
      const leader = open(N1);
      open(alias, { answeredBy: "n1" });
      pool.endpoints.get(alias).nodeName = "n1";
      seek(leader);
      expect([...pool.all]).to.deep.equal([leader]);
    });
  });

  describe("relays (C13)", () => {
    it("counts a relay that is still connecting as a way to the leader", async () => {
      const { pool } = await setUpWithRelay();
      expect(pool.isConnecting(N1_LEADS)).to.equal(true);
    });

    it("learns nothing about an address from a relay through it", async () => {
      const { lose, openRelay, pool, relay } = await setUpWithRelay();
      // A direct connection would clear `isFull` by opening, and reset `failures` by getting an answer.
      const endpoint = Object.assign(pool.endpoints.get(N2), { isFull: true, failures: 3 });
      openRelay();
      relay.answers = 1;
      lose(relay);
      expect(endpoint).to.include({ isFull: true, failures: 3 });
    });

    it("keeps an attempt at the leader's own address, unless it leads to another node", async () => {
      const { lastTo, open, openRelay, relay, seek } = await setUpWithRelay();
      openRelay();
      // A relayed pool tries the leader's own address every 2 s, so that attempt is overdue.
      clock.nowMs += 10_000;
      seek(relay);
      const directAttempt = lastTo(N1);

      seek(relay);
      expect(directAttempt.isClosed, "while it is connecting").to.equal(false);

      open(N1, { answeredBy: "n3" });
      seek(relay);
      expect(directAttempt.isClosed, "after the wrong node has answered").to.equal(true);
    });

    it("does not take a relay as its standby", async () => {
      const { home, open, pool, relay, seek } = await setUpWithRelay();
      // A superseded home cannot be the standby, which leaves the relay as the only candidate.
      home.isSuperseded = true;
      // An election ends the backoff of n1, so the pool dials it directly.
      pool.elected(N1_LEADS);
      seek(null);
      const directLeader = open(N1);

      seek(directLeader);
      expect(relay.isClosed).to.equal(true);
    });
  });

  describe("a lost connection", () => {
    it("resets its address's backoff only if the node has answered a request", async () => {
      async function failuresAfterLoss({ answers }: { answers: number }): Promise<number> {
        const { lose, open, pool } = await setUp([N1]);
        pool.endpoints.get(N1).failures = 3;
        pool.dialAll();
        lose(Object.assign(open(N1), { answers }));
        return pool.endpoints.get(N1).failures;
      }
      // The loss itself counts as one failure.
      expect(await failuresAfterLoss({ answers: 0 })).to.equal(3 + 1);
      expect(await failuresAfterLoss({ answers: 1 })).to.equal(0 + 1);
    });

    it("makes earlier failures of other addresses stale only if it has worked", async () => {
      const { lastTo, lose, open, pool } = await setUp([N1, N2, N3]);
      pool.dialAll();
      // `isMissed` says that an address has failed since the pool last lost a working connection.
      const n1 = pool.endpoints.get(N1);
      lose(lastTo(N1));
      expect(n1.isMissed, "after its own dial has failed").to.equal(true);
      lose(open(N2), new RaftKvError("WRONG_CLUSTER", "another cluster"));
      expect(n1.isMissed, "after losing a node of another cluster").to.equal(true);
      lose(open(N3));
      expect(n1.isMissed, "after losing a working connection").to.equal(false);
    });
  });
});
