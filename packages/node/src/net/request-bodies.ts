import type { IncomingMessage, ServerResponse } from "node:http";
import { ByteQueue } from "@raftkv/protocol";
import { overloaded } from "../base/refusals.js";
import type { ClientAddress } from "./client-address.js";
import type { MonitoredConnection } from "./connection-monitor.js";
import { JsonError, JsonReader } from "./json-reader.js";
import type { JsonLimits } from "./json-reader.js";
import type { ThrottledSocket } from "../scheduling/scheduler.js";

/** One sender's bodies may hold this part of `--max-partial-bytes`, so that they displace nobody else's. */
const SHARE_OF_SENDER = 1 / 4;

const CUT_OFF = { code: "INVALID_ARGUMENT", message: "the body was cut off" };

export interface BodyLimits extends JsonLimits {
  readonly bytes: number;
}

interface BodyRefusal {
  readonly code: string;
  readonly message: string;
}

export type BodyOutcome = { readonly json: object } | BodyRefusal;

type Host = Pick<ClientAddress, "monitored" | "received"> & {
  readonly limits: Pick<ClientAddress["limits"], "partialBytes">;
  readonly scheduler: Pick<ClientAddress["scheduler"], "received">;
};

/** Reads HTTP request bodies within the limits that the node applies to every client's frames (C5, C7). */
export class RequestBodies {
  readonly #host: Host;
  /** The bodies that are still arriving. Once a body is complete, its caller must account for its memory. */
  readonly #bySender = new Map<string, Set<Body>>();

  constructor(host: Host) {
    this.#host = host;
  }

  /**
   * Resolves with the body's JSON object, or with INVALID_ARGUMENT, TOO_LARGE or OVERLOADED. A refused body is read to
   * its end and dropped, because a browser shows no reply while it is still sending.
   */
  async read(response: ServerResponse, sender: string, limits: BodyLimits): Promise<BodyOutcome> {
    const body = new Body(response.req, limits.bytes, new JsonReader(limits));
    await this.#receive(response.req, sender, body);
    return body.json();
  }

  /** Resolves with the body as it is. One that announces too many bytes is refused at once. */
  async readBytes({ req }: ServerResponse, sender: string, bytesMax: number): Promise<Buffer | BodyRefusal> {
    const body = new Body(req, bytesMax, null);
    // Appending nothing runs the check of Content-Length.
    body.append(Buffer.alloc(0));
    if (body.refusal === null)
      await new Promise<void>((resolve) => {
        // An early answer over HTTP/2 resets the stream, which some clients report in place of the answer.
        if (req.httpVersionMajor === 1) body.onRefused = resolve;
        void this.#receive(req, sender, body).then(resolve);
      });
    return body.refusal ?? (req.readableEnded ? body.raw.view() : CUT_OFF);
  }

  async #receive(request: IncomingMessage, sender: string, body: Body): Promise<void> {
    const { limits: addressLimits, monitored, scheduler } = this.#host;
    const senderBodies = this.#bySender.get(sender) ?? new Set();
    this.#bySender.set(sender, senderBodies.add(body));
    monitored.add(body);
    request.on("data", (chunk: Buffer) => {
      body.append(chunk);
      let otherBodiesBytes = 0;
      for (const other of senderBodies) if (other !== body) otherBodiesBytes += other.partialBytes;
      // A sender's only body always fits (C2).
      if (
        otherBodiesBytes > 0 &&
        otherBodiesBytes + body.partialBytes > SHARE_OF_SENDER * addressLimits.partialBytes
      )
        body.drop("your unfinished requests use too much memory");
      this.#host.received(chunk.length);
      scheduler.received(body, chunk.length);
    });
    if (!request.destroyed)
      await new Promise((resolve) => request.once("end", resolve).once("close", resolve));
    monitored.delete(body);
    senderBodies.delete(body);
    if (senderBodies.size === 0) this.#bySender.delete(sender);
  }
}

/** One body that is being received. It acts as a connection, so that the node's memory limit and scheduler cover it. */
class Body implements MonitoredConnection, ThrottledSocket {
  readonly unsentBytes = 0;
  /** `turn` and `turnBytes` are the scheduler's bookkeeping (see `ThrottledSocket`). */
  turn = 0;
  turnBytes = 0;
  refusal: BodyRefusal | null = null;
  onRefused: (() => void) | null = null;
  /** The bytes go here if there is no reader of JSON. */
  readonly raw = new ByteQueue();
  readonly #request: IncomingMessage;
  readonly #reader: JsonReader | null;
  readonly #bytesMax: number;
  #receivedBytes = 0;

  constructor(request: IncomingMessage, bytesMax: number, reader: JsonReader | null) {
    this.#request = request;
    this.#reader = reader;
    this.#bytesMax = bytesMax;
  }

  get partialBytes(): number {
    return this.#reader?.keptBytes ?? this.raw.capacity;
  }

  append(chunk: Buffer): void {
    this.#receivedBytes += chunk.length;
    const bytes = Math.max(this.#receivedBytes, Number(this.#request.headers["content-length"] ?? 0));
    if (bytes > this.#bytesMax)
      this.#refuse({
        code: "TOO_LARGE",
        message: `the body has ${bytes} bytes: allowed are ${this.#bytesMax}`,
      });
    if (this.refusal !== null) return;
    if (this.#reader === null) this.raw.append(chunk, 0, chunk.length, this.#bytesMax);
    else this.#reader.append(chunk, this.#bytesMax);
    // Scan each chunk as it arrives, so that a body that breaks the JSON limits is refused early.
    this.#refuseOnJsonError(() => this.#reader?.hasObject());
  }

  json(): BodyOutcome {
    const reader = this.#reader as JsonReader;
    const json = this.#refuseOnJsonError(() => {
      const object = this.#request.readableEnded && reader.hasObject() ? reader.take() : null;
      // The second `hasObject` skips trailing white space, after which nothing may be left.
      if (object !== null && !reader.hasObject() && reader.length === 0) return object;
      throw new JsonError("the body is not one JSON object");
    });
    return this.refusal ?? { json: json as object };
  }

  /** The caller limits the time of the whole request. */
  look(): void {}

  drop(why: string): void {
    this.#refuse(overloaded(why));
  }

  hold(isHeld: boolean): void {
    if (isHeld) this.#request.pause();
    else this.#request.resume();
  }

  #refuseOnJsonError(read: () => unknown): unknown {
    try {
      return this.refusal === null ? read() : null;
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      return this.#refuse({ code: "INVALID_ARGUMENT", message: error.message });
    }
  }

  #refuse(refusal: BodyRefusal): void {
    this.refusal ??= refusal;
    (this.#reader ?? this.raw).clear();
    this.onRefused?.();
  }
}
