import { gunzipSync } from "node:zlib";
import { ByteQueue } from "@raftkv/protocol";
import { headerValue } from "../http2/header-field.js";
import type { RequestHead } from "../http2/request-head.js";
import type { Stream, StreamListener } from "../http2/stream.js";
import { decode } from "../wire/decode.js";
import { encodeBorrowed, isBorrowed } from "../wire/encode.js";
import { WireError } from "../wire/schema.js";
import type { Streams } from "../http2/streams.js";
import type { LongMessages, LongReceiver } from "./long-messages.js";
import { RESPONSE_HEADERS, trailersOf } from "./response-headers.js";
import { TIGHT_WINDOW_BYTES } from "../calls/limits.js";
import { ServedCall } from "../calls/served-call.js";
import { CANCELED } from "../calls/served-connection.js";
import type { ServedConnection } from "../calls/served-connection.js";
import type { ServedRoute } from "../calls/served-route.js";
import { STATUS, StatusError, messageTooLarge } from "../wire/status.js";
import type { Status } from "../wire/status.js";

/** Each message is preceded by a one-byte compression flag and a four-byte length. */
const PREFIX_BYTES = 5;

/** Headers up to this size are not counted as a call's memory, since the HPACK table usually stores them anyway. */
const USUAL_HEADER_BYTES = 1024;
/** The fixed CPU cost of one stream message, for throttling. The unit is the cost of one payload byte. */
const MESSAGE_WORK_BYTES = 1024;

const SECOND_REQUEST: Status = {
  code: STATUS.internal,
  message: "grpc: more than one request came for a method that takes one",
};

interface GrpcCallHost extends ServedConnection {
  readonly streams: Streams;
  readonly longMessages: LongMessages;
  readonly isTight: boolean;
  buffered(addedBytes: number): void;
  longMessageArrived(): void;
}

/**
 * A gRPC call on one HTTP/2 stream. A duplex call receives any number of messages, and every other call exactly one.
 *
 * `ServedCall.dispatch` passes a request to the handler. That is allowed only while `mayDispatch` returns true.
 * Otherwise the bytes wait in `#received`, and `pump` is called later. `cancel`, like every other end of the call, runs
 * `finish` synchronously, which drops `#received`.
 *
 * The client gets more flow-control window only when no whole message is waiting. A message that exceeds the usual
 * window is "long". It gets its window once the connection's `longMessages` admits it, at once or by `onAdmitted`.
 */
export class GrpcCall extends ServedCall implements StreamListener, LongReceiver {
  readonly connection: GrpcCallHost;
  readonly isGateway = false;
  readonly #stream: Stream;
  readonly #head: RequestHead;
  /** The bytes received but not yet dispatched. Most calls never need this buffer. */
  #received: ByteQueue | null = null;
  /** The length of the first buffered message including its prefix, or `PREFIX_BYTES` until the prefix is complete. */
  #wantedBytes = PREFIX_BYTES;
  /** The memory of this call's headers and buffer, as last reported to the connection. */
  #keptBytes = 0;
  /** Whether the arriving message is long, so that this call has or awaits admission by `longMessages`. */
  #isLong = false;
  #hasResponded = false;

  constructor(
    connection: GrpcCallHost,
    stream: Stream,
    head: RequestHead,
    served: ServedRoute,
    deadlineMs: number,
  ) {
    super(served, deadlineMs);
    this.connection = connection;
    this.#stream = stream;
    this.#head = head;
    this.#countKept();
  }

  get unsentBytes(): number {
    return this.#stream.queuedBytes;
  }

  metadata(name: string): string | null {
    return headerValue(this.#head.fields, name);
  }

  /** A call's only request is decoded in place if it arrives in one piece. Anything else is buffered for `pump`. */
  onData(bytes: Buffer, from: number, to: number, isEnd: boolean): void {
    const length = to - from - PREFIX_BYTES;
    const isWholeRequest =
      isEnd && this.#received === null && length >= 0 && bytes.readUInt32BE(from + 1) === length;
    if (isWholeRequest && this.method.kind !== "duplex" && this.#fits(length) && this.mayDispatch()) {
      this.#decodeAndDispatch(bytes[from] as number, bytes.subarray(from + PREFIX_BYTES, to));
      return;
    }
    if (this.isOver) return;
    this.#received ??= new ByteQueue();
    const isLengthKnown = this.#isLong || this.method.kind !== "duplex";
    this.#received.append(bytes, from, to, isLengthKnown ? this.#wantedBytes : Infinity);
    this.pump();
  }

  onReset(): void {
    this.cancel(CANCELED);
  }

  onWritable(): void {
    this.drained();
  }

  onAdmitted(): void {
    this.#grantWindow();
  }

  /**
   * Dispatches the buffered messages for as long as the call may. Once no whole message is left, it grants window for
   * the next one, or handles the end of the request.
   */
  pump(): void {
    const received = this.#received;
    if (received === null) return;
    while (this.#hasMessage(received) && this.mayDispatch()) this.#dispatchFirstMessage(received);
    this.#countKept();
    const needsMoreBytes = this.#received !== null && received.length < this.#wantedBytes;
    if (!needsMoreBytes) return;
    if (!this.#stream.hasRequestEnded) this.#grantWindow();
    else if (received.length === 0 && this.method.kind === "duplex") this.requestsEnded();
    else this.cancel({ code: STATUS.internal, message: "grpc: the request ended without a whole message" });
  }

  /** Decodes a unary call's buffered request without taking it, unless it is compressed or malformed. */
  peek(): unknown {
    const bytes = this.#received?.view();
    if (bytes?.[0] !== 0) return undefined;
    try {
      return decode(this.method.request, bytes.subarray(PREFIX_BYTES), this.connection.shared.limits.decode);
    } catch {
      // The dispatch meets the same error, and reports it.
      return undefined;
    }
  }

  protected write(response: unknown): boolean {
    const bytes = encodeBorrowed(this.method.response, response, PREFIX_BYTES);
    bytes[0] = 0;
    bytes.writeUInt32BE(bytes.length - PREFIX_BYTES, 1);
    return this.#writeBytes(bytes, isBorrowed(bytes));
  }

  /** Starts a response message of `bytes` bytes. The returned function sends a piece, and says whether more fit. */
  beginInPieces(bytes: number): (piece: Uint8Array) => boolean {
    const send = (piece: Uint8Array): boolean => this.isOver || this.#writeBytes(piece, false);
    const prefix = Buffer.alloc(PREFIX_BYTES);
    prefix.writeUInt32BE(bytes, 1);
    send(prefix);
    return send;
  }

  protected writePieces(pieces: readonly Uint8Array[]): void {
    const send = this.beginInPieces(pieces.reduce((sum, piece) => sum + piece.length, 0));
    for (const piece of pieces) send(piece);
  }

  protected finish(status: Status | null): void {
    this.#received?.clear();
    this.#received = null;
    this.#leaveLong();
    this.#countKept();
    if (!this.#stream.isClosed)
      this.connection.streams.end(this.#stream, trailersOf(status, this.#hasResponded));
  }

  #writeBytes(bytes: Uint8Array, mustCopy: boolean): boolean {
    const { streams, host } = this.connection;
    if (!this.#hasResponded) streams.respond(this.#stream, RESPONSE_HEADERS);
    this.#hasResponded = true;
    const canWrite = streams.write(this.#stream, bytes, mustCopy);
    host.sent(bytes.length);
    return canWrite;
  }

  /**
   * Returns whether the first message is complete, and sets `#wantedBytes`. A non-duplex call also waits for the end of
   * the stream. A message that is too large, or a second one that is not allowed, cancels the call.
   */
  #hasMessage(received: ByteQueue): boolean {
    this.#wantedBytes = PREFIX_BYTES;
    if (received.length < PREFIX_BYTES) return false;
    const length = received.view().readUInt32BE(1);
    if (!this.#fits(length)) return false;
    this.#wantedBytes += length;
    if (this.method.kind === "duplex") return received.length >= this.#wantedBytes;
    if (received.length > this.#wantedBytes) {
      this.cancel(SECOND_REQUEST);
      return false;
    }
    if (received.length < this.#wantedBytes) return false;
    // Without any window, a client could hold back even the empty frame that ends its request.
    this.connection.streams.grant(this.#stream, 1);
    return this.#stream.hasRequestEnded;
  }

  #dispatchFirstMessage(received: ByteQueue): void {
    const bytes = received.view().subarray(0, this.#wantedBytes);
    received.drop(bytes.length);
    if (this.#isLong && bytes.length > this.connection.shared.limits.http2.windowBytes)
      this.connection.longMessageArrived();
    this.#leaveLong();
    // Only a duplex call has further messages, so any other call drops its buffer.
    if (this.method.kind === "duplex") this.connection.worked(MESSAGE_WORK_BYTES);
    else this.#received = null;
    this.#decodeAndDispatch(bytes[0] as number, bytes.subarray(PREFIX_BYTES));
  }

  /** Returns whether a message of this size is allowed, and cancels the call if not. */
  #fits(bytes: number): boolean {
    const { messageBytes } = this.connection.shared.limits;
    if (bytes > messageBytes) this.cancel(messageTooLarge(bytes, messageBytes));
    return bytes <= messageBytes;
  }

  #decodeAndDispatch(flag: number, packed: Buffer): void {
    const { limits } = this.connection.shared;
    let bytes = packed;
    let request: unknown;
    try {
      if (flag !== 0) {
        bytes = decompressed(packed, flag, this.metadata("grpc-encoding"), limits.messageBytes);
        this.connection.worked(bytes.length);
      }
      request = decode(this.method.request, bytes, limits.decode);
    } catch (error) {
      this.#cancelUndecodable(error);
      return;
    }
    this.dispatch(request, bytes.length);
  }

  #cancelUndecodable(error: unknown): void {
    if (error instanceof WireError) {
      this.cancel({ code: STATUS.internal, message: `grpc: error unmarshalling request: ${error.message}` });
      return;
    }
    if (!(error instanceof StatusError)) throw error;
    // A failed decompression may have produced up to the limit.
    this.connection.worked(this.connection.shared.limits.messageBytes);
    this.cancel(error);
  }

  /** Grants the window that the next message needs. One that exceeds the usual window must be admitted first. */
  #grantWindow(): void {
    const { streams, longMessages, shared, isTight } = this.connection;
    // A duplex call keeps the usual window, so that a burst does not slow the renewals.
    const windowBytes =
      isTight && this.method.kind !== "duplex" ? TIGHT_WINDOW_BYTES : shared.limits.http2.windowBytes;
    const missingBytes = this.#wantedBytes - (this.#received?.length ?? 0);
    if (this.#wantedBytes <= windowBytes) {
      const { receiveWindow } = this.#stream;
      const isMostlyUsed = 2 * receiveWindow < windowBytes;
      if (receiveWindow < missingBytes || isMostlyUsed) streams.grant(this.#stream, windowBytes);
      return;
    }
    this.#isLong = true;
    if (longMessages.admits(this, this.#wantedBytes)) streams.grant(this.#stream, missingBytes);
  }

  #leaveLong(): void {
    if (!this.#isLong) return;
    this.#isLong = false;
    this.connection.longMessages.leave(this);
  }

  #countKept(): void {
    const headerBytes = Math.max(0, this.#head.bytes - USUAL_HEADER_BYTES);
    const bytes = this.isOver ? 0 : headerBytes + (this.#received?.capacity ?? 0);
    if (bytes === this.#keptBytes) return;
    const addedBytes = bytes - this.#keptBytes;
    this.#keptBytes = bytes;
    this.connection.buffered(addedBytes);
  }
}

/** Decompresses a message. @throws {StatusError} with grpc-go's error messages, which clients expect. */
function decompressed(bytes: Buffer, flag: number, encoding: string | null, bytesMax: number): Buffer {
  if (flag !== 1) throw failure(STATUS.internal, `received unexpected payload format ${flag}`);
  if (encoding === null || encoding === "identity")
    throw failure(STATUS.internal, "compressed flag set with identity or empty encoding");
  if (encoding !== "gzip")
    throw failure(STATUS.unimplemented, `Decompressor is not installed for grpc-encoding "${encoding}"`);
  try {
    return gunzipSync(bytes, { maxOutputLength: bytesMax });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ERR_BUFFER_TOO_LARGE")
      throw failure(
        STATUS.resourceExhausted,
        `received message after decompression larger than max ${bytesMax}`,
      );
    throw failure(STATUS.internal, `failed to decompress the received message: ${(error as Error).message}`);
  }
}

function failure(code: number, text: string): StatusError {
  return new StatusError({ code, message: `grpc: ${text}` });
}
