import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { encodeAbout } from "@raftkv/store";
import type { SnapshotAbout, SnapshotReader } from "@raftkv/store";
import { clearInterval, delay as pause, performance, setInterval } from "@raftkv/protocol/timers";
import type { Bandwidth } from "./bandwidth.js";

/** How often a receiver is looked at before it has taken nothing for too long. */
const LOOKS = 4;

export interface SaveOptions {
  readonly about: SnapshotAbout;
  readonly reader: SnapshotReader;
  readonly bandwidth: Bandwidth;
  /** How long a receiver may take nothing before it is cut: LevelDB keeps disk space for it. */
  readonly idleMs: number;
}

/** Streams a snapshot as the file that `raftkv snapshot save` keeps: what is cut off lacks the last chunk, which tells. */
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
    // The status is sent already: what is missing at the end says that it failed.
    response.destroy(error as Error);
  } finally {
    receiver.close();
    await reader.close().catch(() => undefined);
  }
}

/**
 * Who the snapshot goes to, for as long as it takes something. Of several requests on one connection only the response whose turn it is hears
 * of the connection's end, so the others look at the connection itself: they would keep the snapshot, and with it old versions on the disk, for good (C7).
 */
class Receiver {
  readonly #response: ServerResponse;
  readonly #connection: Socket;
  readonly #idleMs: number;
  readonly #gone = new AbortController();
  readonly #leave = (): void => this.#gone.abort();

  constructor(response: ServerResponse, idleMs: number) {
    this.#response = response;
    this.#connection = response.req.socket;
    this.#idleMs = idleMs;
    response.once("close", this.#leave);
    this.#connection.once("close", this.#leave);
    if (this.#connection.destroyed) this.#leave();
  }

  get isGone(): boolean {
    return this.#gone.signal.aborted;
  }

  /** Or gone, as it also is once it has taken nothing for too long. */
  async drained(): Promise<void> {
    // A large value is a single write, which may take much longer than that, and goes on its way all the time.
    const progress = new LinkProgress();
    // Looks are counted, not time: while the node itself stands still it sends nothing, and the receiver is not to blame.
    let idleLooks = 0;
    let unsentBytes = this.#response.writableLength;
    const looker = setInterval(() => {
      // Over HTTP/2 the bytes wait for the stream's window, and the socket has no backlog that could move.
      const hasShrunk = this.#response.writableLength < unsentBytes;
      unsentBytes = this.#response.writableLength;
      idleLooks = progress.hasMoved(this.#connection) || hasShrunk ? 0 : idleLooks + 1;
      if (idleLooks < LOOKS) return;
      this.#leave();
      this.#response.destroy();
    }, this.#idleMs / LOOKS);
    try {
      await once(this.#response, "drain", { signal: this.#gone.signal });
    } catch (error) {
      if (!this.isGone) throw error;
    } finally {
      clearInterval(looker);
    }
  }

  close(): void {
    this.#response.off("close", this.#leave);
    this.#connection.off("close", this.#leave);
  }
}
