// `silence(nowMs, wasAsleep, limitMs)` is the periodic check of a client. It returns a reason to disconnect, or null.
// `wasAsleep` means that the node's own process was stalled.
import { stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { KeepAlive } from "../../dist/native/keep-alive.js";

function client() {
  const sent: string[] = [];
  const socket = { bytesRead: 0, bytesWritten: 0, writableLength: 0 };
  const webSocket = { ping: () => sent.push("ping"), pong: () => sent.push("pong") };
  return { keepAlive: new KeepAlive(webSocket, socket), sent, socket };
}

describe("KeepAlive", () => {
  stoppedClock();
  const DATA = Buffer.from("ab");

  it("pings after half of the limit, and drops at the limit unless the node was asleep", () => {
    const { keepAlive, sent } = client();
    for (const ms of [49, 50, 99]) expect(keepAlive.silence(ms, false, 100)).to.equal(null);
    expect(sent).to.deep.equal(["ping", "ping"]);
    expect(keepAlive.silence(100, false, 100)?.kind).to.include("silent");
    expect(keepAlive.silence(100, true, 100)).to.equal(null);
  });

  it("keeps a client that is still receiving data", () => {
    const { keepAlive, socket } = client();
    for (const ms of [50, 99, 150]) {
      Object.assign(socket, { bytesWritten: 200, writableLength: 200 - ms });
      expect(keepAlive.silence(ms, false, 100)).to.equal(null);
    }
  });

  it("shows a client whose frame is still arriving that the node is alive (C28)", () => {
    const { keepAlive, sent, socket } = client();
    socket.bytesRead = 1_000;
    keepAlive.silence(10, false, 100);
    keepAlive.heardMessage();
    keepAlive.silence(20, false, 100);
    expect(sent).to.deep.equal(["pong"]);
  });

  it("lets a client whose frame has stopped arriving take the node for dead (C28)", () => {
    const { keepAlive, sent, socket } = client();
    const pongs = [1_000, 1_000, 1_000, 1_001].map((bytesRead) => {
      socket.bytesRead = bytesRead;
      keepAlive.silence(10, false, 100);
      return sent.length;
    });
    expect(pongs).to.deep.equal([1, 1, 1, 2]);
  });

  it("does not count a ping as part of an incomplete message, and answers it once", () => {
    const { keepAlive, sent, socket } = client();
    // The ping takes 8 of these bytes: 6 for its header and mask, and 2 of data.
    socket.bytesRead = 9;
    keepAlive.heardPing(DATA);
    expect(keepAlive.partialBytes).to.equal(1);
    expect(keepAlive.silence(100, false, 100)?.kind).to.include("incomplete");
    keepAlive.answerPing();
    keepAlive.answerPing();
    expect(sent).to.deep.equal(["pong"]);
  });

  it("allows 100 unsolicited frames between checks, besides the pongs that it asked for", () => {
    const { keepAlive } = client();
    keepAlive.silence(50, false, 100);
    expect(Array.from({ length: 102 }, () => keepAlive.heardPong(DATA)).indexOf(false)).to.equal(101);
    keepAlive.allowPings();
    expect(keepAlive.heardPing(DATA)).to.equal(true);
  });
});
