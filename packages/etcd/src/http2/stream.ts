import type { RequestHead } from "./request-head.js";

/** Takes what comes on one stream. */
export interface StreamListener {
  /** The bytes in [from, to), which may be none. They stay as they are, but keep a larger buffer alive. */
  onData(bytes: Buffer, from: number, to: number, isEnd: boolean): void;
  /** What was queued has left, after `write` returned false. */
  onWritable(): void;
  /** The stream or its connection ended before the response did. */
  onReset(): void;
}

/** The state of one request and its response. Only the connection and its sender change it. */
export class Stream {
  readonly id: number;
  /** Null until the request is accepted, and again once its response has ended. */
  listener: StreamListener | null = null;
  /** So much may the client still send. */
  receiveWindow: number;
  /** Of a body whose length was named. */
  bodyBytesLeft: number | null;
  hasRequestEnded = false;
  isClosed = false;
  /** See `Roster`. */
  place = -1;
  /** What the client has granted less what was sent. Its setting for new streams comes on top, and may change (6.9.2). */
  sendCredit = 0;
  /** Data that waits for a window or for the socket, from `queueAt` on. */
  queue: Uint8Array[] | null = null;
  queueAt = 0;
  queuedBytes = 0;
  wantsDrain = false;
  /** They follow the queue. */
  trailers: Buffer | null = null;

  constructor(id: number, { contentLength }: RequestHead, receiveWindow: number) {
    this.id = id;
    this.bodyBytesLeft = contentLength;
    this.receiveWindow = receiveWindow;
  }
}
