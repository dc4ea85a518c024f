// Stands in for node:http. A connection carries one request in one piece: for a WebSocket, a page or a key.
import { EventEmitter } from "node:events";
import { Readable, Writable } from "node:stream";
import { systemError } from "../system/errors.js";
import type { Machine } from "../system/machine.js";
import { Socket } from "../system/socket.js";
import { currentProcess } from "../system/world.js";
import { lookup } from "./dns.js";

export { STATUS_CODES } from "node:http";
export { request } from "./http-client.js";

export class IncomingMessage extends Readable {
  readonly socket: Socket;
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly rawHeaders: readonly string[] = [];

  readonly #body: string;

  constructor(socket: Socket, request: Buffer) {
    super();
    const [head = "", body = ""] = request.toString("latin1").split("\r\n\r\n");
    const [first = "", ...lines] = head.trim().split("\r\n");
    this.#body = body;
    this.socket = socket;
    [this.method = "", this.url = ""] = first.split(" ");
    this.headers = Object.fromEntries(lines.map((line) => line.split(": ") as [string, string]));
  }

  override _read(): void {
    this.push(this.#body, "latin1");
    this.push(null);
  }
}

/** Sends its status and its body in one piece when it ends, and no headers. */
class ServerResponse extends Writable {
  readonly req: IncomingMessage;
  headersSent = false;
  #headers = "";
  #status = 200;
  readonly #body: Buffer[] = [];

  constructor(request: IncomingMessage) {
    super();
    this.req = request;
  }

  setHeader(): void {}

  /** The simulated response sends no header except `retry-after`. */
  writeHead(status: number, headers?: Readonly<Record<string, unknown>>): this {
    const wait = headers?.["retry-after"];
    this.#headers = typeof wait === "string" ? `retry-after: ${wait}\r\n` : "";
    this.#status = status;
    this.headersSent = true;
    return this;
  }

  override _write(piece: Buffer, _encoding: string, done: () => void): void {
    this.#body.push(Buffer.from(piece));
    done();
  }

  override _final(done: () => void): void {
    this.req.socket.end(
      Buffer.concat([Buffer.from(`HTTP/1.1 ${this.#status}\r\n${this.#headers}\r\n`), ...this.#body]),
    );
    done();
  }
}

class Server extends EventEmitter {
  readonly #owner = currentProcess();
  readonly machine: Machine = this.#owner.machine;
  /** The connections that have not sent their request yet. */
  readonly #waiting = new Set<Socket>();
  #port = 0;

  constructor() {
    super();
    this.on("connection", (socket: Socket) => this.#awaitRequest(socket));
  }

  listen(port: number, host: string, onListening: () => void): void {
    if (host.endsWith(".test"))
      return lookup(host, { all: true }, (error) =>
        error === null ? this.listen(port, "", onListening) : this.emit("error", error),
      );
    const { listeners } = this.#owner.world.network;
    this.#port = port;
    if (listeners.has(this.#key)) throw systemError("EADDRINUSE", this.#key);
    listeners.set(this.#key, this);
    this.#owner.resources.add(this);
    process.nextTick(onListening);
  }

  address(): object {
    return { address: this.machine.address, port: this.#port };
  }

  accept(remote: Socket): Socket {
    const socket = new Socket(this.#owner, remote.owner.machine, this.#port, remote.localPort).pause();
    // A connection can be reset while it waits to be accepted. Only the kernel knows it then, so no process fails.
    socket.on("error", () => undefined);
    this.#owner.post(() => {
      if (!this.#owner.resources.has(this)) socket.destroy();
      else this.emit("connection", socket.resume());
    });
    return socket;
  }

  close(onClosed?: () => void): void {
    if (this.#owner.resources.delete(this)) this.processEnded();
    if (onClosed !== undefined) this.#owner.post(onClosed);
  }

  closeAllConnections(): void {
    for (const socket of this.#waiting) socket.destroy();
  }

  processEnded(): void {
    this.#owner.world.network.listeners.delete(this.#key);
  }

  get #key(): string {
    return `${this.machine.address}:${this.#port}`;
  }

  #awaitRequest(socket: Socket): void {
    this.#waiting.add(socket);
    socket.once("close", () => this.#waiting.delete(socket));
    socket.once("data", (head: Buffer) => {
      this.#waiting.delete(socket);
      const request = new IncomingMessage(socket, head);
      if (request.headers["connection"] === "close")
        this.emit("request", request, new ServerResponse(request));
      else this.emit("upgrade", request, socket, Buffer.alloc(0));
    });
  }
}

export function createServer(): Server {
  return new Server();
}

export interface Page {
  readonly status: number;
  readonly text: string;
  readonly retryAfter?: string;
}

/** Sends a request from the current process. The names of the headers are in lower case. */
export function getPage(
  address: string,
  port: number,
  path: string,
  headers: Readonly<Record<string, string>>,
  method = "GET",
  body = "",
): Promise<Page> {
  const lines = Object.entries({ ...headers, connection: "close" }).map(
    ([name, value]) => `${name}: ${value}\r\n`,
  );
  const socket = Socket.connect(address, port);
  return new Promise((resolve, reject) => {
    socket.once("connect", () => socket.write(`${method} ${path} HTTP/1.1\r\n${lines.join("")}\r\n${body}`));
    socket.once("data", (bytes: Buffer) => {
      const [, status, text = ""] = /^HTTP\/1\.1 (\d+).*?\r\n\r\n(.*)$/s.exec(bytes.toString()) ?? [];
      const retryAfter = /\r\nretry-after: (\d+)\r\n/.exec(bytes.toString())?.[1];
      resolve({ status: Number(status), text, ...(retryAfter !== undefined && { retryAfter }) });
    });
    socket.on("error", reject).on("close", () => reject(new Error(`${path} was not answered`)));
  });
}
