// Stands in for `ws`. The library itself rests on Node's streams, whose order of events differs between versions of Node.js.
import { EventEmitter } from "node:events";
import { PEER_PATH, decodePeerHello } from "@raftkv/protocol/peer";
import { Socket } from "../system/socket.js";
import type { Lookup } from "./dns.js";
import { setTimeout } from "./timers.js";

const [BINARY, CLOSE, PING, PONG] = [2, 8, 9, 10];
const [NO_STATUS, ABNORMAL] = [1005, 1006];
const CLOSE_TIMEOUT_MS = 30_000;
const MASK_BYTES = 4;
const EMPTY = Buffer.alloc(0);

interface Options {
  readonly headers?: Readonly<Record<string, string>>;
  readonly handshakeTimeout?: number;
  readonly lookup?: Lookup;
  readonly maxPayload?: number;
  readonly autoPong?: boolean;
}

export class WebSocket extends EventEmitter {
  static readonly CONNECTING = 0;
  static readonly OPEN = 1;
  static readonly CLOSING = 2;
  static readonly CLOSED = 3;
  readyState: number = WebSocket.CONNECTING;
  readonly #socket: Socket;
  readonly #options: Options;
  readonly #isClient: boolean;
  #wasOpen = false;
  /** The start of a frame whose rest comes with the next write. */
  #unfinished: Buffer | null = null;
  #handshakeError: Error | null = null;
  #closed: [code: number, reason: Buffer] = [ABNORMAL, EMPTY];

  /** A server passes the socket of an upgraded request instead of a URL. */
  constructor(target: string | Socket, options: Options) {
    super();
    this.#options = options;
    this.#isClient = typeof target === "string";
    this.#socket = typeof target === "string" ? this.#dial(new URL(target)) : target;
    this.#socket.on("error", (error: Error) => (this.#handshakeError ??= error));
    this.#socket.on("close", () => {
      this.readyState = WebSocket.CLOSED;
      if (!this.#wasOpen) this.emit("error", this.#handshakeError ?? hangUp());
      this.emit("close", ...this.#closed);
    });
    if (!this.#isClient) this.#open();
  }

  get bufferedAmount(): number {
    return this.#socket.writableLength;
  }

  send(data: Buffer): void {
    // A member's first message is its hello, which names the lane.
    if (this.#isClient && this.#socket.lane === null) this.#nameLane(decodePeerHello(data).lane);
    this.#write(BINARY, data);
  }

  ping(data: Buffer = EMPTY): void {
    this.#write(PING, data);
  }

  pong(data: Buffer = EMPTY): void {
    this.#write(PONG, data);
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(code = NO_STATUS, reason = ""): void {
    if (this.readyState === WebSocket.CONNECTING) this.terminate();
    if (this.readyState !== WebSocket.OPEN) return;
    this.#write(CLOSE, Buffer.concat([Buffer.of(code >> 8, code & 0xff), Buffer.from(reason)]));
    this.readyState = WebSocket.CLOSING;
    setTimeout(() => this.#socket.destroy(), CLOSE_TIMEOUT_MS);
  }

  terminate(): void {
    if (this.readyState === WebSocket.CLOSED) return;
    this.#handshakeError ??= new Error("WebSocket was closed before the connection was established");
    this.readyState = WebSocket.CLOSING;
    this.#socket.destroy();
  }

  #dial({ hostname, pathname, port }: URL): Socket {
    const { handshakeTimeout, headers = {}, lookup } = this.#options;
    const socket = Socket.connect(hostname, Number(port), lookup);
    // A node tells a WebSocket from a relayed page by this header, which `ws` always sends.
    const lines = Object.entries({ ...headers, "sec-websocket-key": "simulated" }).map(
      ([name, value]) => `${name.toLowerCase()}: ${value}\r\n`,
    );
    socket.once("connect", () => {
      if (pathname !== PEER_PATH) this.#nameLane("client");
      socket.write(`GET ${pathname} HTTP/1.1\r\n${lines.join("")}\r\n`);
    });
    socket.once("data", (head: Buffer) => {
      const [, status, statusMessage] = /^HTTP\/1\.1 (\d+) (.*)/.exec(head.toString("latin1")) ?? [];
      if (status !== "101") {
        this.emit("unexpected-response", socket, { statusCode: Number(status), statusMessage });
        return;
      }
      this.emit("upgrade", { socket });
      this.#open();
      this.emit("open");
    });
    if (handshakeTimeout !== undefined) {
      setTimeout(
        () => this.#wasOpen || socket.destroy(new Error("Opening handshake has timed out")),
        handshakeTimeout,
      );
    }
    return socket;
  }

  #nameLane(lane: string): void {
    this.#socket.lane = lane;
    if (this.#socket.peer !== null) this.#socket.peer.lane = lane;
  }

  #open(): void {
    this.#wasOpen = true;
    this.readyState = WebSocket.OPEN;
    this.#socket.on("data", (bytes: Buffer) => this.#parse(bytes));
  }

  #write(opcode: number, data: Buffer): void {
    if (this.readyState === WebSocket.CONNECTING)
      throw new Error("WebSocket is not open: readyState 0 (CONNECTING)");
    if (this.readyState !== WebSocket.OPEN) return;
    const lengthBytes = data.length < 126 ? 0 : 8;
    const head = Buffer.alloc(2 + lengthBytes + (this.#isClient ? MASK_BYTES : 0));
    head[0] = 0x80 | opcode;
    head[1] = (this.#isClient ? 0x80 : 0) | (lengthBytes === 0 ? data.length : 127);
    if (lengthBytes > 0) head.writeUInt32BE(data.length, 6);
    this.#socket.write(Buffer.concat([head, data]));
  }

  /** raftkv masks with zeros, so the payloads can be handed on as they are. */
  #parse(written: Buffer): void {
    const bytes = this.#unfinished === null ? written : Buffer.concat([this.#unfinished, written]);
    this.#unfinished = null;
    for (let at = 0; at < bytes.length;) {
      const opcode = (bytes[at] as number) & 0x0f;
      const second = bytes[at + 1] as number;
      const short = second & 0x7f;
      const from = at + (short < 126 ? 2 : short === 126 ? 4 : 10) + (second >= 0x80 ? MASK_BYTES : 0);
      // A packet may end inside the header.
      const length =
        from > bytes.length || short < 126
          ? short
          : short === 126
            ? bytes.readUInt16BE(at + 2)
            : bytes.readUInt32BE(at + 6);
      if (length > (this.#options.maxPayload ?? Infinity))
        throw new Error(`a WebSocket frame of ${length} bytes is too large`);
      if (from + length > bytes.length) {
        this.#unfinished = bytes.subarray(at);
        return;
      }
      at = from + length;
      this.#received(opcode, bytes.subarray(from, at));
    }
  }

  #received(opcode: number, data: Buffer): void {
    if (opcode === BINARY) this.emit("message", data, true);
    else if (opcode === PONG) this.emit("pong", data);
    else if (opcode === PING) {
      if (this.#options.autoPong !== false) this.pong(data);
      this.emit("ping", data);
    } else {
      this.#closed = [data.readUInt16BE(0), data.subarray(2)];
      this.close(this.#closed[0], this.#closed[1].toString());
      this.#socket.resume().end();
    }
  }
}

export class WebSocketServer {
  readonly clients = new Set<WebSocket>();
  readonly #options: Options;
  #isClosed = false;

  constructor(options: Options) {
    this.#options = options;
  }

  handleUpgrade(
    _request: object,
    socket: Socket,
    _head: Buffer,
    onOpen: (webSocket: WebSocket) => void,
  ): void {
    if (this.#isClosed) {
      socket.end("HTTP/1.1 503 Service Unavailable\r\n\r\n");
      return;
    }
    socket.write("HTTP/1.1 101 Switching Protocols\r\n\r\n");
    const webSocket = new WebSocket(socket, this.#options);
    this.clients.add(webSocket);
    webSocket.on("close", () => this.clients.delete(webSocket));
    onOpen(webSocket);
  }

  close(): void {
    this.#isClosed = true;
  }
}

function hangUp(): Error {
  return Object.assign(new Error("socket hang up"), { code: "ECONNRESET" });
}
