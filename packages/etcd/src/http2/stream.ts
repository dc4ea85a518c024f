import type { RequestHead } from "./request-head.js";

export interface StreamListener {
  /** Delivers the bytes in [from, to), which may be empty. Keeping them is safe, but pins a larger buffer. */
  onData(bytes: Buffer, from: number, to: number, isEnd: boolean): void;
  /** Called when the queue has drained after `write` returned false. */
  onWritable(): void;
  /** Called if the stream or its connection closes before the response is complete. */
  onReset(): void;
}

/** The state of one request and its response. Only the connection and its sender modify it. */
export class Stream {
  readonly id: number;
  /** Null until the request is accepted, and again after the response has ended. */
  listener: StreamListener | null = null;
  /** The number of bytes that the client may still send. */
  receiveWindow: number;
  /** The body bytes still expected, or null if the request has no `content-length`. */
  bodyBytesLeft: number | null;
  hasRequestEnded = false;
  isClosed = false;
  /** The stream's position in the connection's `Roster` of open streams, which lets it be removed without a search. */
  rosterIndex = -1;
  /** Window updates received minus bytes sent. The send window is this value plus the client's initial window size. */
  sendCredit = 0;
  /** The data waiting for window or socket space, starting at index `queueAt`. */
  queue: Uint8Array[] | null = null;
  queueAt = 0;
  queuedBytes = 0;
  /** Whether `write` has returned false, so that the listener is owed an `onWritable` once the queue is empty. */
  wantsDrain = false;
  /** The header block that ends the response, and is sent after the queue. It is null until the response has ended. */
  trailers: Buffer | null = null;

  constructor(id: number, { contentLength }: RequestHead, receiveWindow: number) {
    this.id = id;
    this.bodyBytesLeft = contentLength;
    this.receiveWindow = receiveWindow;
  }
}
