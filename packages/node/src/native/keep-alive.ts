import { performance } from "@raftkv/protocol/timers";
import type { Socket } from "node:net";
import { LinkProgress } from "@raftkv/protocol";
import type { WebSocket } from "ws";

/** Of a client's ping or pong: kind, length and mask (RFC 6455, 5.2). */
const CONTROL_HEAD_BYTES = 6;
/** Pings between two looks, and pongs that answer none; a client needs one now and then. */
const PINGS_MAX = 100;

/**
 * Whether a client is still there. One that is gone without a word looks like one that has nothing to ask: pings and pongs tell them apart,
 * and they come between requests, and between the parts of one. So they are counted here, beside all that the client says.
 */
export class KeepAlive {
  readonly #webSocket: WebSocket;
  readonly #socket: Socket;
  readonly #progress = new LinkProgress();
  #heardAtMs = performance.now();
  /** `bytesRead` of the socket when the last message was whole, without what pings and pongs took since. */
  #readAtMessage = 0;
  /** Since the last look, with the pongs that answer none. */
  #pings = 0;
  /** Pings of ours that have no answer yet. */
  #asked = 0;
  /** The last ping that waits for its answer. */
  #ping: Buffer | null = null;

  constructor(webSocket: WebSocket, socket: Socket) {
    this.#webSocket = webSocket;
    this.#socket = socket;
  }

  /** What was read of a message that is not whole, about. */
  get partialBytes(): number {
    return Math.max(0, this.#socket.bytesRead - this.#readAtMessage);
  }

  /** A message is whole. */
  heardMessage(): void {
    this.#heardAtMs = performance.now();
    this.#readAtMessage = this.#socket.bytesRead;
  }

  /** False: they come without end, and nobody asked. */
  heardPong(data: Buffer): boolean {
    if (this.#asked === 0) return this.#heardUnasked(data);
    this.#asked -= 1;
    this.#heardWhole(data);
    return true;
  }

  /** False: it pings without end. Else `answerPing` is to follow. */
  heardPing(data: Buffer): boolean {
    this.#ping = data;
    return this.#heardUnasked(data);
  }

  /** The last one alone, if there is one. */
  answerPing(): void {
    if (this.#ping !== null) this.#webSocket.pong(this.#ping);
    this.#ping = null;
  }

  /** Another look: from here on it may send as many again. */
  allowPings(): void {
    this.#pings = 0;
  }

  /** It is we who do not listen. Nor are its pings answered, so this shows that the node is there. */
  notListening(nowMs: number): void {
    this.#heardAtMs = nowMs;
    this.#webSocket.pong();
  }

  /** Why it is taken for gone; null: it is not. Who has been silent for half as long is asked. */
  silence(
    nowMs: number,
    wasAsleep: boolean,
    silenceMs: number,
  ): { readonly kind: string; readonly why: string } | null {
    if (wasAsleep) this.#heardAtMs = nowMs;
    const silentMs = nowMs - this.#heardAtMs;
    if (silentMs >= silenceMs) {
      const kind = this.partialBytes > 0 ? "a frame of it did not end" : "it was silent and answered no ping";
      return { kind, why: `${kind} for ${Math.round(silentMs)} ms` };
    }
    if (silentMs * 2 < silenceMs) return null;
    // Behind a slow link the ping waits for all that was sent before it.
    if (this.#progress.hasMoved(this.#socket)) this.#heardAtMs = nowMs;
    else {
      this.#asked += 1;
      this.#webSocket.ping();
    }
    return null;
  }

  #heardUnasked(data: Buffer): boolean {
    this.#heardWhole(data);
    this.#pings += 1;
    return this.#pings <= PINGS_MAX;
  }

  /** A frame that is whole, be it in the middle of a message: a client that is idle for weeks answers many pings. */
  #heardWhole(data: Buffer): void {
    this.#heardAtMs = performance.now();
    this.#readAtMessage += CONTROL_HEAD_BYTES + data.length;
  }
}
