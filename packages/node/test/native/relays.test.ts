// A relay copies a client's connection to another member, called the upstream: a WebSocket to the leader, or a request
// for an HTTP "page" to a named member.
import { EventEmitter } from "node:events";
import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { standIn, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { Relays } from "../../dist/native/relays.js";

const ORIGIN = { address: "", port: 0, isCertified: false, commonName: null, isMember: false };

const UPGRADED = "HTTP/1.1 101 ";
const [HANDSHAKE_MS, SILENCE_MS] = [10, 100];

class FakeSocket extends EventEmitter {
  sent = "";
  bytesRead = 0;
  writableLength = 0;
  writable = true;
  destroyed = false;
  isPaused = false;

  receive(text: string): void {
    this.bytesRead += text.length;
    this.emit("data", Buffer.from(text));
  }

  write(bytes: Buffer | string): boolean {
    this.sent += bytes.toString();
    return this.writableLength === 0;
  }

  end(bytes = ""): void {
    this.write(bytes);
    this.writable = false;
  }

  destroy(): void {
    this.destroyed = true;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
  }
}

/** Returns the relays of the node "own", which can reach only the member "other". */
function relaying({ leader = "other" }: { leader?: string | null } = {}) {
  const upstreams: FakeSocket[] = [];
  const monitored = new Set<{ look(nowMs: number, wasAsleep: boolean, silenceMs: number): void }>();
  const address = {
    monitored,
    hasCapacity: true,
    admit: () => true,
    turnAway() {},
    gate: { admitted() {} },
    limits: { handshakeMs: HANDSHAKE_MS },
  };
  const lane = {
    relay() {
      upstreams.push(new FakeSocket());
      return upstreams.at(-1);
    },
  };
  const relays = new Relays(
    standIn({
      address,
      name: "own",
      leader: () => (leader === null ? null : { name: leader }),
      laneTo: (member: string) => (member === "other" ? lane : null),
    }),
  );
  /** A new client opens a WebSocket to the leader, and has already sent "head " behind its request. */
  const connect = ({ key = "key" } = {}) => {
    const client = new FakeSocket();
    const request = Object.assign(new IncomingMessage(new Socket()), {
      headers: { "sec-websocket-key": key },
    });
    const isTaken = relays.take(request, client as never, Buffer.from("head "), ORIGIN);
    return { client, isTaken, upstream: upstreams.at(-1) as FakeSocket };
  };
  const askPageOf = (member: string) => {
    const client = new FakeSocket();
    const isTaken = relays.takePage(member, client as never, ORIGIN);
    return { client, isTaken, upstream: upstreams.at(-1) as FakeSocket };
  };
  const checkTimeoutsAt = (nowMs: number, { wasStalled = false } = {}) => {
    for (const relay of monitored) relay.look(nowMs, wasStalled, SILENCE_MS);
  };
  return { address, askPageOf, checkTimeoutsAt, connect, relays, upstreams };
}

describe("Relays (C13)", () => {
  stoppedClock();

  it("does not relay to itself", () => {
    expect(relaying({ leader: "own" }).connect().isTaken).to.equal(false);
    expect(relaying().askPageOf("own").isTaken).to.equal(false);
  });

  it("tells a client why it cannot relay to another member", () => {
    expect(relaying({ leader: null }).connect().client.sent).to.include("no leader");
    expect(relaying({ leader: "far" }).connect().client.sent).to.include("does not reach the leader far");
    expect(relaying().connect({ key: "" }).client.sent).to.include("400");
    expect(relaying().askPageOf("far").client.sent).to.include("no such member");
  });

  it("needs room for both sockets (C7)", () => {
    const { address, connect, upstreams } = relaying();
    address.hasCapacity = false;
    expect(connect().client.sent).to.include("503");
    address.admit = () => false;
    expect(connect().client.destroyed).to.equal(true);
    expect(upstreams).to.deep.equal([]);
  });

  it("dials the leader for 16 clients at a time, and for pages apart from those", () => {
    const { askPageOf, connect, upstreams } = relaying();
    for (let count = 0; count < 20; count += 1) connect();
    expect(upstreams).to.have.length(16);
    upstreams[0]?.receive(UPGRADED);
    expect(upstreams).to.have.length(17);
    askPageOf("other");
    expect(upstreams).to.have.length(18);
  });

  it("passes a client's bytes on after an upgrade", () => {
    const { client, upstream } = relaying().connect();
    upstream.receive(UPGRADED);
    client.receive("more");
    expect(client.sent).to.equal(UPGRADED);
    expect(upstream).to.include({ sent: "head more", destroyed: false });
  });

  it("passes a refused upgrade back, and none of the client's bytes on", () => {
    const { client, upstream } = relaying().connect();
    upstream.receive("HTTP/1.1 403");
    client.receive("more");
    expect(client.sent).to.equal("HTTP/1.1 403");
    expect(upstream).to.include({ sent: "", destroyed: true });
  });

  it("stops reading while the other socket is full, and writes nothing to an ended one", () => {
    const { client, upstream } = relaying().connect();
    upstream.receive(UPGRADED);
    upstream.receive("a");
    expect(upstream.isPaused).to.equal(false);
    client.writableLength = 1;
    upstream.receive("b");
    expect(upstream.isPaused).to.equal(true);
    client.emit("drain");
    expect(upstream.isPaused).to.equal(false);
    client.end();
    upstream.receive("c");
    expect(client.sent).to.equal(`${UPGRADED}ab`);
  });

  it("lets the last bytes out when one side closes, and forgets the relay when both have", () => {
    for (const [first, second] of [
      ["client", "upstream"],
      ["upstream", "client"],
    ] as const) {
      const { address, connect } = relaying();
      const sides = connect();
      sides.upstream.receive(UPGRADED);
      sides[first].emit("close");
      expect(sides[second]).to.include({ writable: false, destroyed: false });
      sides[second].emit("finish");
      expect([sides[second].destroyed, address.monitored.size]).to.deep.equal([true, 1]);
      sides[second].emit("close");
      expect(address.monitored.size).to.equal(0);
    }
  });

  it("names the member whose page it cannot reach", () => {
    const { client, upstream } = relaying().askPageOf("other");
    upstream.emit("close");
    expect(client.sent).to.include("502 node own does not reach other");
  });

  it("drops both sockets without an answer if the client leaves before the upgrade", () => {
    const { client, upstream } = relaying().connect();
    client.emit("end");
    expect(client).to.include({ destroyed: true, sent: "" });
    expect(upstream.destroyed).to.equal(true);
  });

  it("destroys a client that has ended at once, but leaves an ended upstream to close by itself", () => {
    for (const side of ["client", "upstream"] as const) {
      const sides = relaying().connect();
      sides.upstream.receive(UPGRADED);
      sides[side].emit("end");
      expect(sides[side].destroyed).to.equal(side === "client");
    }
  });

  it("refuses a client once if the handshake is late, and ignores a later answer", () => {
    for (const isPage of [false, true]) {
      const { askPageOf, checkTimeoutsAt, connect } = relaying();
      const { client, upstream } = isPage ? askPageOf("other") : connect();
      checkTimeoutsAt(HANDSHAKE_MS - 1);
      expect(client.sent).to.equal("");
      checkTimeoutsAt(HANDSHAKE_MS);
      const refusal = client.sent;
      expect(refusal).to.include("502");
      checkTimeoutsAt(HANDSHAKE_MS + 1);
      upstream.receive(UPGRADED);
      expect(client.sent).to.equal(refusal);
    }
  });

  it("refuses only those that wait for the leader when it changes", () => {
    const { askPageOf, connect, relays } = relaying();
    connect().upstream.receive(UPGRADED);
    const waiting = [connect(), askPageOf("other")];
    relays.leaderChanged();
    expect(waiting.map(({ client }) => client.sent.includes("502"))).to.deep.equal([true, false]);
  });

  it("drops a silent relay, unless this process was stalled or a page is being computed", () => {
    for (const { isPage, unsentBytes, wasStalled, isDropped } of [
      { isPage: false, unsentBytes: 0, wasStalled: false, isDropped: true },
      { isPage: false, unsentBytes: 0, wasStalled: true, isDropped: false },
      { isPage: true, unsentBytes: 0, wasStalled: false, isDropped: false },
      { isPage: true, unsentBytes: 1, wasStalled: false, isDropped: true },
    ]) {
      const { askPageOf, checkTimeoutsAt, connect } = relaying();
      const { client, upstream } = isPage ? askPageOf("other") : connect();
      upstream.receive(UPGRADED);
      client.writableLength = unsentBytes;
      checkTimeoutsAt(500);
      checkTimeoutsAt(500 + SILENCE_MS - 1);
      expect(client).to.include({ destroyed: false, sent: UPGRADED });
      checkTimeoutsAt(500 + SILENCE_MS, { wasStalled });
      expect(client.destroyed).to.equal(isDropped);
    }
  });
});
