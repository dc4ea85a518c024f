import { pauseAfterTurn } from "../pace/pause.js";

/** After so many bytes in one turn, about half a millisecond of work, the heaviest senders wait for the next. */
const TURN_BYTES = 512 * 1024;
/** A socket that brought no more than this in a turn is never held, whatever the others send. */
const SMALL_BYTES = 32 * 1024;
/** A socket whose client sends at full speed delivers so much at a time. */
const CHUNK_BYTES = 64 * 1024;

/** A connection whose incoming bytes are counted. */
export interface ThrottledSocket {
  /** The throttle keeps here in which turn the socket brought bytes last, and how many. */
  turn: number;
  turnBytes: number;
  /** A held socket is not read. */
  hold(isHeld: boolean): void;
}

/**
 * Limits the bytes that are read from client sockets in one turn, before anything is decoded. libuv reads up to two megabytes
 * from each socket before it looks at the next: with some hundred clients that send at full speed, a turn of the event loop
 * would take seconds (C5).
 */
export class SocketThrottle {
  #turn = 1;
  #bytes = 0;
  #held: ThrottledSocket[] = [];
  #isScheduled = false;

  came(socket: ThrottledSocket, bytes: number): void {
    this.#bytes += bytes;
    if (socket.turn !== this.#turn) {
      socket.turn = this.#turn;
      socket.turnBytes = 0;
    }
    socket.turnBytes += bytes;
    if (!this.#isScheduled) {
      this.#isScheduled = true;
      pauseAfterTurn(() => this.#next());
    }
    if (this.#bytes <= TURN_BYTES || socket.turnBytes <= SMALL_BYTES) return;
    this.#held.push(socket);
    socket.hold(true);
  }

  #next(): void {
    this.#turn += 1;
    this.#bytes = 0;
    this.#isScheduled = false;
    if (this.#held.length === 0) return;
    const next = this.#held.splice(0, TURN_BYTES / CHUNK_BYTES);
    for (const socket of next) socket.hold(false);
    if (this.#held.length === 0) return;
    this.#isScheduled = true;
    pauseAfterTurn(() => this.#next());
  }
}
