import { connect } from "node:net";
import type { Socket } from "node:net";
import type { Target } from "../raw-socket.js";

export const TYPE = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  ping: 6,
  goAway: 7,
  window: 8,
  continuation: 9,
} as const;
export const END_STREAM = 1;
export const ACK = 1;
export const END_HEADERS = 4;

export function frame(
  type: number,
  flags: number,
  streamId: number,
  payload: Uint8Array = Buffer.alloc(0),
): Buffer {
  const bytes = Buffer.allocUnsafe(9 + payload.length);
  bytes.writeUIntBE(payload.length, 0, 3);
  bytes[3] = type;
  bytes[4] = flags;
  bytes.writeUInt32BE(streamId, 5);
  bytes.set(payload, 9);
  return bytes;
}

export function word(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function setting(id: number, value: number): Buffer {
  return frame(TYPE.settings, 0, 0, Buffer.concat([Buffer.of(0, id), word(value)]));
}

/** Encodes an HPACK literal header without indexing. The name and value must be shorter than 127 bytes. */
export function header(name: string, value: string): Buffer {
  return Buffer.from([0, name.length, ...Buffer.from(name), value.length, ...Buffer.from(value)]);
}

export function callHeaders(path: string): Buffer {
  const [post, http] = [0x83, 0x86];
  return Buffer.concat([
    Buffer.of(post, http),
    header(":path", path),
    header("content-type", "application/grpc"),
  ]);
}

/** Encodes a gRPC message. `length` may claim more bytes than there are. */
export function message(bytes: Buffer, length = bytes.length): Buffer {
  return Buffer.concat([Buffer.of(0), word(length), bytes]);
}

export const PREFACE = Buffer.concat([
  Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
  frame(TYPE.settings, 0, 0),
]);

/** An HTTP/2 connection that sends raw bytes. `ended` says how the node closed it, such as `GOAWAY 11` or `cut`. */
export class RawHttp2 {
  readonly socket: Socket;
  readonly ended: Promise<string>;
  onFrame: (type: number, flags: number, payload: Buffer) => void = () => undefined;
  #unread: Buffer = Buffer.alloc(0);
  #nextId = 1;

  constructor(target: Target) {
    let end = "cut";
    this.socket = connect({ ...target, noDelay: true }).on("error", () => undefined);
    this.ended = new Promise((resolve) => this.socket.once("close", () => resolve(end)));
    this.socket.on("data", (chunk: Buffer) => {
      let bytes = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
      while (bytes.length >= 9 && bytes.length >= 9 + bytes.readUIntBE(0, 3)) {
        const payload = bytes.subarray(9, 9 + bytes.readUIntBE(0, 3));
        if (bytes[3] === TYPE.goAway) end = `GOAWAY ${payload.readUInt32BE(4)}`;
        this.onFrame(bytes.readUInt8(3), bytes.readUInt8(4), payload);
        bytes = bytes.subarray(9 + payload.length);
      }
      this.#unread = bytes;
    });
    this.socket.write(PREFACE);
  }

  nextId(): number {
    return (this.#nextId += 2) - 2;
  }

  /** Resolves when the kernel has accepted the bytes, or with false if the connection is closed. */
  write(bytes: Buffer): Promise<boolean> {
    if (!this.socket.writable) return Promise.resolve(false);
    return new Promise((resolve) => this.socket.write(bytes, (error) => resolve(!error)));
  }
}
