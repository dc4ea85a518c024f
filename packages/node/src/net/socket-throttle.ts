import { performance } from "@raftkv/protocol/timers";
import { pauseAfterTurn } from "../pace/pause.js";

/** Heavy senders are paused once all sockets together deliver this much in one turn (about 0.5 ms of work). */
const TURN_BYTES = 512 * 1024;
/** After `REST_MS` without a full turn, one turn may deliver this much, so a lone large value is not paused halfway. */
const BURST_BYTES = 1536 * 1024;
const REST_MS = 20;
/** A socket that delivers at most this many bytes in a turn is never paused. */
const SMALL_BYTES = 32 * 1024;
/** The size of one read from a socket whose client sends at full speed. */
const CHUNK_BYTES = 64 * 1024;

export interface ThrottledSocket {
  /** The last event-loop turn in which the socket delivered data. The throttle maintains this and `turnBytes`. */
  turn: number;
  turnBytes: number;
  /** Pauses or resumes reading from the socket. */
  hold(isHeld: boolean): void;
}

/**
 * Limits the bytes read from client sockets per event-loop turn, before anything is decoded. libuv reads up to two
 * megabytes from each socket before moving on, so a few hundred fast clients could make one turn take seconds (C5).
 */
export class SocketThrottle {
  readonly #nowMs: () => number;
  #turn = 1;
  #bytes = 0;
  #bytesMax = TURN_BYTES;
  /** When a turn last exceeded `TURN_BYTES` or had paused sockets. */
  #fullAtMs: number;
  #paused: ThrottledSocket[] = [];
  #isNextTurnScheduled = false;

  constructor(nowMs = (): number => performance.now()) {
    this.#nowMs = nowMs;
    this.#fullAtMs = nowMs();
  }

  received(socket: ThrottledSocket, bytes: number): void {
    this.#bytes += bytes;
    if (socket.turn !== this.#turn) {
      socket.turn = this.#turn;
      socket.turnBytes = 0;
    }
    socket.turnBytes += bytes;
    if (!this.#isNextTurnScheduled) {
      this.#isNextTurnScheduled = true;
      if (this.#nowMs() - this.#fullAtMs >= REST_MS) this.#bytesMax = BURST_BYTES;
      pauseAfterTurn(() => this.#startTurn());
    }
    if (this.#bytes <= this.#bytesMax || socket.turnBytes <= SMALL_BYTES) return;
    this.#paused.push(socket);
    socket.hold(true);
  }

  /** Starts a new turn, and resumes as many paused sockets as one turn has room for. */
  #startTurn(): void {
    if (this.#bytes > TURN_BYTES || this.#paused.length > 0) this.#fullAtMs = this.#nowMs();
    this.#bytesMax = TURN_BYTES;
    this.#turn += 1;
    this.#bytes = 0;
    this.#isNextTurnScheduled = false;
    if (this.#paused.length === 0) return;
    const socketsToResume = this.#paused.splice(0, TURN_BYTES / CHUNK_BYTES);
    for (const socket of socketsToResume) socket.hold(false);
    if (this.#paused.length === 0) return;
    this.#isNextTurnScheduled = true;
    pauseAfterTurn(() => this.#startTurn());
  }
}
