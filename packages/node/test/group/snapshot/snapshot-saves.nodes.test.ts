import { EventEmitter, once } from "node:events";
import { get } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import { connect } from "node:net";
import { Writable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { itLong, until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import { putRequest } from "@raftkv/protocol";
import type { SnapshotReader } from "@raftkv/store";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { handOut } from "../../../dist/group/snapshot/save.js";
import { sendSaved } from "../../../dist/http/snapshot-response.js";
import { RawClient } from "../../support/raw-client.js";

const CHUNKS = 40;

/** A fake HTTP response that accepts one chunk per event-loop turn, and records its peak number of listeners. */
class SlowReader extends Writable {
  readonly req = { socket: new EventEmitter() };
  listenersMax = 0;

  constructor() {
    super({ highWaterMark: 1 });
  }

  writeHead(): this {
    return this;
  }

  override _write(_chunk: Buffer, _encoding: string, done: () => void): void {
    setImmediate(() => {
      this.listenersMax = Math.max(
        this.listenersMax,
        ...["close", "drain", "error"].map((name) => this.listenerCount(name)),
      );
      done();
    });
  }
}

describe("snapshot downloads (C7)", () => {
  it("leak no event listeners while they wait for a slow reader", async () => {
    const reader = {
      chunk: async (number: number) => (number < CHUNKS ? Buffer.alloc(8) : null),
      release: () => undefined,
      close: async () => undefined,
    };
    const response = new SlowReader();
    const about = { clusterId: "c", node: "n1", version: "1", savedAt: "" };
    const options = { about, reader: reader as unknown as SnapshotReader, bandwidth: new Bandwidth(1e9) };
    await sendSaved(response as unknown as ServerResponse, 10_000, (take) =>
      handOut(options, take).then(() => null),
    );
    expect(response.listenersMax).to.be.within(1, 4);
  });

  it("free their slots when the connection closes, including that of a pipelined request", async () => {
    const nodes = await planCluster({
      nodes: 1,
      settings: { snapshotBytesPerSecond: "64KiB", maxSnapshotSaves: "2" },
    });
    const both = [new AbortController(), new AbortController()];
    try {
      await nodes.start();
      const endpoint = nodes.endpoint("n1");
      const client = await RawClient.greeted(endpoint);
      const value = Buffer.alloc(128 * 1024);
      expect((await client.one(putRequest(1, 0, Buffer.from("k"), value, 0, false))).op).to.equal(1);
      client.close();
      const url = `http://${endpoint}/v1/snapshot`;
      const { hostname, port } = new URL(url);
      const pipelined = connect(Number(port), hostname);
      pipelined.on("error", () => undefined);
      pipelined.write(`GET /v1/snapshot HTTP/1.1\r\nhost: ${endpoint}\r\n\r\n`.repeat(2));
      // Once data arrives, the node has both requests, ahead of any other.
      await once(pipelined, "data");
      await until("both are begun", async () => {
        const third = new AbortController();
        const { status } = await fetch(url, { signal: third.signal });
        third.abort();
        return status === 503;
      });
      pipelined.destroy();
      for (const { signal } of both) {
        await until("there is room again", async () => (await fetch(url, { signal })).status === 200);
      }
    } finally {
      for (const one of both) one.abort();
      await nodes.close();
    }
  });

  itLong("finish for a slow reader, even if one value takes longer than the idle timeouts", async () => {
    const bytesMin = 24 * 1024 * 1024;
    const sizes = { maxValueBytes: "32MiB", maxFrameBytes: "36MiB" };
    const nodes = await startCluster({
      nodes: 1,
      settings: { ...sizes, snapshotIdleMs: "1000", clientSilenceMs: "2000" },
    });
    const endpoint = nodes.endpoint("n1");
    const client = await RawClient.greeted(endpoint);
    expect((await client.one(putRequest(1, 0, Buffer.from("k"), Buffer.alloc(bytesMin)))).op).to.equal(1);
    client.close();
    const [response] = (await once(get(`http://${endpoint}/v1/snapshot`), "response")) as [IncomingMessage];
    let bytes = 0;
    for await (const piece of response) {
      bytes += (piece as Buffer).length;
      await pause(10);
    }
    expect(bytes).to.be.greaterThan(bytesMin);
  });

  it("announce their approximate size, which includes the history", async () => {
    const nodes = await planCluster({ nodes: 1, settings: { snapshotBytesPerSecond: "auto" } });
    try {
      await nodes.start();
      const endpoint = nodes.endpoint("n1");
      const client = await RawClient.greeted(endpoint);
      for (let id = 1; id <= 20; id += 1)
        await client.one(putRequest(id, 0, Buffer.from("k"), Buffer.alloc(64 * 1024, id), 0, false));
      client.close();
      await (await fetch(`http://${endpoint}/v1/admin/checkpoint`, { method: "POST" })).text();
      const response = await fetch(`http://${endpoint}/v1/snapshot`);
      const { byteLength } = await response.arrayBuffer();
      expect(Number(response.headers.get("raftkv-estimated-bytes")) / byteLength).to.be.within(0.9, 1.1);
    } finally {
      await nodes.close();
    }
  });

  it("are limited by --max-snapshot-saves, and one more is refused with that reason", async () => {
    const nodes = await planCluster({
      nodes: 1,
      settings: { snapshotBytesPerSecond: "64KiB", maxSnapshotSaves: "1" },
    });
    const first = new AbortController();
    const second = new AbortController();
    try {
      await nodes.start();
      const endpoint = nodes.endpoint("n1");
      const client = await RawClient.greeted(endpoint);
      const value = Buffer.alloc(128 * 1024);
      expect((await client.one(putRequest(1, 0, Buffer.from("k"), value, 0, false))).op).to.equal(1);
      client.close();
      const url = `http://${endpoint}/v1/snapshot`;
      // A download takes two seconds. If the machine stalls for that long, the two do not overlap, so try again.
      const refused = await until("one is asked for during another", async () => {
        const begun = await fetch(url, { signal: first.signal });
        // The previous attempt frees its slot only shortly after its last byte.
        if (begun.status !== 200) return null;
        const next = await fetch(url);
        if (next.status !== 200) return next;
        await Promise.all([begun.arrayBuffer(), next.arrayBuffer()]);
        return null;
      });
      expect(refused.status).to.equal(503);
      expect(await refused.text()).to.contain("too many snapshots at once");
      first.abort();
      await until(
        "there is room again",
        async () => (await fetch(url, { signal: second.signal })).status === 200,
      );
    } finally {
      second.abort();
      await nodes.close();
    }
  });
});
