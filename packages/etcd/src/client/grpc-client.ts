import { connect, constants } from "node:http2";
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from "node:http2";
import type { SecureClientSessionOptions } from "node:http2";
import { STATUS, StatusError } from "../grpc/status.js";
import type { Status } from "../grpc/status.js";
import { decode, encode } from "../wire/index.js";
import type { Init, Method } from "../wire/index.js";

const HEAD_BYTES = 5;

export interface CallOptions {
  /** Headers, such as `hasleader` and `token`. */
  readonly metadata?: Readonly<Record<string, string>>;
  /** Cancels the call. */
  readonly signal?: AbortSignal;
}

/** A small gRPC client over `node:http2`, for one server. It does not connect again, and repeats nothing. */
export class GrpcClient {
  readonly #session: ClientHttp2Session;

  /** @param url `http://HOST:PORT` or `https://HOST:PORT`. */
  constructor(url: string, options: SecureClientSessionOptions = {}) {
    this.#session = connect(url, options);
    // Each call is told by its own stream.
    this.#session.on("error", () => undefined);
  }

  /** @throws {StatusError} with the code `unavailable` also when the connection fails. */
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

  /** Begins a call of any kind. @throws {StatusError} the connection has ended. */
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

  /** Ends all calls. */
  close(): void {
    this.#session.destroy();
  }
}

/** One call. Its responses are read by one loop, or by `next`; they end with a `StatusError` unless the call succeeded. */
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

  /** No more requests follow. */
  end(): void {
    this.#stream.end();
  }

  cancel(): void {
    this.#status ??= { code: STATUS.canceled, message: "the call was canceled" };
    this.#stream.close(constants.NGHTTP2_CANCEL);
    this.#stream.destroy();
  }

  /** Null behind the last one. */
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
        // The stream's own listener has noted the error.
        const { value: chunk } = await chunks.next().catch(() => ({ value: undefined }));
        if (chunk === undefined) break;
        unread.push(chunk);
        unreadBytes += chunk.length;
        if (unreadBytes < neededBytes) continue;
        let bytes = Buffer.concat(unread);
        while (bytes.length >= (neededBytes = sizeOfFirst(bytes))) {
          yield decode(this.#method.response, bytes.subarray(HEAD_BYTES, neededBytes));
          bytes = bytes.subarray(neededBytes);
        }
        [unread, unreadBytes] = [[bytes], bytes.length];
      }
      const status = this.#status ?? { code: STATUS.unavailable, message: "the call ended without a status" };
      if (status.code !== STATUS.ok) throw new StatusError(status);
      return undefined;
    } finally {
      this.cancel();
    }
  }
}

/** Of the first message with its head, as far as that is known. */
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
