import type { IncomingMessage, ServerResponse } from "node:http";
import { overloaded } from "../base/refusals.js";
import type { ClientAddress } from "./client-address.js";
import type { MonitoredConnection } from "./connection-monitor.js";
import { JsonError, JsonReader } from "./json-reader.js";
import type { JsonLimits } from "./json-reader.js";
import type { ThrottledSocket } from "./socket-throttle.js";

/** One sender's bodies may hold this part of `--max-partial-bytes`, so that they displace nobody else's. */
const SHARE_OF_SENDER = 1 / 4;

export interface BodyLimits extends JsonLimits {
  readonly bytes: number;
}

export type BodyOutcome = { readonly json: object } | { readonly code: string; readonly message: string };

type Host = Pick<ClientAddress, "limits" | "monitored" | "received" | "throttle">;

/** Reads the bodies of page requests within the limits that the node applies to every client's frames (C5, C7). */
export class RequestBodies {
  readonly #host: Host;
  readonly #bySender = new Map<string, Set<Body>>();

  constructor(host: Host) {
    this.#host = host;
  }

  /**
   * Resolves with the body's JSON object, or with INVALID_ARGUMENT, TOO_LARGE or OVERLOADED. A refused body is read to
   * its end and dropped, because a browser shows no reply while it is still sending.
   */
  async read(response: ServerResponse, sender: string, limits: BodyLimits): Promise<BodyOutcome> {
    const { limits: address, monitored, throttle } = this.#host;
    const request = response.req;
    const body = new Body(request, limits);
    const bodies = this.#bySender.get(sender) ?? new Set();
    this.#bySender.set(sender, bodies.add(body));
    monitored.add(body);
    request.on("data", (chunk: Buffer) => {
      body.append(chunk);
      let heldBytes = 0;
      for (const other of bodies) if (other !== body) heldBytes += other.partialBytes;
      // A sender's only body always fits (C2).
      if (heldBytes > 0 && heldBytes + body.partialBytes > SHARE_OF_SENDER * address.partialBytes)
        body.drop("your unfinished requests use too much memory");
      this.#host.received(chunk.length);
      throttle.received(body, chunk.length);
    });
    if (!request.destroyed) await new Promise((over) => request.once("end", over).once("close", over));
    monitored.delete(body);
    bodies.delete(body);
    if (bodies.size === 0) this.#bySender.delete(sender);
    return body.outcome();
  }
}

class Body implements MonitoredConnection, ThrottledSocket {
  readonly unsentBytes = 0;
  turn = 0;
  turnBytes = 0;
  readonly #request: IncomingMessage;
  readonly #reader: JsonReader;
  readonly #bytesMax: number;
  #bytes = 0;
  #refusal: BodyOutcome | null = null;

  constructor(request: IncomingMessage, limits: BodyLimits) {
    this.#request = request;
    this.#reader = new JsonReader(limits);
    this.#bytesMax = limits.bytes;
  }

  get partialBytes(): number {
    return this.#reader.keptBytes;
  }

  append(chunk: Buffer): void {
    this.#bytes += chunk.length;
    const bytes = Math.max(this.#bytes, Number(this.#request.headers["content-length"] ?? 0));
    if (bytes > this.#bytesMax)
      this.#refuse({
        code: "TOO_LARGE",
        message: `the body has ${bytes} bytes: allowed are ${this.#bytesMax}`,
      });
    if (this.#refusal !== null) return;
    this.#reader.append(chunk, this.#bytesMax);
    this.#checked(() => this.#reader.hasObject());
  }

  outcome(): BodyOutcome {
    const json = this.#checked(() => {
      const object = this.#request.readableEnded && this.#reader.hasObject() ? this.#reader.take() : null;
      if (object !== null && !this.#reader.hasObject() && this.#reader.length === 0) return object;
      throw new JsonError("the body is not one JSON object");
    });
    return this.#refusal ?? { json: json as object };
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

  #checked(read: () => unknown): unknown {
    try {
      return this.#refusal === null ? read() : null;
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      return this.#refuse({ code: "INVALID_ARGUMENT", message: error.message });
    }
  }

  #refuse(refusal: BodyOutcome): void {
    this.#refusal ??= refusal;
    this.#reader.clear();
  }
}
