import { performance } from "@raftkv/protocol/timers";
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
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  readonly #progress = new LinkProgress();
  #heardAtMs = performance.now();
  /** The socket's `bytesRead` at the end of the last complete message, plus the bytes of later pings and pongs. */
  #readAtMessage = 0;
  #pings = 0;
  #unansweredPings = 0;
  #ping: Buffer | null = null;

  constructor(webSocket: WebSocket, socket: Socket) {
    this.#webSocket = webSocket;
    this.#socket = socket;
  }

  get partialBytes(): number {
    return Math.max(0, this.#socket.bytesRead - this.#readAtMessage);
  }

  heardMessage(): void {
    this.#heardAtMs = performance.now();
    this.#readAtMessage = this.#socket.bytesRead;
  }

  /** Returns false if the client has sent too many unsolicited pongs. */
  heardPong(data: Buffer): boolean {
    if (this.#unansweredPings === 0) return this.#heardUnsolicited(data);
    this.#unansweredPings -= 1;
    this.#heardControlFrame(data);
    return true;
  }

  /** Returns false if the client has sent too many pings. Otherwise the caller must call `answerPing` later. */
  heardPing(data: Buffer): boolean {
    this.#ping = data;
    return this.#heardUnsolicited(data);
  }

  answerPing(): void {
    if (this.#ping !== null) this.#webSocket.pong(this.#ping);
    this.#ping = null;
  }

  /** Resets the count that `PINGS_MAX` limits. Called at each liveness check. */
  allowPings(): void {
    this.#pings = 0;
  }

  /** Sends a pong to show that the node is alive while it has paused the socket and cannot read pings. */
  notListening(nowMs: number): void {
    this.#heardAtMs = nowMs;
    this.#webSocket.pong();
  }

  /** Returns the reason to drop the client, or null. Pings a client that has been silent for half of `silenceMs`. */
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
    if (silentMs * 2 < silenceMs) return null;
    // If the client is still receiving earlier data, it is alive and needs no ping. On a slow link, a ping would only
    // queue behind that data.
    if (this.#progress.hasMoved(this.#socket)) this.#heardAtMs = nowMs;
    else {
      this.#unansweredPings += 1;
      this.#webSocket.ping();
    }
    return null;
  }

  #heardUnsolicited(data: Buffer): boolean {
    this.#heardControlFrame(data);
    this.#pings += 1;
    return this.#pings <= PINGS_MAX;
  }

  #heardControlFrame(data: Buffer): void {
    this.#heardAtMs = performance.now();
    this.#readAtMessage += CONTROL_HEAD_BYTES + data.length;
  }
}
