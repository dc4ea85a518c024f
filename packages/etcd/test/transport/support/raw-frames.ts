import { connect } from "node:net";
import type { Socket } from "node:net";
import { until } from "@raftkv/kit";
import { FLAG, FRAME, PREFACE } from "../../../dist/http2/frames.js";
import { encodeHeaders } from "../../../dist/http2/header-encoder.js";

export { FLAG, FRAME };

export interface RawFrame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Buffer;
}

/** Builds an HTTP/2 frame. A string payload is in hex. */
export function frame(type: number, flags: number, id: number, payload: Buffer | string = ""): Buffer {
  const bytes = typeof payload === "string" ? Buffer.from(payload, "hex") : payload;
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, 0);
  head.writeUIntBE(bytes.length, 0, 3);
  head.writeUInt32BE(id, 5);
  return Buffer.concat([head, bytes]);
}

export function headers(id: number, { path }: { readonly path: string }): Buffer {
  const fields = { ":method": "POST", ":scheme": "http", ":path": path, "content-type": "application/grpc" };
  return frame(FRAME.headers, FLAG.endHeaders, id, encodeHeaders(fields));
}

/** A whole call with an empty request. */
export function emptyCall(id: number, method: { readonly path: string }): Buffer {
  return Buffer.concat([headers(id, method), frame(FRAME.data, FLAG.endStream, id, "0000000000")]);
}

export const HELLO = Buffer.concat([PREFACE, frame(FRAME.settings, 0, 0)]);

/** A client that sends only what the test tells it to. */
export class RawClient {
  readonly socket: Socket;
  readonly frames: RawFrame[] = [];
  readonly closed: Promise<unknown>;
  #pings = 0;

  constructor(address: { readonly host: string; readonly port: number }, first: Buffer = HELLO) {
    this.socket = connect({ ...address, noDelay: true }).on("error", () => undefined);
    this.closed = new Promise((resolve) => this.socket.once("close", resolve));
    let bytes = Buffer.alloc(0);
    this.socket.on("data", (chunk: Buffer) => {
      bytes = Buffer.concat([bytes, chunk]);
      while (bytes.length >= 9 && bytes.length >= 9 + bytes.readUIntBE(0, 3)) {
        const payload = bytes.subarray(9, 9 + bytes.readUIntBE(0, 3));
        this.frames.push({
          type: bytes.readUInt8(3),
          flags: bytes.readUInt8(4),
          id: bytes.readUInt32BE(5),
          payload,
        });
        bytes = bytes.subarray(9 + payload.length);
      }
    });
    this.socket.write(first);
  }

  of(type: number): RawFrame[] {
    return this.frames.filter((found) => found.type === type);
  }

  /** Resolves when the node has handled these frames, and all that it had sent until then is read. */
  async exchange(...frames: Buffer[]): Promise<void> {
    const mark = Buffer.from(String((this.#pings += 1)).padStart(8));
    this.socket.write(Buffer.concat([...frames, frame(FRAME.ping, 0, 0, mark)]));
    const isAnswered = (): boolean => this.of(FRAME.ping).some(({ payload }) => payload.equals(mark));
    await until("the ping is answered", () => isAnswered() || this.socket.destroyed);
    if (!isAnswered()) throw new Error("the connection has ended");
  }

  /** Sends frames that are to end the connection, and gives the code and the text of its GOAWAY. */
  async endedBy(...frames: Buffer[]): Promise<string> {
    const answer = await this.exchange(...frames).then(
      () => "it goes on",
      () => "it was cut",
    );
    const [{ payload } = { payload: null }] = this.of(FRAME.goAway);
    return payload === null ? answer : `${payload.readUInt32BE(4)} ${payload.toString("latin1", 8)}`;
  }
}
