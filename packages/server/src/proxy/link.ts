import { connect } from "node:net";
import type { Socket } from "node:net";
import { realTimers } from "@raftkv/client/internal";

// A link uses the real timers, because it also runs inside other people's tests, which may fake the global ones.
const { clearTimeout, performance, setTimeout } = realTimers;

/** `there` is from the dialling side to the listening side, and `back` is the reverse. */
export type Direction = "there" | "back";

/** The faults applied to one direction of a link. */
export interface Quality {
  /** If true, data is silently queued and the connection stays open, as in a network outage. */
  readonly cut: boolean;
  readonly delayMs: number;
  /** Null means unlimited. */
  readonly bytesPerSecond: number | null;
}

export type Dial = (port: number, host?: string) => Socket;

/** Counts how often data had to wait, because of a cut or because the link was slow. */
export interface Held {
  cut: number;
  slow: number;
}

export const CLEAR: Quality = { cut: false, delayMs: 0, bytesPerSecond: null };
/** Above this queue size the sender is paused, as with a full TCP window. */
const QUEUED_BYTES_MAX = 1024 * 1024;
const DIRECTIONS: readonly Direction[] = ["there", "back"];

/** Resets a plain connection whose caller has had no answer. After an orderly close, the caller would suspect TLS. */
function resetIfUnanswered(socket: Socket): boolean {
  const isUnanswered = socket.bytesRead > 0 && socket.bytesWritten === 0;
  if (!isUnanswered || socket.destroyed || socket.writableEnded || "encrypted" in socket) return false;
  socket.resetAndDestroy();
  return true;
}

/** One direction of one connection. It never reorders bytes. */
class Pipe {
  quality: Quality;
  readonly #from: Socket;
  readonly #into: Socket;
  readonly #held: Held;
  readonly #windowBytes: number;
  readonly #queue: { readonly data: Buffer; readonly dueMs: number }[] = [];
  #queuedBytes = 0;
  #lastDueMs = 0;
  #hasEnded = false;
  #timer: realTimers.Timer | null = null;

  constructor(from: Socket, into: Socket, { held, windowBytes }: Link, quality: Quality) {
    this.#windowBytes = windowBytes;
    this.#from = from;
    this.#into = into;
    this.#held = held;
    this.quality = quality;
    from.on("data", (data: Buffer) => this.#take(data));
    from.on("close", () => {
      this.#hasEnded = true;
      this.flush();
    });
    into.on("drain", () => this.flush());
  }

  get isHolding(): boolean {
    return this.#queue.length > 0;
  }

  /** Forwards the queued data that is due. */
  flush(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (this.quality.cut) {
      if (this.isHolding) this.#held.cut += 1;
      return;
    }
    const nowMs = performance.now();
    while (!this.#into.writableNeedDrain) {
      const head = this.#queue[0];
      if (head === undefined) break;
      if (head.dueMs > nowMs) {
        this.#held.slow += 1;
        this.#timer = setTimeout(() => this.flush(), head.dueMs - nowMs);
        break;
      }
      this.#queue.shift();
      this.#queuedBytes -= head.data.length;
      if (!this.#into.destroyed) this.#into.write(head.data);
    }
    if (this.#queuedBytes < this.#windowBytes) this.#from.resume();
    // A close is treated like data: it neither overtakes earlier bytes nor crosses a cut.
    if (this.#hasEnded && this.#queue.length === 0 && !resetIfUnanswered(this.#into))
      this.#into.destroySoon();
  }

  drop(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#queue.length = 0;
    for (const socket of [this.#from, this.#into]) if (!resetIfUnanswered(socket)) socket.destroy();
  }

  #take(data: Buffer): void {
    const { bytesPerSecond, delayMs } = this.quality;
    const takesMs = bytesPerSecond === null ? 0 : (data.length * 1000) / bytesPerSecond;
    this.#lastDueMs = Math.max(this.#lastDueMs, performance.now() + delayMs) + takesMs;
    this.#queue.push({ data, dueMs: this.#lastDueMs });
    this.#queuedBytes += data.length;
    if (this.#queuedBytes >= this.#windowBytes) this.#from.pause();
    this.flush();
  }
}

/** A proxy to one address. Each direction can be cut, delayed or throttled, and connections can be broken. */
export class Link {
  readonly held: Held = { cut: 0, slow: 0 };
  readonly windowBytes: number;
  readonly #target: string;
  readonly #connections = new Set<Readonly<Record<Direction, Pipe>>>();
  readonly #quality: Record<Direction, Quality> = { there: CLEAR, back: CLEAR };

  constructor(target: string, windowBytes = QUEUED_BYTES_MAX) {
    this.windowBytes = windowBytes;
    this.#target = target;
  }

  quality(direction: Direction): Quality {
    return this.#quality[direction];
  }

  set(direction: Direction, quality: Partial<Quality>): void {
    this.#quality[direction] = { ...this.#quality[direction], ...quality };
    for (const pipes of this.#connections) {
      pipes[direction].quality = this.#quality[direction];
      pipes[direction].flush();
    }
  }

  /** Breaks all connections, or only those with queued data. Returns the number broken. */
  drop({ onlyHolding = false }: { readonly onlyHolding?: boolean } = {}): number {
    let broken = 0;
    for (const pipes of this.#connections) {
      if (onlyHolding && !DIRECTIONS.some((direction) => pipes[direction].isHolding)) continue;
      for (const direction of DIRECTIONS) pipes[direction].drop();
      broken += 1;
    }
    return broken;
  }

  /** Proxies an accepted connection to the target. */
  take(inner: Socket, dial: Dial = connect): void {
    const [host, port] = this.#target.split(":");
    const outer = dial(Number(port), host);
    for (const socket of [inner, outer]) {
      socket.setNoDelay(true);
      socket.on("error", () => {});
    }
    const pipes = {
      there: new Pipe(inner, outer, this, this.#quality.there),
      back: new Pipe(outer, inner, this, this.#quality.back),
    };
    this.#connections.add(pipes);
    let open = 2;
    const onClose = (): void => {
      open -= 1;
      if (open === 0) this.#connections.delete(pipes);
    };
    inner.on("close", onClose);
    outer.on("close", onClose);
    inner.resume();
  }
}
