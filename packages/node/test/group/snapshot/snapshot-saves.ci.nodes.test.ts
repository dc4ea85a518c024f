import { EventEmitter, once } from "node:events";
import { get } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import { connect } from "node:net";
import { Writable } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { expect } from "chai";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { Op, putRequest } from "@raftkv/protocol";
import { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { handOut } from "../../../dist/group/snapshot/save.js";
import { sendSaved } from "../../../dist/http/snapshot-response.js";
import { RawClient } from "../../support/raw-client.js";
import { ABOUT, readerOf } from "./sender-parts.js";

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

/** Starts one node with these settings, and writes the values to one key. Returns the node's endpoint. */
async function nodeWith(settings: Record<string, string>, values: Buffer[]): Promise<string> {
  const nodes = await startCluster({ nodes: 1, settings });
  const endpoint = nodes.endpoint("n1");
  const client = await RawClient.greeted(endpoint);
  for (const [at, value] of values.entries())
    expect((await client.one(putRequest(at + 1, 0, Buffer.from("k"), value, 0, false))).op).to.equal(Op.put);
  client.close();
  return endpoint;
}

/** Starts a node whose snapshot takes two seconds to download: 128 KiB at 64 KiB a second. */
function nodeWithSlowDownloads({ slots }: { slots: number }): Promise<string> {
  const settings = { snapshotBytesPerSecond: "64KiB", maxSnapshotSaves: String(slots) };
  return nodeWith(settings, [Buffer.alloc(128 * 1024)]);
}

function abortedWithTest(): AbortController {
  const controller = new AbortController();
  closeWithTest({ close: () => controller.abort() });
  return controller;
}

/** Waits until a download begins, and leaves it running. */
async function takeFreeSlot(url: string): Promise<void> {
  const { signal } = abortedWithTest();
  await until("there is room again", async () => (await fetch(url, { signal })).status === 200);
}

describe("snapshot downloads (C7)", () => {
  it("leak no event listeners while they wait for a slow reader", async () => {
    const reader = readerOf(Array.from({ length: CHUNKS }, () => Buffer.alloc(8)));
    const response = new SlowReader();

    const options = { about: ABOUT, reader, bandwidth: new Bandwidth(1e9) };
    await sendSaved(response as unknown as ServerResponse, 10_000, (take) =>
      handOut(options, take).then(() => null),
    );
    expect(response.listenersMax).to.be.within(1, 4);
  });

  it("free their slots when the connection closes, including that of a pipelined request", async () => {
    const endpoint = await nodeWithSlowDownloads({ slots: 2 });
    const url = `http://${endpoint}/v1/snapshot`;
    const { hostname, port } = new URL(url);
    const pipelined = connect(Number(port), hostname);
    pipelined.on("error", () => undefined);
    pipelined.write(`GET /v1/snapshot HTTP/1.1\r\nhost: ${endpoint}\r\n\r\n`.repeat(2));
    // Once data arrives, the node has both requests, ahead of any other.
    await once(pipelined, "data");
    await until("a third download is refused", async () => {
      const third = new AbortController();
      const { status } = await fetch(url, { signal: third.signal });
      third.abort();
      return status === 503;
    });
    pipelined.destroy();
    await takeFreeSlot(url);
    await takeFreeSlot(url);
  });

  it("finish for a slow reader, even if one value takes longer than the idle timeouts @long", async () => {
    const bytesMin = 24 * 1024 * 1024;
    const sizes = { maxValueBytes: "32MiB", maxFrameBytes: "36MiB" };
    const timeouts = { snapshotIdleMs: "1000", clientSilenceMs: "2000" };
    const endpoint = await nodeWith({ ...sizes, ...timeouts }, [Buffer.alloc(bytesMin)]);
    const [response] = (await once(get(`http://${endpoint}/v1/snapshot`), "response")) as [IncomingMessage];
    const [startMs, bytesPerMs] = [performance.now(), bytesMin / 4_000];
    let bytes = 0;
    for await (const piece of response) {
      bytes += (piece as Buffer).length;
      // The reader pauses only while it is ahead, or a busy machine would slow it down to the idle timeout.
      const aheadMs = startMs + bytes / bytesPerMs - performance.now();
      if (aheadMs > 0) await pause(aheadMs);
    }
    expect(bytes).to.be.greaterThan(bytesMin);
  });

  it("announce their approximate size, which includes the history", async () => {
    const versions = Array.from({ length: 20 }, (_, at) => Buffer.alloc(64 * 1024, at + 1));
    const endpoint = await nodeWith({ snapshotBytesPerSecond: "auto" }, versions);
    await (await fetch(`http://${endpoint}/v1/admin/checkpoint`, { method: "POST" })).text();
    const response = await fetch(`http://${endpoint}/v1/snapshot`);
    const { byteLength } = await response.arrayBuffer();
    expect(Number(response.headers.get("raftkv-estimated-bytes")) / byteLength).to.be.within(0.9, 1.1);
  });

  it("are limited by --max-snapshot-saves, and one more is refused with that reason", async () => {
    const url = `http://${await nodeWithSlowDownloads({ slots: 1 })}/v1/snapshot`;
    const first = abortedWithTest();
    // If the machine stalls for as long as a download takes, the two do not overlap, so try again.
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
    await takeFreeSlot(url);
  });
});
