import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { encodeAbout } from "@raftkv/store";
import type { SnapshotAbout, SnapshotReader } from "@raftkv/store";
import { clearInterval, delay as pause, performance, setInterval } from "@raftkv/protocol/timers";
import type { Bandwidth } from "./bandwidth.js";

/** The number of progress checks per idle timeout. */
const CHECKS = 4;

export interface SaveOptions {
  readonly about: SnapshotAbout;
  readonly reader: SnapshotReader;
  readonly bandwidth: Bandwidth;
  /** A client that reads nothing for this long is dropped, since an open snapshot keeps LevelDB from freeing space. */
  readonly idleMs: number;
}

/** Streams a snapshot in the file format of `raftkv snapshot save`. */
export async function sendSaved(options: SaveOptions, response: ServerResponse): Promise<void> {
  const { about, bandwidth, idleMs, reader } = options;
  response.writeHead(200, { "content-type": "application/octet-stream" });
  const receiver = new Receiver(response, idleMs);
  try {
    response.write(encodeAbout(about));
    for (let number = 0; !receiver.isGone; number += 1) {
      const bytes = await reader.chunk(number);
      if (bytes === null) {
        response.end();
        return;
      }
      reader.release(number + 1);
      const waitMs = bandwidth.take(bytes.length, performance.now());
      if (waitMs > 0) await pause(waitMs, { ref: false });
      if (!receiver.isGone && !response.write(bytes)) await receiver.drained();
    }
  } catch (error) {
    // The HTTP status has already been sent, so abort the response. The client detects the truncated body.
    response.destroy(error as Error);
  } finally {
    receiver.close();
    await reader.close().catch(() => undefined);
  }
}

/**
 * Tracks whether the client is still reading. It listens for `close` on the socket as well as on the response. A
 * pipelined response that is queued behind another gets no `close` event from Node, and would otherwise keep its
 * snapshot open forever (C7).
 */
class Receiver {
  readonly #response: ServerResponse;
  readonly #connection: Socket;
  readonly #idleMs: number;
  readonly #gone = new AbortController();
  readonly #abort = (): void => this.#gone.abort();

  constructor(response: ServerResponse, idleMs: number) {
    this.#response = response;
    this.#connection = response.req.socket;
    this.#idleMs = idleMs;
    response.once("close", this.#abort);
    this.#connection.once("close", this.#abort);
    if (this.#connection.destroyed) this.#abort();
  }

  get isGone(): boolean {
    return this.#gone.signal.aborted;
  }

  /** Resolves when the response has drained, or the client has disconnected or timed out. */
  async drained(): Promise<void> {
    // A large value is a single write that may outlast the timeout, so progress is measured on the socket.
    const progress = new LinkProgress();
    // Counting checks, not elapsed time, keeps a pause of this process from timing the client out.
    let idleChecks = 0;
    let unsentBytes = this.#response.writableLength;
    const timer = setInterval(() => {
      // Over HTTP/2 the bytes wait for the stream's flow-control window, so progress shows in the response's buffer.
      const hasShrunk = this.#response.writableLength < unsentBytes;
      unsentBytes = this.#response.writableLength;
      idleChecks = progress.hasMoved(this.#connection) || hasShrunk ? 0 : idleChecks + 1;
      if (idleChecks < CHECKS) return;
      this.#abort();
      this.#response.destroy();
    }, this.#idleMs / CHECKS);
    try {
      await once(this.#response, "drain", { signal: this.#gone.signal });
    } catch (error) {
      if (!this.isGone) throw error;
    } finally {
      clearInterval(timer);
    }
  }

  close(): void {
    this.#response.off("close", this.#abort);
    this.#connection.off("close", this.#abort);
  }
}
