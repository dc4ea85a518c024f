import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import { clearInterval, setInterval } from "@raftkv/base/timers";
import type { TakePiece } from "../group/snapshot/save.js";

/** The number of progress checks per idle timeout. */
const CHECKS = 4;

/**
 * Streams the pieces that `save` produces, and drops a client that reads nothing for `idleMs`.
 * @returns what `save` returns, or null if it fails after its first piece. The response is untouched until that piece.
 */
export async function sendSaved<Refusal>(
  response: ServerResponse,
  idleMs: number,
  save: (take: TakePiece) => Promise<Refusal | null>,
): Promise<Refusal | null> {
  let receiver = null as Receiver | null;
  try {
    const refusal = await save(async (bytes) => {
      if (receiver === null) response.writeHead(200, { "content-type": "application/octet-stream" });
      receiver ??= new Receiver(response, idleMs);
      if (!receiver.isGone && !response.write(bytes)) await receiver.drained();
      if (receiver.isGone) throw new Error("the snapshot's receiver is gone");
    });
    if (receiver !== null) response.end();
    return refusal;
  } catch (error) {
    if (receiver === null) throw error;
    // The HTTP status has already been sent, so abort the response. The client detects the truncated body.
    response.destroy(error as Error);
    return null;
  } finally {
    receiver?.close();
  }
}

/**
 * Tracks whether the client is still reading. It listens for `close` on the socket as well as on the response. A
 * pipelined response that is queued behind another gets no `close` event from Node, and would otherwise keep its
 * snapshot open forever (C7).
 */
export class Receiver {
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
    if (response.destroyed || this.#connection.destroyed) this.#abort();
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

  /** Ends a wait in `drained`. */
  close(): void {
    this.#abort();
    this.#response.off("close", this.#abort);
    this.#connection.off("close", this.#abort);
  }
}
