import { EventEmitter } from "node:events";
import { isIP } from "node:net";
import { crc32 } from "node:zlib";
import { lookup as systemLookup } from "../modules/dns.js";
import { systemError } from "./errors.js";
import type { Machine } from "./machine.js";
import type { Process } from "./process.js";
import { currentProcess } from "./world.js";

/** Node.js reads about this much from a socket in one callback. */
const READ_BYTES = 64 * 1024;
/** A write arrives in one piece, except over the thin link. */
const PIECE_BYTES = 16 * 1024;

type Packet = Buffer | "connect" | "connected" | "refused" | "end" | "reset";

/** One end of a TCP connection, with the part of `net.Socket` that raftkv uses. */
export class Socket extends EventEmitter {
  readonly owner: Process;
  /** During a lookup, this is the owner's own machine. */
  remote: Machine;
  readonly localPort: number;
  readonly remotePort: number;
  /** The kind of connection, which faults can single out. It is null until the first message reveals it. */
  lane: string | null = null;
  peer: Socket | null = null;
  destroyed = false;
  writable = true;
  bytesRead = 0;
  bytesWritten = 0;
  writableLength = 0;
  /** The packets on their way to the peer. The first `#arrived` of them are there unless the link is cut. */
  #sent: Packet[] = [];
  #arrived = 0;
  #lastArrivalMs = 0;
  #received: Packet[] = [];
  /** The writes that do not fit into the window yet. `end` is the value of `bytesWritten` after the write. */
  #blocked: { readonly end: number; readonly bytes: number; readonly done: (() => void) | undefined }[] = [];
  #isReadDue = false;
  #isPaused = false;

  constructor(owner: Process, remote: Machine, localPort: number, remotePort: number) {
    super();
    this.owner = owner;
    this.remote = remote;
    this.localPort = localPort;
    this.remotePort = remotePort;
    owner.resources.add(this);
    owner.world.network.sockets.add(this);
  }

  /** Opens a connection from the current process. The socket emits "connect" or "error". */
  static connect(host: string, port: number, lookup = systemLookup): Socket {
    const owner = currentProcess();
    const { network } = owner.world;
    const socket = new Socket(owner, owner.machine, network.newPort(), port);
    const dial = (address = ""): void => {
      const remote = network.machines.get(address);
      if (remote === undefined) throw new Error(`the simulation has no machine at ${address}`);
      socket.remote = remote;
      socket.#send("connect");
    };
    if (isIP(host) !== 0) dial(host);
    else
      lookup(host, { all: true }, (error, [first]) => {
        if (error !== null) socket.destroy(error);
        else if (!socket.destroyed) dial(first?.address);
      });
    return socket;
  }

  get remoteAddress(): string {
    return this.remote.address;
  }

  get localAddress(): string {
    return this.owner.machine.address;
  }

  /** Node.js shows here how much of a write the kernel has yet to accept. */
  get _handle(): { readonly writeQueueSize: number } | null {
    const { network } = this.owner.world;
    if (network.thinRateOf(this) === null) return null;
    const accepted = (this.peer?.bytesRead ?? 0) + network.windowBytes;
    return { writeQueueSize: (this.#blocked[0]?.end ?? accepted) - accepted };
  }

  get isHeldBack(): boolean {
    return this.#arrived > 0;
  }

  write(data: Uint8Array | string, done?: () => void): boolean {
    if (!this.writable) return false;
    const bytes = Buffer.from(data);
    const { network } = this.owner.world;
    this.owner.world.trace(crc32(bytes));
    this.bytesWritten += bytes.length;
    let rest = bytes;
    for (; rest.length > PIECE_BYTES && network.thinRateOf(this) !== null; rest = rest.subarray(PIECE_BYTES))
      this.#send(rest.subarray(0, PIECE_BYTES));
    this.#send(rest);
    if (
      this.#blocked.length === 0 &&
      this.bytesWritten - (this.peer?.bytesRead ?? 0) <= network.windowBytes
    ) {
      if (done !== undefined) process.nextTick(done);
      return true;
    }
    this.#blocked.push({ end: this.bytesWritten, bytes: bytes.length, done });
    this.writableLength += bytes.length;
    return false;
  }

  end(data?: Uint8Array | string): this {
    if (!this.writable) return this;
    if (data !== undefined) this.write(data);
    this.writable = false;
    this.#send("end");
    process.nextTick(() => this.emit("finish"));
    return this;
  }

  destroy(error?: Error): this {
    if (this.destroyed) return this;
    this.#close();
    this.owner.post(() => {
      if (error !== undefined) this.emit("error", error);
      this.emit("close", error !== undefined);
    });
    return this;
  }

  /** Corking only saves system calls, so the writes stay separate packets. */
  cork(): void {}

  uncork(): void {}

  setNoDelay(): void {}

  pause(): this {
    this.#isPaused = true;
    return this;
  }

  resume(): this {
    this.#isPaused = false;
    this.#readSoon();
    return this;
  }

  unshift(bytes: Buffer): void {
    this.bytesRead -= bytes.length;
    this.#received.unshift(bytes);
    this.#readSoon();
  }

  /** Loses the packets on their way in both directions, and tells this end. The peer learns it when it next sends. */
  reset(): void {
    if (this.peer !== null) this.peer.#sent.fill("reset");
    this.#sent.fill("reset");
    this.#receive("reset");
  }

  processEnded(): void {
    if (this.owner.machine.isOn) return this.#close();
    this.destroyed = true;
    this.#sent.length = this.owner.random.below(this.#sent.length + 1);
  }

  /** Hands the packets that have arrived to the peer, unless the link is cut. */
  readonly deliver = (): void => {
    const { network } = this.owner.world;
    if (this.#arrived === 0 || network.isCut(this)) return;
    for (const packet of this.#sent.splice(0, this.#arrived)) {
      if (packet === "connect") this.#meetListener();
      else if (this.peer !== null) this.peer.#receive(packet);
    }
    this.#arrived = 0;
    if (this.destroyed && this.#sent.length === 0) network.sockets.delete(this);
  };

  #close(): void {
    // The bytes that the kernel has not accepted yet are lost with the socket.
    if (this.writable) this.#sent.length = Math.max(0, this.#sent.length - this.#blocked.length);
    this.#arrived = Math.min(this.#arrived, this.#sent.length);
    // Linux resets a connection that is closed with unread data.
    this.#send(this.#received.some((packet) => typeof packet !== "string") ? "reset" : "end");
    this.destroyed = true;
    this.writable = false;
    this.owner.resources.delete(this);
  }

  #send(packet: Packet): void {
    const { world } = this.owner;
    const { network } = world;
    const sendingMs =
      typeof packet === "string" ? 0 : packet.length / (network.thinRateOf(this) ?? network.bytesPerMs);
    const leftAtMs = Math.max(this.owner.nowMs, world.nowMs);
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, leftAtMs + network.travelMs(this)) + sendingMs;
    this.#sent.push(packet);
    world.at(this.#lastArrivalMs, this.#arrive);
  }

  readonly #arrive = (): void => {
    this.#arrived = Math.min(this.#arrived + 1, this.#sent.length);
    this.deliver();
  };

  #meetListener(): void {
    const listener = this.owner.world.network.listeners.get(`${this.remoteAddress}:${this.remotePort}`);
    this.peer = listener?.accept(this) ?? null;
    if (this.peer === null) return this.#receive("refused");
    this.peer.peer = this;
    this.peer.#send("connected");
  }

  #receive(packet: Packet): void {
    if (!this.destroyed) {
      this.#received.push(packet);
      this.#readSoon();
    } else if (typeof packet !== "string") {
      this.owner.world.network.sockets.add(this);
      this.#send("reset");
    }
  }

  #readSoon(): void {
    if (this.#isReadDue || this.#received.length === 0) return;
    // A paused socket still notices a reset, because its writes fail.
    if (this.#isPaused && !this.#received.includes("reset")) return;
    this.#isReadDue = true;
    this.owner.post(this.#read);
  }

  readonly #read = (): void => {
    this.#isReadDue = false;
    if (this.#isPaused && this.#received.includes("reset")) this.#received = ["reset"];
    const [first] = this.#received;
    if (this.destroyed || first === undefined || (this.#isPaused && first !== "reset")) return;
    if (typeof first === "string") {
      this.#received.shift();
      this.#signal(first);
    }
    const untilBytes = this.bytesRead + READ_BYTES;
    for (let next = this.#received[0]; typeof next === "object"; next = this.#received[0]) {
      if (this.destroyed || this.#isPaused || this.bytesRead >= untilBytes) break;
      this.#received.shift();
      this.bytesRead += next.length;
      this.emit("data", next);
    }
    if (this.peer !== null && this.peer.#blocked.length > 0) this.peer.owner.post(this.peer.#unblock);
    if (!this.destroyed) this.#readSoon();
  };

  #signal(packet: Exclude<Packet, Buffer>): void {
    const where = `${this.remoteAddress}:${this.remotePort}`;
    const handshakeError = this.owner.world.network.handshakeErrors.get(this.owner.machine);
    if (packet === "connected" && handshakeError !== undefined) this.destroy(handshakeError);
    else if (packet === "connected") this.emit("connect");
    else if (packet === "refused")
      this.destroy(Object.assign(systemError("ECONNREFUSED", where), { syscall: "connect" }));
    else if (packet === "reset") this.destroy(systemError("ECONNRESET", where));
    else {
      this.emit("end");
      this.destroy();
    }
  }

  readonly #unblock = (): void => {
    const accepted = (this.peer?.bytesRead ?? 0) + this.owner.world.network.windowBytes;
    for (
      let write = this.#blocked[0];
      write !== undefined && write.end <= accepted;
      write = this.#blocked[0]
    ) {
      if (this.destroyed) return;
      this.#blocked.shift();
      this.writableLength -= write.bytes;
      write.done?.();
      if (this.writableLength === 0) this.emit("drain");
    }
  };
}
