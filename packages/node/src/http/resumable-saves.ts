// Resumable downloads of `/v1/snapshot`. A *save* is one snapshot that is being streamed to a client.
import { randomBytes } from "node:crypto";
import type { ServerResponse } from "node:http";
import { clearTimeout, setTimeout } from "@raftkv/protocol/timers";
import type { TakePiece } from "../group/snapshot/save.js";
import { Receiver } from "./snapshot-response.js";

/** The last bytes of a save are kept, because they may have been lost in the buffers of a connection that dropped. */
const KEPT_BYTES = 16 * 1024 * 1024;
const HEADERS = { "content-type": "application/octet-stream" };

/** The saves that a client may continue over a new connection, within `idleMs` of losing the old one. */
export class ResumableSaves {
  readonly #idleMs: number;
  readonly #saves = new Map<string, Download>();
  /** Only the save that ended last can still be resumed, since ended saves count against no limit (C7). */
  #ended: Download | null = null;

  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  /** Works as `sendSaved` does, and tells the client the id with which it can resume. */
  async send<Refusal>(
    response: ServerResponse,
    save: (take: TakePiece) => Promise<Refusal | null>,
  ): Promise<Refusal | null> {
    const id = randomBytes(16).toString("hex");
    const download = new Download(this.#idleMs);
    void download.closed.then(() => this.#saves.delete(id));
    try {
      const refusal = await save((bytes) => {
        if (!response.headersSent) {
          this.#saves.set(id, download);
          download.attach(response.writeHead(200, { ...HEADERS, "raftkv-save-id": id }), 0);
        }
        return download.take(bytes);
      });
      if (!response.headersSent) return refusal;
      this.#ended?.giveUp();
      this.#ended = download;
      void download.end().catch(() => download.close());
    } catch (error) {
      if (!response.headersSent) throw error;
      download.close();
    }
    return null;
  }

  /** Ends a save whose client has not returned yet, so that a new one can take its place. Returns false if none waits. */
  async makeRoom(): Promise<boolean> {
    const waiting = [...this.#saves.values()].find((one) => one.isWaiting && one !== this.#ended);
    waiting?.giveUp();
    await waiting?.closed;
    return waiting !== undefined;
  }

  /** Sends the rest of a save from the byte `from` on. Returns false if the save or that byte is gone. */
  resume(id: string, from: number, response: ServerResponse): boolean {
    const download = this.#saves.get(id);
    if (download?.keeps(from) !== true) return false;
    download.attach(response.writeHead(206, HEADERS), from);
    return true;
  }
}

interface Connection {
  readonly response: ServerResponse;
  readonly receiver: Receiver;
  /** The offset of the next byte to write. */
  at: number;
}

/** Sends one save over a series of connections, and retains its latest bytes so that the client can resume. */
class Download {
  #onClosed: () => void = () => undefined;
  readonly closed = new Promise<void>((resolve) => (this.#onClosed = resolve));
  readonly #idleMs: number;
  readonly #kept: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  #bytes = 0;
  #connection: Connection | null = null;
  /** Ends the wait for the client's return, and is null at other times. */
  #wake: ((isResumed: boolean) => void) | null = null;

  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  get isWaiting(): boolean {
    return this.#wake !== null;
  }

  keeps(from: number): boolean {
    return Number.isSafeInteger(from) && from >= (this.#kept[0]?.at ?? 0) && from <= this.#bytes;
  }

  attach(response: ServerResponse, at: number): void {
    // The previous connection may still look open here, if the client noticed its failure first.
    const before = this.#connection;
    this.#connection = { response, receiver: new Receiver(response, this.#idleMs), at };
    if (before !== null) cut(before);
    this.#wake?.(true);
  }

  /** Sends the next piece. @throws if the client is gone and does not return in time. */
  async take(bytes: Uint8Array): Promise<void> {
    this.#kept.push({ at: this.#bytes, bytes });
    this.#bytes += bytes.length;
    await this.#write();
    const keptFrom = (this.#connection?.at ?? 0) - KEPT_BYTES;
    while ((this.#kept[1]?.at ?? Infinity) <= keptFrom) this.#kept.shift();
  }

  /**
   * Ends the response. The last bytes may still get lost, so it then waits for the client to resume, and serves it
   * again. It always finishes by throwing, once the client has not returned in time.
   */
  async end(): Promise<never> {
    for (;;) {
      const connection = await this.#write();
      connection.response.end();
      connection.receiver.close();
      if (this.#connection === connection) await this.#resumption();
    }
  }

  giveUp(): void {
    this.#wake?.(false);
  }

  close(): void {
    if (this.#connection !== null) cut(this.#connection);
    this.#connection = null;
    this.#kept.length = 0;
    this.#onClosed();
  }

  /** Writes all pending bytes, waiting for the client to resume if necessary. Returns the connection that took them. */
  async #write(): Promise<Connection> {
    for (;;) {
      const connection = this.#connection;
      if (connection === null || connection.receiver.isGone) await this.#resumption();
      else if (connection.at === this.#bytes) return connection;
      else {
        const piece = this.#kept.findLast(({ at }) => at <= connection.at);
        if (piece === undefined) throw new Error("the bytes of the snapshot are no longer kept");
        const bytes = piece.bytes.subarray(connection.at - piece.at);
        connection.at += bytes.length;
        if (!connection.response.write(bytes)) await connection.receiver.drained();
      }
    }
  }

  async #resumption(): Promise<void> {
    const timer = setTimeout(() => this.giveUp(), this.#idleMs).unref();
    const isResumed = await new Promise<boolean>((resolve) => (this.#wake = resolve));
    this.#wake = null;
    clearTimeout(timer);
    if (!isResumed) throw new Error("the snapshot's receiver is gone");
  }
}

/**
 * Aborts an unfinished response. One that has ended is left alone, because it may still be on its way, or its
 * connection may serve another request.
 */
function cut({ receiver, response }: Connection): void {
  receiver.close();
  if (!response.writableEnded) response.destroy();
}
