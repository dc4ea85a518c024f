// `HttpClient` is the node's state for one connection to /kv. `look(nowMs, wasStalled, silenceMs)` is its periodic
// check.
import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { HttpClient } from "../../../dist/http/kv/http-client.js";

/** Returns a client whose account has room for 10 bytes. */
function connected() {
  const socket = {
    destroyed: false,
    isEnding: false,
    bytesRead: 0,
    bytesWritten: 0,
    writableLength: 0,
    destroy() {
      this.destroyed = true;
    },
    destroySoon() {
      this.isEnding = true;
    },
  };
  const account = {
    used: 0,
    whyNoRoom(bytes: number) {
      return this.used + bytes > 10 ? "full" : null;
    },
    take(bytes: number) {
      this.used += bytes;
    },
    give(bytes: number) {
      this.used -= bytes;
    },
  };
  const client = new HttpClient(
    socket as never,
    { connect: () => ({ close() {} }) } as never,
    account as never,
    undefined,
  );
  return { account, client, socket };
}

describe("HttpClient", () => {
  stoppedClock();

  it("charges the values that fit, and gives each back once (C7)", () => {
    const { account, client } = connected();
    const value = Buffer.alloc(6);
    expect([value, Buffer.alloc(5), Buffer.alloc(4)].map((one) => client.keep(one))).to.deep.equal([
      null,
      "full",
      null,
    ]);
    client.release(value);
    client.release(value);
    expect(account.used).to.equal(4);
    client.close();
    expect(account.used).to.equal(0);
  });

  it("holds nothing for a client that has gone", () => {
    const { client, socket } = connected();
    socket.writableLength = 5;
    client.drop();
    expect(client.keep(Buffer.alloc(1))).to.include("gone");
    expect(client.unsentBytes).to.equal(0);
  });

  it("drops a silent client only if it has a reply to read or a request to finish", () => {
    for (const unsent of [0, 1])
      for (const complete of [true, false]) {
        const { client, socket } = connected();
        socket.writableLength = unsent;
        client.latest = { request: { complete } } as never;
        client.look(99, false, 100);
        expect(socket.destroyed).to.equal(false);
        client.look(100, false, 100);
        expect(socket.destroyed).to.equal(unsent > 0 || !complete);
      }
  });

  it("counts the silence anew when bytes move or this process was stalled", () => {
    for (const event of ["bytesRead", "bytesWritten", "stall"] as const) {
      const { client, socket } = connected();
      socket.writableLength = 1;
      client.look(0, false, 100);
      if (event !== "stall") socket[event] += 1;
      client.look(100, event === "stall", 100);
      client.look(199, false, 100);
      expect(socket.destroyed, event).to.equal(false);
      client.look(200, false, 100);
      expect(socket.destroyed, event).to.equal(true);
    }
  });

  it("closes only an idle HTTP/1.1 connection when the node goes away", () => {
    for (const latest of [null, {}])
      for (const requests of [0, 1]) {
        const { client, socket } = connected();
        Object.assign(client, { latest, requests });
        client.goAway();
        expect([client.isClosing, socket.isEnding]).to.deep.equal([true, latest !== null && requests === 0]);
      }
  });
});
