import type { IncomingMessage, ServerResponse } from "node:http";
import { JsonError, JsonReader } from "@raftkv/node";
import { ServedCall } from "../calls/served-call.js";
import type { ServedConnection } from "../calls/served-connection.js";
import type { ServedRoute } from "../calls/served-route.js";
import { STATUS, messageTooLarge } from "../wire/status.js";
import type { Status } from "../wire/status.js";
import { encodeBorrowed } from "../wire/encode.js";
import { WireError } from "../wire/schema.js";
import { fromJson } from "./from-json.js";
import { JSON_TYPE, answerError, answerJson, httpStatusOf, streamError } from "./json-errors.js";
import { JsonPieces } from "./json-pieces.js";
import { toJson } from "./to-json.js";

/** The CPU cost of one JSON byte and of one message, for throttling. The unit is the cost of one protobuf byte. */
const WORK_OF_BYTE = 4;
const MESSAGE_WORK_BYTES = 1024;
/** A JSON request may be this many times as large as the protobuf limit. Base64 alone adds a third. */
const JSON_FACTOR = 2;

/** The parts of an HTTP/1.1 or HTTP/2 connection that a gateway call uses. */
export interface GatewayCarrier extends ServedConnection {
  /** Records that body bytes arrived, and the cost of processing them. */
  bodyReceived(bytes: number, workBytes: number): void;
  /** Resumes the request's body if `isWanted`, and pauses it otherwise. */
  read(request: IncomingMessage, isWanted: boolean): void;
}

/** A JSON gateway call. On a stream, the requests are consecutive JSON objects and each response is one line. */
export class GatewayCall extends ServedCall {
  readonly connection: GatewayCarrier;
  readonly isGateway = true;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #reader: JsonReader;
  #hasBodyEnded = false;
  #wantsRequests = true;
  /** Whether a response in pieces is incomplete, so that no error can follow it. */
  #isMidResponse = false;

  constructor(
    connection: GatewayCarrier,
    request: IncomingMessage,
    response: ServerResponse,
    served: ServedRoute,
    deadlineMs: number,
  ) {
    super(served, deadlineMs);
    this.connection = connection;
    this.#request = request;
    this.#response = response;
    this.#reader = new JsonReader(connection.shared.limits.decode);
  }

  get unsentBytes(): number {
    return this.#response.writableLength;
  }

  get keptBytes(): number {
    return this.#reader.keptBytes;
  }

  /** Whether the server is waiting for more of the body. The idle time between a stream's messages does not count. */
  get isAwaitingBytes(): boolean {
    if (this.#hasBodyEnded || this.#request.isPaused()) return false;
    return this.method.kind !== "duplex" || this.#reader.length > 0;
  }

  metadata(name: string): string | null {
    const { headers } = this.#request;
    const value =
      headers[`grpc-metadata-${name}`] ?? (name === "authorization" ? headers.authorization : undefined);
    return typeof value === "string" ? value : null;
  }

  start(): void {
    this.#response.on("drain", () => this.drained());
    this.#request.on("data", (chunk: Buffer) => {
      if (this.#wantsRequests) this.#reader.append(chunk);
      this.connection.bodyReceived(chunk.length, (this.#wantsRequests ? WORK_OF_BYTE : 1) * chunk.length);
      this.pump();
    });
    this.#request.on("end", () => {
      this.#hasBodyEnded = true;
      this.pump();
    });
    this.open();
  }

  /** Dispatches the buffered requests, and pauses the body while one of them has to wait. */
  pump(): void {
    let isWaiting: boolean;
    try {
      isWaiting = this.#wantsRequests ? this.#dispatchAll() : false;
    } catch (error) {
      if (!(error instanceof WireError || error instanceof JsonError)) throw error;
      this.cancel({ code: STATUS.invalidArgument, message: error.message });
      isWaiting = false;
    }
    this.connection.read(this.#request, !isWaiting);
  }

  /** Begins a response of `bytes` protobuf bytes. The result sends a piece as JSON, and returns whether more fits. */
  beginInPieces(bytes: number): (piece: Uint8Array) => boolean {
    const json = new JsonPieces(this.method.response, bytes);
    if (!this.isOver && !this.#response.headersSent) this.#response.writeHead(200, JSON_TYPE);
    const [before, after] = this.method.kind === "unary" ? ["", ""] : ['{"result":', "}\n"];
    let sent = 0;
    return (piece) => {
      if (this.isOver) return true;
      const text =
        (sent === 0 ? before : "") + json.next(piece) + (sent + piece.length === bytes ? after : "");
      sent += piece.length;
      this.#isMidResponse = sent < bytes;
      const canWrite = this.#response.write(text);
      this.connection.host.sent(text.length);
      return canWrite;
    };
  }

  protected write(response: unknown): boolean {
    const json = toJson(this.method.response, response);
    let canWrite = true;
    if (this.method.kind === "unary") answerJson(this.#response, 200, json);
    else {
      if (!this.#response.headersSent) this.#response.writeHead(200, JSON_TYPE);
      canWrite = this.#response.write(`{"result":${json}}\n`);
    }
    this.connection.host.sent(json.length);
    return canWrite;
  }

  protected writePieces(pieces: readonly Uint8Array[]): void {
    this.write(Buffer.concat(pieces));
  }

  protected finish(status: Status | null): void {
    this.#stopReading();
    // Discard the rest of the body, or a client that is still sending would never see the response.
    this.connection.read(this.#request, true);
    const response = this.#response;
    if (response.writableEnded || this.connection.socket.destroyed) return;
    if (status !== null && (this.method.kind === "unary" || this.#isMidResponse)) {
      // Once the headers are sent, the only way to signal an error is to abort the response.
      if (response.headersSent) response.destroy();
      else answerError(response, status);
    } else {
      if (!response.headersSent) response.writeHead(status === null ? 200 : httpStatusOf(status), JSON_TYPE);
      response.end(status === null ? "" : streamError(status));
    }
  }

  /** Dispatches the complete requests. Returns true if a request still has to wait. @throws {WireError | JsonError} */
  #dispatchAll(): boolean {
    const isDuplex = this.method.kind === "duplex";
    while (this.#wantsRequests && this.#hasRequest()) {
      if (!this.mayDispatch()) return true;
      const json = this.#reader.take();
      if (!isDuplex) this.#stopReading();
      this.#dispatchJson(json);
    }
    if (!this.#wantsRequests || !this.#hasBodyEnded) return false;
    // The body has ended. That ends a duplex call's requests. Any other call has had none, and gets an empty one.
    if (this.#reader.length > 0) throw new WireError("unexpected EOF");
    if (!isDuplex && !this.mayDispatch()) return true;
    this.#stopReading();
    if (isDuplex) this.requestsEnded();
    else this.#dispatchJson({});
    return false;
  }

  #hasRequest(): boolean {
    const hasObject = this.#reader.hasObject();
    const bytesMax = JSON_FACTOR * this.connection.shared.limits.messageBytes;
    const declaredBytes =
      this.method.kind === "duplex" ? 0 : Number(this.#request.headers["content-length"] ?? 0);
    const bytes = Math.max(declaredBytes, this.#reader.objectBytes);
    if (bytes <= bytesMax) return hasObject;
    this.cancel(messageTooLarge(bytes, bytesMax));
    return false;
  }

  #dispatchJson(json: unknown): void {
    const { messageBytes } = this.connection.shared.limits;
    const request = fromJson(this.method.request, json);
    const bytes = encodeBorrowed(this.method.request, request, 0).length;
    this.connection.worked(MESSAGE_WORK_BYTES);
    if (bytes > messageBytes) this.cancel(messageTooLarge(bytes, messageBytes));
    else this.dispatch(request, bytes);
  }

  #stopReading(): void {
    this.#wantsRequests = false;
    this.#reader.clear();
  }
}
