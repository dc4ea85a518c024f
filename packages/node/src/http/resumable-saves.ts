// Resumable downloads of `/v1/snapshot`. A *save* is one snapshot that is being streamed to a client.
import { randomBytes } from "node:crypto";
import type { ServerResponse } from "node:http";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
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
  #lastEndedSave: Download | null = null;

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
        // The headers go out with the first piece. Until then, the caller can still answer with a refusal.
        if (!response.headersSent) {
          this.#saves.set(id, download);
          download.attach(response.writeHead(200, { ...HEADERS, "raftkv-save-id": id }), 0);
        }
        return download.take(bytes);
      });
      if (!response.headersSent) return refusal;
      this.#lastEndedSave?.giveUp();
      this.#lastEndedSave = download;
      void download.end().catch(() => download.close());
    } catch (error) {
      if (!response.headersSent) throw error;
      download.close();
    }
    return null;
  }

  /** Ends a save whose client has not returned yet, so that a new one can take its place. Returns false if none waits. */
  async makeRoom(): Promise<boolean> {
    const interruptedSave = [...this.#saves.values()].find(
      (download) => download.isWaiting && download !== this.#lastEndedSave,
    );
    interruptedSave?.giveUp();
    await interruptedSave?.closed;
    return interruptedSave !== undefined;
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
  /** Oldest first. `at` is a piece's offset in the save. */
  readonly #recentPieces: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  #totalBytes = 0;
  #connection: Connection | null = null;
  /** Ends the wait for the client's return, and is null at other times. */
  #endWait: ((isResumed: boolean) => void) | null = null;

  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  get isWaiting(): boolean {
    return this.#endWait !== null;
  }

  keeps(from: number): boolean {
    return Number.isSafeInteger(from) && from >= (this.#recentPieces[0]?.at ?? 0) && from <= this.#totalBytes;
  }

  attach(response: ServerResponse, at: number): void {
    // The previous connection may still look open here, if the client noticed its failure first.
    const previousConnection = this.#connection;
    this.#connection = { response, receiver: new Receiver(response, this.#idleMs), at };
    if (previousConnection !== null) abortResponse(previousConnection);
    this.#endWait?.(true);
  }

  /** Sends the next piece. @throws if the client is gone and does not return in time. */
  async take(bytes: Uint8Array): Promise<void> {
    this.#recentPieces.push({ at: this.#totalBytes, bytes });
    this.#totalBytes += bytes.length;
    await this.#writePending();
    const keptFrom = (this.#connection?.at ?? 0) - KEPT_BYTES;
    while ((this.#recentPieces[1]?.at ?? Infinity) <= keptFrom) this.#recentPieces.shift();
  }

  /**
   * Ends the response. The last bytes may still get lost, so it then waits for the client to resume, and serves it
   * again. It always finishes by throwing, once the client has not returned in time.
   */
  async end(): Promise<never> {
    for (;;) {
      const connection = await this.#writePending();
      connection.response.end();
      connection.receiver.close();
      if (this.#connection === connection) await this.#waitForResume();
    }
  }

  giveUp(): void {
    this.#endWait?.(false);
  }

  close(): void {
    if (this.#connection !== null) abortResponse(this.#connection);
    this.#connection = null;
    this.#recentPieces.length = 0;
    this.#onClosed();
  }

  /** Writes all pending bytes, waiting for the client to resume if necessary. Returns the connection that took them. */
  async #writePending(): Promise<Connection> {
    for (;;) {
      const connection = this.#connection;
      if (connection === null || connection.receiver.isGone) await this.#waitForResume();
      else if (connection.at === this.#totalBytes) return connection;
      else {
        const piece = this.#recentPieces.findLast(({ at }) => at <= connection.at);
        if (piece === undefined) throw new Error("the bytes of the snapshot are no longer kept");
        const bytes = piece.bytes.subarray(connection.at - piece.at);
        connection.at += bytes.length;
        if (!connection.response.write(bytes)) await connection.receiver.drained();
      }
    }
  }

  async #waitForResume(): Promise<void> {
    const timer = setTimeout(() => this.giveUp(), this.#idleMs).unref();
    const isResumed = await new Promise<boolean>((resolve) => (this.#endWait = resolve));
    this.#endWait = null;
    clearTimeout(timer);
    if (!isResumed) throw new Error("the snapshot's receiver is gone");
  }
}

/**
 * Aborts an unfinished response. One that has ended is left alone, because it may still be on its way, or its
 * connection may serve another request.
 */
function abortResponse({ receiver, response }: Connection): void {
  receiver.close();
  if (!response.writableEnded) response.destroy();
}
