import { performance } from "@raftkv/base/timers";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import type { WebSocket } from "ws";

/** The header size of a client's ping or pong: opcode, length and mask (RFC 6455, 5.2). */
const CONTROL_HEAD_BYTES = 6;
/** The limit on pings and unsolicited pongs between two liveness checks. A normal client sends very few. */
const PINGS_MAX = 100;

/**
 * Detects dead clients by pinging them, and measures the size of an incomplete message. Pings and pongs can arrive
 * between the fragments of a message, so their bytes are excluded from that size.
 */
export class KeepAlive {
  readonly #webSocket: Pick<WebSocket, "ping" | "pong">;
  readonly #socket: Pick<Socket, "bytesRead" | "bytesWritten" | "writableLength">;
  readonly #progress = new LinkProgress();
  #heardAtMs = performance.now();
  /** The socket's `bytesRead` at the end of the last complete message, plus the bytes of later pings and pongs. */
  #accountedBytes = 0;
  /** The socket's `bytesRead` at the last liveness check. */
  #checkedBytes = 0;
  #unsolicitedFrames = 0;
  #pongsExpected = 0;
  /** The payload of the client's latest ping, or null once it has been answered. */
  #pingToAnswer: Buffer | null = null;

  constructor(
    webSocket: Pick<WebSocket, "ping" | "pong">,
    socket: Pick<Socket, "bytesRead" | "bytesWritten" | "writableLength">,
  ) {
    this.#webSocket = webSocket;
    this.#socket = socket;
  }

  get partialBytes(): number {
    return Math.max(0, this.#socket.bytesRead - this.#accountedBytes);
  }

  /** Returns the time from which a client that stays silent is pinged. */
  pingDueMs(silenceMs: number): number {
    return this.#heardAtMs + silenceMs / 2;
  }

  heardMessage(): void {
    this.#heardAtMs = performance.now();
    this.#accountedBytes = this.#socket.bytesRead;
  }

  /** Returns false if the client has sent too many unsolicited pongs. */
  heardPong(data: Buffer): boolean {
    if (this.#pongsExpected === 0) return this.#heardUnsolicited(data);
    this.#pongsExpected -= 1;
    this.#heardControlFrame(data);
    return true;
  }

  /** Returns false if the client has sent too many pings. Otherwise the caller must call `answerPing` later. */
  heardPing(data: Buffer): boolean {
    this.#pingToAnswer = data;
    return this.#heardUnsolicited(data);
  }

  answerPing(): void {
    if (this.#pingToAnswer !== null) this.#webSocket.pong(this.#pingToAnswer);
    this.#pingToAnswer = null;
  }

  /** Resets the count that `PINGS_MAX` limits. Called at each liveness check. */
  allowPings(): void {
    this.#unsolicitedFrames = 0;
  }

  /** Sends a pong to show that the node is alive while it has paused the socket and cannot read pings. */
  notListening(nowMs: number): void {
    this.#heardAtMs = nowMs;
    this.#webSocket.pong();
  }

  /**
   * Returns the reason to drop the client, or null. Pings a client that has been silent for half of `silenceMs`.
   * `wasAsleep` means that this process was stalled, which does not count against the client.
   */
  silence(
    nowMs: number,
    wasAsleep: boolean,
    silenceMs: number,
  ): { readonly kind: string; readonly why: string } | null {
    if (wasAsleep) this.#heardAtMs = nowMs;
    const silentMs = nowMs - this.#heardAtMs;
    if (silentMs >= silenceMs) {
      const kind =
        this.partialBytes > 0 ? "it left a frame incomplete" : "it was silent and answered no ping";
      return { kind, why: `${kind} for ${Math.round(silentMs)} ms` };
    }
    // The client's pings wait behind its large frame, so it would take this node for dead and send the frame again.
    // If the frame has stopped arriving, the client should do just that.
    if (this.partialBytes > 0 && this.#socket.bytesRead > this.#checkedBytes) this.#webSocket.pong();
    this.#checkedBytes = this.#socket.bytesRead;
    if (nowMs < this.pingDueMs(silenceMs)) return null;
    // If the client is still receiving earlier data, it is alive and needs no ping. On a slow link, a ping would only
    // queue behind that data.
    if (this.#progress.hasMoved(this.#socket)) this.#heardAtMs = nowMs;
    else {
      this.#pongsExpected += 1;
      this.#webSocket.ping();
    }
    return null;
  }

  #heardUnsolicited(data: Buffer): boolean {
    this.#heardControlFrame(data);
    this.#unsolicitedFrames += 1;
    return this.#unsolicitedFrames <= PINGS_MAX;
  }

  #heardControlFrame(data: Buffer): void {
    this.#heardAtMs = performance.now();
    this.#accountedBytes += CONTROL_HEAD_BYTES + data.length;
  }
}
