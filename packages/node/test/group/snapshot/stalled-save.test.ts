import { EventEmitter, once } from "node:events";
import { createServer, get } from "node:http";
import type { IncomingMessage, ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import type { SnapshotAbout, SnapshotReader } from "@raftkv/store";
import type { Bandwidth } from "../../../dist/group/snapshot/bandwidth.js";
import { handOut } from "../../../dist/group/snapshot/save.js";
import { sendSaved } from "../../../dist/http/snapshot-response.js";

const IDLE_MS = 800;
/** More than the system's buffers take, so the node has to wait for the receiver. */
const CHUNK = Buffer.alloc(32 * 2 ** 20);

/** A fake HTTP/2 response on an idle socket. Its client reads `step` bytes between two checks of `writableLength`. */
class WindowedResponse extends EventEmitter {
  readonly req = { socket: new EventEmitter() };
  outcome = "open";
  #queued = 20;
  readonly #step: number;

  constructor(step: number) {
    super();
    this.#step = step;
  }

  get writableLength(): number {
    this.#queued -= this.#step;
    if (this.#queued <= 0) setImmediate(() => this.emit("drain"));
    return this.#queued;
  }

  writeHead(): void {}
  write = (): boolean => false;
  end = (): string => (this.outcome = "whole");
  destroy = (): string => (this.outcome = "cut");
}

function save(options: Parameters<typeof handOut>[0] & { idleMs: number }, response: ServerResponse) {
  return sendSaved(response, options.idleMs, (take) => handOut(options, take).then(() => null));
}

describe("sendSaved, which streams a snapshot to a client (C7)", () => {
  it("continues over HTTP/2 while the client reads anything, and aborts if it reads nothing", async () => {
    const reader = {
      chunk: (number: number) => Promise.resolve(number === 0 ? Buffer.alloc(20) : null),
      release: () => undefined,
      close: () => Promise.resolve(),
    } as unknown as SnapshotReader;
    const bandwidth = { take: () => 0 } as unknown as Bandwidth;
    const responses = [new WindowedResponse(1), new WindowedResponse(0)];
    const options = { about: {} as SnapshotAbout, reader, bandwidth, idleMs: 4 };
    for (const response of responses) await save(options, response as unknown as ServerResponse);
    expect(responses.map(({ outcome }) => outcome)).to.deep.equal(["whole", "cut"]);
  });

  it("reads nothing for a client that has reset its stream before the first piece", async () => {
    let chunks = 0;
    const reader = {
      chunk: () => Promise.resolve((chunks += 1) > 3 ? null : Buffer.alloc(20)),
      release: () => undefined,
      close: () => Promise.resolve(),
    } as unknown as SnapshotReader;
    const bandwidth = { take: () => 0 } as unknown as Bandwidth;
    const response = Object.assign(new WindowedResponse(1), { destroyed: true, write: () => true });
    await save(
      { about: {} as SnapshotAbout, reader, bandwidth, idleMs: 4 },
      response as unknown as ServerResponse,
    );
    expect(chunks).to.equal(0);
  });

  it("does not abort because the node itself was blocked for longer than the idle timeout", async () => {
    const reader = {
      chunk: (number: number) => {
        // This runs once the chunk is written and the node waits.
        if (number === 0)
          setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, IDLE_MS + 50));
        return Promise.resolve(number === 0 ? CHUNK : null);
      },
      release: () => undefined,
      close: () => Promise.resolve(),
    } as unknown as SnapshotReader;
    const bandwidth = { take: () => 0 } as unknown as Bandwidth;
    const options = { about: {} as SnapshotAbout, reader, bandwidth, idleMs: IDLE_MS };
    const server = createServer((_, response) => void save(options, response)).listen(0, "127.0.0.1");
    try {
      await once(server, "listening");
      const { port } = server.address() as AddressInfo;
      const [response] = (await once(get({ host: "127.0.0.1", port }), "response")) as [IncomingMessage];
      let bytes = 0;
      for await (const part of response) bytes += (part as Buffer).length;
      expect(bytes).to.be.above(CHUNK.length);
    } finally {
      server.closeAllConnections();
      server.close();
    }
  });
});
