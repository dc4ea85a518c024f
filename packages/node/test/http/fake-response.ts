import { EventEmitter } from "node:events";

/** Stands in for Node's `ServerResponse`, and records what is sent. */
export class FakeResponse extends EventEmitter {
  readonly req: { readonly socket: EventEmitter };
  readonly headers: Record<string, unknown> = {};
  readonly pieces: Uint8Array[] = [];
  /** Resolves once the response has ended or was destroyed. */
  readonly closed = new Promise<void>((resolve) => this.once("close", resolve));
  status = 0;
  headersSent = false;
  writableEnded = false;
  destroyed = false;
  /** While true, `write` asks its caller to wait for a "drain" event. */
  isFull = false;
  writableLength = 0;

  constructor(socket = new EventEmitter()) {
    super();
    this.req = { socket };
  }

  get text(): string {
    return Buffer.concat(this.pieces).toString();
  }

  setHeader(name: string, value: unknown): void {
    this.headers[name] = value;
  }

  writeHead(status: number, headers: object = {}): this {
    if (this.headersSent) throw new Error("the headers are already sent");
    Object.assign(this.headers, headers);
    return Object.assign(this, { status, headersSent: true });
  }

  write(bytes: Uint8Array): boolean {
    this.pieces.push(bytes);
    return !this.isFull;
  }

  end(body?: string | Uint8Array): void {
    if (body !== undefined) this.pieces.push(typeof body === "string" ? Buffer.from(body) : body);
    this.writableEnded = true;
    this.emit("close");
  }

  destroy(): void {
    this.destroyed = true;
    this.emit("close");
  }
}
