import { Socket } from "node:net";
import { stopClock, stoppedClock } from "@raftkv/kit";
import { expect } from "chai";
import { SilenceDetector } from "../../dist/transport/silence-detector.js";

// `SilenceDetector` notices a peer that has vanished without closing the connection. `counters` fakes the socket's byte
// counters.
describe("SilenceDetector", () => {
  const clock = stoppedClock();

  /** Returns a function that runs checks at the given times, with a timeout of 100 ms, and returns what they did. */
  function watching(counters: Record<string, number> | null, mayRest = () => false) {
    const stream = counters && new Socket();
    for (const name in counters) Object.defineProperty(stream, name, { get: () => counters[name] });
    const acts: string[] = [];
    const peer = {
      mayRest,
      ping: () => acts.push(`ping ${clock.nowMs}`),
      gone: () => acts.push(`gone ${clock.nowMs}`),
    };
    stopClock();
    void new SilenceDetector(stream, 100, peer);
    return (...times: number[]) => {
      for (const ms of times) {
        clock.nowMs = ms;
        clock.fire();
      }
      return acts.splice(0);
    };
  }

  it("pings from half of the timeout on, and gives up at the timeout", () => {
    expect(watching(null)(25, 49, 50, 75, 99, 100)).to.deep.equal([
      "ping 50",
      "ping 75",
      "ping 99",
      "gone 100",
    ]);
  });

  it("pings a resting peer late, and then gives it the usual time to answer (C36)", () => {
    const times = Array.from({ length: 20 }, (_, at) => 25 * (at + 1));
    expect(watching(null, () => true)(...times)).to.deep.equal(["ping 450", "ping 475", "gone 500"]);
  });

  it("pings at the first check after a rest, and lets no peer rest that owes a pong (C36)", () => {
    const checkAt = watching(null, () => clock.nowMs !== 125);
    expect(checkAt(25, 50, 75, 100, 125, 150, 175)).to.deep.equal(["ping 125", "ping 150", "gone 175"]);
  });

  it("does not blame the peer if a check is late by more than its period", () => {
    // Checks are due every 25 ms. The one at 101 is 26 ms late, so the silence is counted anew from there.
    expect(watching(null)(25, 50, 101, 126, 151)).to.deep.equal(["ping 50", "ping 151"]);
  });

  it("leaves a busy program two turns to read the answer to its ping", () => {
    expect(watching(null)(45, 90, 135, 180)).to.deep.equal(["ping 90", "ping 135", "gone 180"]);
  });

  it("takes newly read bytes as a sign of life", () => {
    expect(watching({ bytesRead: 1 })(25, 50, 75, 100, 125)).to.deep.equal([
      "ping 75",
      "ping 100",
      "gone 125",
    ]);
  });

  it("grants an extra timeout when waiting bytes have left", () => {
    const stream = { bytesRead: 0, bytesWritten: 9, writableLength: 9 };
    const checkAt = watching(stream);
    checkAt(25);
    // The check at 50 sees that a byte has left the send buffer, so the silence counts from 50 + 100.
    stream.writableLength = 8;
    expect(checkAt(50, 75, 100, 125, 150, 175, 200, 225, 250)).to.deep.equal([
      "ping 200",
      "ping 225",
      "gone 250",
    ]);
  });
});
