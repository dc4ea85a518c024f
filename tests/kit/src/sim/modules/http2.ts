// Stands in for the client of node:http2, as far as `GrpcClient` uses it. The server's side is raftkv's own code.
// This client opens its own windows fully, and obeys the server's.
import { EventEmitter } from "node:events";
import { Socket } from "../system/socket.js";

export const constants = { NGHTTP2_CANCEL: 8 };

const PREFACE = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 };
const FLAG = { endStream: 1, ack: 1, endHeaders: 4 };
const HEAD_BYTES = 9;
const FRAME_BYTES_MAX = 16_384;
const INITIAL_WINDOW_SIZE = 4;
const WINDOW_BYTES = 2 ** 30;
const FIRST_WINDOW_BYTES = 65_535;
const EMPTY = Buffer.alloc(0);

type Headers = Readonly<Record<string, string>>;

class Session extends EventEmitter {
  destroyed = false;
  /** True once the server has sent GOAWAY. */
  closed = false;
  readonly streams = new Map<number, Stream>();
  streamWindow = FIRST_WINDOW_BYTES;
  window = FIRST_WINDOW_BYTES;
  /** The streams with data to send. */
  readonly sending = new Set<Stream>();
  readonly #socket: Socket;
  #unsent: Buffer[] = [PREFACE];
  #unparsed: Buffer = EMPTY;
  #nextId = 1;

  constructor({ hostname, port }: URL) {
    super();
    this.#socket = Socket.connect(hostname, Number(port));
    this.#socket.lane = "client";
    this.#socket.on("connect", () => {
      (this.#socket.peer as Socket).lane = "client";
      this.#flush();
    });
    this.#socket.on("data", (bytes: Buffer) => this.#parse(bytes));
    this.#socket.on("error", (error: Error) => this.destroy(error)).on("close", () => this.destroy());
    this.send(FRAME.settings, 0, 0, Buffer.concat([Buffer.of(0, INITIAL_WINDOW_SIZE), word(WINDOW_BYTES)]));
    this.send(FRAME.windowUpdate, 0, 0, word(WINDOW_BYTES));
  }

  request(headers: Headers, { signal }: { readonly signal?: AbortSignal }): Stream {
    const stream = new Stream(this, this.#nextId);
    this.streams.set(this.#nextId, stream);
    const block = encodeHeaders({ ":scheme": "http", ":authority": this.#socket.remoteAddress, ...headers });
    this.send(FRAME.headers, FLAG.endHeaders, this.#nextId, block);
    this.#nextId += 2;
    signal?.addEventListener("abort", () =>
      stream.destroy(Object.assign(new Error("The operation was aborted"), { name: "AbortError" })),
    );
    return stream;
  }

  /** The frames of one callback leave in one packet. */
  send(type: number, flags: number, streamId: number, payload: Buffer = EMPTY): void {
    if (this.#unsent.length === 0) process.nextTick(() => this.#flush());
    this.#unsent.push(word(payload.length * 256 + type), Buffer.of(flags), word(streamId), payload);
  }

  /** The streams take turns frame by frame, as those of real clients do. */
  sendData(): void {
    for (let ready = [...this.sending]; ready.length > 0;)
      ready = ready.filter((stream) => stream.sendFrame());
  }

  destroy(error = new Error("the connection has closed")): void {
    this.destroyed = true;
    this.#socket.destroy();
    for (const stream of this.streams.values()) stream.finish(error);
  }

  #flush(): void {
    this.#socket.write(Buffer.concat(this.#unsent));
    this.#unsent = [];
  }

  #parse(packet: Buffer): void {
    const bytes = Buffer.concat([this.#unparsed, packet]);
    let at = 0;
    while (at + HEAD_BYTES <= bytes.length) {
      const end = at + HEAD_BYTES + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      const [type, flags, id] = [
        bytes.readUInt8(at + 3),
        bytes.readUInt8(at + 4),
        bytes.readUInt32BE(at + 5),
      ];
      const payload = bytes.subarray(at + HEAD_BYTES, end);
      if (id === 0) this.#control(type, flags, payload);
      else this.streams.get(id)?.received(type, flags, payload);
      at = end;
    }
    this.#unparsed = bytes.subarray(at);
    this.sendData();
  }

  #control(type: number, flags: number, payload: Buffer): void {
    if (type === FRAME.settings && flags !== FLAG.ack) {
      for (let at = 0; at < payload.length; at += 6)
        if (payload.readUInt16BE(at) === INITIAL_WINDOW_SIZE)
          this.streamWindow = payload.readUInt32BE(at + 2);
      this.send(type, FLAG.ack, 0);
    } else if (type === FRAME.windowUpdate) this.window += payload.readUInt32BE(0);
    else if (type === FRAME.ping) this.send(type, FLAG.ack, 0, payload);
    else if (type === FRAME.goAway) {
      this.closed = true;
      for (const [id, stream] of this.streams)
        if (id > payload.readUInt32BE(0))
          stream.finish(new Error("Stream closed with error code NGHTTP2_REFUSED_STREAM"));
    }
  }
}

class Stream extends EventEmitter {
  writable = true;
  readonly #session: Session;
  readonly #id: number;
  readonly #chunks: Buffer[] = [];
  #unsent: Buffer = EMPTY;
  /** The window updates received, less the bytes sent. */
  #credit = 0;
  #hasResponse = false;
  #isFinished = false;
  #wake = (): void => undefined;

  constructor(session: Session, id: number) {
    super();
    this.#session = session;
    this.#id = id;
  }

  write(bytes: Buffer): void {
    this.#unsent = Buffer.concat([this.#unsent, bytes]);
    this.#session.sending.add(this);
    this.sendFrame();
    if (this.#unsent.length > 0) process.nextTick(() => this.#session.sendData());
  }

  /** Returns whether a frame could be sent. */
  sendFrame(): boolean {
    const session = this.#session;
    const bytes = Math.min(
      this.#unsent.length,
      FRAME_BYTES_MAX,
      session.window,
      session.streamWindow + this.#credit,
    );
    if (bytes <= 0) return false;
    const isLast = bytes === this.#unsent.length;
    session.send(
      FRAME.data,
      isLast && !this.writable ? FLAG.endStream : 0,
      this.#id,
      this.#unsent.subarray(0, bytes),
    );
    this.#unsent = this.#unsent.subarray(bytes);
    this.#credit -= bytes;
    session.window -= bytes;
    if (isLast) session.sending.delete(this);
    return true;
  }

  end(): void {
    if (this.writable && this.#unsent.length === 0) this.#session.send(FRAME.data, FLAG.endStream, this.#id);
    this.writable = false;
  }

  close(): void {
    this.destroy();
  }

  destroy(error?: Error): void {
    if (!this.#isFinished) this.#session.send(FRAME.reset, 0, this.#id, word(constants.NGHTTP2_CANCEL));
    this.finish(error);
  }

  finish(error?: Error): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    this.writable = false;
    this.#session.streams.delete(this.#id);
    this.#session.sending.delete(this);
    if (error !== undefined) this.emit("error", error);
    this.#wake();
  }

  received(type: number, flags: number, payload: Buffer): void {
    if (type === FRAME.data) this.#chunks.push(payload);
    else if (type === FRAME.windowUpdate) this.#credit += payload.readUInt32BE(0);
    else if (type === FRAME.headers) {
      this.emit(this.#hasResponse ? "trailers" : "response", decodeHeaders(payload));
      this.#hasResponse = true;
    } else if (type === FRAME.reset)
      this.finish(new Error(`Stream closed with error code ${payload.readUInt32BE(0)}`));
    if ((flags & FLAG.endStream) !== 0) this.finish();
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer> {
    for (;;) {
      const chunk = this.#chunks.shift();
      if (chunk !== undefined) yield chunk;
      else if (this.#isFinished) return;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }
}

export function connect(url: string): Session {
  return new Session(new URL(url));
}

function word(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Writes every header as a literal that stays out of the table (RFC 7541, 6.2.2). */
function encodeHeaders(headers: Headers): Buffer {
  const literal = (text: string): number[] => {
    const length = [Math.min(text.length, 0x7f)];
    for (let left = text.length - 0x7f; left >= 0; left = left < 0x80 ? -1 : left >> 7)
      length.push(left < 0x80 ? left : 0x80 | (left & 0x7f));
    return [...length, ...Buffer.from(text, "latin1")];
  };
  return Buffer.from(
    Object.entries(headers).flatMap(([name, value]) => [0, ...literal(name), ...literal(value)]),
  );
}

/** Returns the headers whose names are spelled out, as gRPC's are. The server uses only the static table, and no Huffman code. */
function decodeHeaders(block: Buffer): Headers {
  const headers: Record<string, string> = {};
  let at = 0;
  const integer = (mask: number): number => {
    let value = block.readUInt8(at++) & mask;
    for (let shift = 0, isLonger = value === mask; isLonger; shift += 7) {
      isLonger = block.readUInt8(at) >= 0x80;
      value += (block.readUInt8(at++) & 0x7f) << shift;
    }
    return value;
  };
  const literal = (): string => {
    const length = integer(0x7f);
    return block.toString("latin1", at, (at += length));
  };
  while (at < block.length) {
    if (block.readUInt8(at) >= 0x80) integer(0x7f);
    else if (integer(0x0f) === 0) headers[literal()] = literal();
    else literal();
  }
  return headers;
}
