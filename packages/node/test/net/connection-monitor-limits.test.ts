import { expect } from "chai";
import { ConnectionMonitor } from "../../dist/net/connection-monitor.js";

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A client's connection, with the bytes of its unread replies and of its incomplete frame. */
class FakeConnection {
  unsentBytes: number;
  partialBytes: number;
  droppedFor: string | null = null;

  constructor({ unsentBytes = 0, partialBytes = 0 }) {
    this.unsentBytes = unsentBytes;
    this.partialBytes = partialBytes;
  }

  look(): void {}

  drop(why: string): void {
    this.droppedFor = why;
    this.unsentBytes = 0;
    this.partialBytes = 0;
  }
}

describe("ConnectionMonitor (C7)", () => {
  function monitorOver(clients: readonly FakeConnection[]): ConnectionMonitor {
    const limits = { silenceMs: 1e9, allUnreadBytesMax: 1_000, partialBytesMax: 1_000 };
    return new ConnectionMonitor(limits, new Set(clients));
  }

  /** Repeats `report` until a client is dropped. Once may not do, since the monitor limits how often it recounts. */
  async function untilOneIsDropped(clients: readonly FakeConnection[], report: () => void): Promise<void> {
    for (let tries = 0; clients.every(({ droppedFor }) => droppedFor === null); tries += 1) {
      if (tries > 100_000) throw new Error("nobody was dropped");
      report();
      await turn();
    }
  }

  it("disconnects the client with the largest incomplete frame, without waiting for a tick", async () => {
    const clients = [300, 600, 200].map((partialBytes) => new FakeConnection({ partialBytes }));
    const monitor = monitorOver(clients);
    await untilOneIsDropped(clients, () => monitor.received(300 + 600 + 200));
    expect(clients.map(({ droppedFor }) => droppedFor)).to.deep.equal([
      null,
      "incomplete frames use too much memory, and this client has the most",
      null,
    ]);
  });

  it("disconnects the client with the most unread replies, but only if a recount confirms the excess", async () => {
    const smaller = new FakeConnection({ unsentBytes: 300 });
    const larger = new FakeConnection({ unsentBytes: 400 });
    const monitor = monitorOver([smaller, larger]);
    // The monitor takes all that it has sent for unread, until it recounts.
    monitor.sent(5_000);
    expect(monitor.isCrowded).to.equal(true);
    monitor.look(performance.now(), 250);
    expect(monitor.isCrowded, "700 of 1,000 is more than half").to.equal(true);
    expect([smaller.droppedFor, larger.droppedFor]).to.deep.equal([null, null]);

    larger.unsentBytes = 800;
    await untilOneIsDropped([smaller, larger], () => monitor.sent(1));
    expect(smaller.droppedFor).to.equal(null);
    expect(larger.droppedFor).to.not.equal(null);
  });
});
