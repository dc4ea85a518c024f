import { connect, constants } from "node:http2";
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from "node:http2";
import type { SecureClientSessionOptions } from "node:http2";
import { STATUS, StatusError } from "../wire/status.js";
import type { Status } from "../wire/status.js";
import { decode, encode } from "../wire/index.js";
import type { Init, Method } from "../wire/index.js";

/** Each gRPC message follows a head: one byte that flags compression, and the message's length as a big-endian u32. */
const HEAD_BYTES = 5;

export interface CallOptions {
  /** Request headers, such as `hasleader` and `token`. */
  readonly metadata?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
}

/** A small gRPC client for a single server, built on `node:http2`. It never reconnects or retries. */
export class GrpcClient {
  readonly #session: ClientHttp2Session;

  /** @param url `http://HOST:PORT` or `https://HOST:PORT`. */
  constructor(url: string, options: SecureClientSessionOptions = {}) {
    this.#session = connect(url, options);
    // Each call learns of the error through its own stream.
    this.#session.on("error", () => undefined);
  }

  /** Makes a unary call. @throws {StatusError} if the call fails; a connection failure has the code `unavailable`. */
  async call<Request, Response>(
    method: Method<Request, Response, "unary">,
    request: NoInfer<Init<Request>>,
    options: CallOptions = {},
  ): Promise<Response> {
    const stream = this.open(method, options);
    stream.send(request);
    stream.end();
    let answer: Response | null = null;
    for await (const response of stream) answer = response;
    if (answer === null)
      throw new StatusError({ code: STATUS.internal, message: "the call had no response" });
    return answer;
  }

  /** Starts a call of any kind. @throws {StatusError} if the connection is closed. */
  open<Request, Response>(
    method: Method<Request, Response>,
    { metadata, signal }: CallOptions = {},
  ): GrpcStream<Request, Response> {
    if (this.#session.destroyed || this.#session.closed)
      throw new StatusError({ code: STATUS.unavailable, message: "the connection has ended" });
    const headers = {
      ":method": "POST",
      ":path": method.path,
      "content-type": "application/grpc",
      te: "trailers",
    };
    const stream = this.#session.request({ ...headers, ...metadata }, signal === undefined ? {} : { signal });
    return new GrpcStream(method, stream);
  }

  close(): void {
    this.#session.destroy();
  }
}

/** One call. Read its responses with `for await` or `next`, which throw a `StatusError` if the call fails. */
export class GrpcStream<Request, Response> {
  readonly #method: Method<Request, Response>;
  readonly #stream: ClientHttp2Stream;
  readonly #responses = this.#read();
  #status: Status | null = null;

  constructor(method: Method<Request, Response>, stream: ClientHttp2Stream) {
    this.#method = method;
    this.#stream = stream;
    const note = (headers: IncomingHttpHeaders): void => {
      this.#status = statusIn(headers) ?? this.#status;
    };
    stream.on("response", note).on("trailers", note);
    stream.on("error", ({ message, name }: Error) => {
      this.#status ??= { code: name === "AbortError" ? STATUS.canceled : STATUS.unavailable, message };
    });
  }

  send(request: Init<Request>): void {
    const message = encode(this.#method.request, request);
    const head = Buffer.alloc(HEAD_BYTES);
    head.writeUInt32BE(message.length, 1);
    if (this.#stream.writable) this.#stream.write(Buffer.concat([head, message]));
  }

  end(): void {
    this.#stream.end();
  }

  cancel(): void {
    this.#status ??= { code: STATUS.canceled, message: "the call was canceled" };
    this.#stream.close(constants.NGHTTP2_CANCEL);
    this.#stream.destroy();
  }

  async next(): Promise<Response | null> {
    return (await this.#responses.next()).value ?? null;
  }

  [Symbol.asyncIterator](): AsyncGenerator<Response, undefined> {
    return this.#responses;
  }

  async *#read(): AsyncGenerator<Response, undefined> {
    const chunks = this.#stream[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>;
    let unread: Buffer[] = [];
    let unreadBytes = 0;
    let neededBytes = HEAD_BYTES;
    try {
      for (;;) {
        // A stream error just ends the loop. The error listener has recorded it in `#status`, which is thrown below.
        const { value: chunk } = await chunks.next().catch(() => ({ value: undefined }));
        if (chunk === undefined) break;
        unread.push(chunk);
        unreadBytes += chunk.length;
        if (unreadBytes < neededBytes) continue;
        let bytes = Buffer.concat(unread);
        neededBytes = sizeOfFirst(bytes);
        while (bytes.length >= neededBytes) {
          yield decode(this.#method.response, bytes.subarray(HEAD_BYTES, neededBytes));
          bytes = bytes.subarray(neededBytes);
          neededBytes = sizeOfFirst(bytes);
        }
        unread = [bytes];
        unreadBytes = bytes.length;
      }
      const status = this.#status ?? { code: STATUS.unavailable, message: "the call ended without a status" };
      if (status.code !== STATUS.ok) throw new StatusError(status);
      return undefined;
    } finally {
      this.cancel();
    }
  }
}

/** Returns the size of the first message with its head, or that of the head alone while it is incomplete. */
function sizeOfFirst(bytes: Buffer): number {
  return bytes.length < HEAD_BYTES ? HEAD_BYTES : HEAD_BYTES + bytes.readUInt32BE(1);
}

function statusIn({ "grpc-message": message = "", "grpc-status": code }: IncomingHttpHeaders): Status | null {
  if (code === undefined) return null;
  const escaped = /%([0-9A-Fa-f]{2})/g;
  const latin1 = String(message).replace(escaped, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );
  return { code: Number(code), message: Buffer.from(latin1, "latin1").toString() };
}
