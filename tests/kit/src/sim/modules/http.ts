// Stands in for node:http. It understands only the request that opens a WebSocket.
import { EventEmitter } from "node:events";
import { systemError } from "../system/errors.js";
import type { Machine } from "../system/machine.js";
import { Socket } from "../system/socket.js";
import { currentProcess } from "../system/world.js";

export { STATUS_CODES } from "node:http";

export class IncomingMessage {
  readonly socket: Socket;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;

  constructor(socket: Socket, head: Buffer) {
    const [first = "", ...lines] = head.toString("latin1").trim().split("\r\n");
    this.socket = socket;
    this.url = first.split(" ")[1] ?? "";
    this.headers = Object.fromEntries(lines.map((line) => line.split(": ") as [string, string]));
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

  listen(port: number, _host: string, onListening: () => void): void {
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
    this.#owner.post(() => {
      if (!this.#owner.resources.has(this)) socket.destroy();
      else this.emit("connection", socket.on("error", () => undefined).resume());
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
      this.emit("upgrade", new IncomingMessage(socket, head), socket, Buffer.alloc(0));
    });
  }
}

export function createServer(): Server {
  return new Server();
}
