import { expect } from "chai";
import { SocketThrottle } from "../../dist/net/socket-throttle.js";

// `SocketThrottle` limits the bytes read from all client sockets in one turn of the event loop. `isHeld` means that it
// has paused the fake socket. A turn is "full" once its limit is used up.

const KIB = 1024;
const newSocket = () => ({
  turn: 0,
  turnBytes: 0,
  isHeld: false,
  hold(isHeld: boolean) {
    this.isHeld = isHeld;
  },
});

describe("SocketThrottle (C5)", () => {
  it("pauses a socket beyond 512 KiB in a turn, or beyond three times that after a rest", () => {
    for (const [restMs, allowed] of [
      [19, 512 * KIB],
      [20, 1536 * KIB],
    ] as const) {
      let nowMs = 100;
      const [throttle, socket] = [new SocketThrottle(() => nowMs), newSocket()];
      nowMs += restMs;
      throttle.received(socket, allowed);
      expect(socket.isHeld).to.equal(false);
      throttle.received(socket, 1);
      expect(socket.isHeld).to.equal(true);
    }
  });

  it("spares a socket up to 32 KiB in a full turn, whatever it sent in earlier turns", () => {
    const [throttle, socket] = [new SocketThrottle(() => 0), { ...newSocket(), turnBytes: 999 * KIB }];
    throttle.received(newSocket(), 600 * KIB);
    throttle.received(socket, 32 * KIB);
    expect(socket.isHeld).to.equal(false);
    throttle.received(socket, 1);
    expect(socket.isHeld).to.equal(true);
  });
});
