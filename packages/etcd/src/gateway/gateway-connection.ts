import type { IncomingMessage, ServerResponse } from "node:http";
import { performance } from "@raftkv/protocol/timers";
import { ServedConnection } from "../grpc/served-connection.js";
import type { ServedRoute } from "../grpc/served-route.js";
import type { GatewayCall } from "./gateway-call.js";
import { gatewayCallOf } from "./gateway-request.js";

/** Makes calls of the requests on one connection of HTTP/1.1. */
export class GatewayConnection extends ServedConnection {
  /** Those that are not sent yet. Node.js keeps the bytes of all but the first to itself. */
  readonly #responses = new Set<ServerResponse>();
  /** Only the body of the latest request can still be coming. */
  #request: IncomingMessage | null = null;
  #call: GatewayCall | null = null;
  #wantsBody = true;
  /** Since when the client has owed bytes, and sent none that were wanted. */
  #owesSinceMs = this.nowMs;
  #isLeaving = false;

  get unsentBytes(): number {
    if (this.socket.destroyed) return 0;
    let bytes = this.socket.writableLength;
    for (const response of this.#responses) if (response.socket === null) bytes += response.writableLength;
    return bytes;
  }

  get partialBytes(): number {
    let bytes = 0;
    for (const call of this.calls.all()) bytes += (call as GatewayCall).keptBytes;
    return this.socket.destroyed ? 0 : bytes;
  }

  /** A connection has few requests at a time, and a stream heeds what it has unsent by itself. */
  protected readonly backlogBytes = 0;

  /** `served` is undefined when nothing is served at the request's path. */
  serve(request: IncomingMessage, response: ServerResponse, served: ServedRoute | undefined): void {
    this.nowMs = performance.now();
    this.#owesSinceMs = this.nowMs;
    this.#request = request;
    this.#responses.add(response);
    response.once("finish", () => this.#sent(response));
    this.#call = gatewayCallOf(this, request, response, served);
    this.#call?.start();
    this.read(request, true);
  }

  came(bytes: number, workBytes: number): void {
    this.nowMs = performance.now();
    if (this.#call?.isOver === false) this.#owesSinceMs = this.nowMs;
    this.host.received(bytes);
    this.worked(workBytes);
  }

  read(request: IncomingMessage, isWanted: boolean): void {
    if (request === this.#request) this.#wantsBody = isWanted;
    if (isWanted && !(this.isHeld && request === this.#request)) request.resume();
    else request.pause();
  }

  override hold(isHeld: boolean): void {
    super.hold(isHeld);
    if (this.#request !== null) this.read(this.#request, this.#wantsBody);
  }

  override look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    super.look(nowMs, wasAsleep, silenceMs);
    const call = this.#call;
    const owes = this.#request?.complete === false && (call === null || call.isOver || call.isAwaitingBytes);
    if (wasAsleep || !owes) this.#owesSinceMs = nowMs;
    else if (nowMs - this.#owesSinceMs >= silenceMs) this.drop("the body of a request stays unfinished");
  }

  override goAway(): void {
    this.#isLeaving = true;
    super.goAway();
    if (this.#responses.size === 0) this.socket.destroySoon();
  }

  #sent(response: ServerResponse): void {
    this.#responses.delete(response);
    if (this.#responses.size > 0) return;
    if (this.#isLeaving) this.socket.destroySoon();
    // Node.js has just set five seconds. Programs such as Patroni ask every few seconds, and fail if the close crosses a request.
    else if (this.socket.timeout) this.socket.setTimeout(this.shared.limits.silenceMs);
  }
}
