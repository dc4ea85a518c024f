import type { IncomingMessage, ServerResponse } from "node:http";
import { performance } from "@raftkv/base/timers";
import { ServedConnection } from "../calls/served-connection.js";
import type { ServedRoute } from "../calls/served-route.js";
import type { GatewayCall } from "./gateway-call.js";
import { gatewayCallOf } from "./gateway-request.js";

/** An HTTP/1.1 connection that carries calls of the JSON gateway. */
export class GatewayConnection extends ServedConnection {
  /** The unfinished responses. Only the first writes to the socket. Each later response has its own buffer. */
  readonly #responses = new Set<ServerResponse>();
  /** The latest request, which is the only one whose body can still be arriving. */
  #request: IncomingMessage | null = null;
  /** The call of the latest request, or null if that request did not become a call. */
  #call: GatewayCall | null = null;
  #wantsBody = true;
  #bodyWaitSinceMs = this.nowMs;
  #isClosing = false;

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

  /** Always 0. An HTTP/1.1 connection has too few concurrent requests to need a limit on unread responses. */
  protected readonly backlogBytes = 0;

  serve(request: IncomingMessage, response: ServerResponse, served: ServedRoute | undefined): void {
    this.nowMs = performance.now();
    this.#bodyWaitSinceMs = this.nowMs;
    this.#request = request;
    this.#responses.add(response);
    response.once("finish", () => this.#sent(response));
    this.#call = gatewayCallOf(this, request, response, served);
    this.#call?.start();
    this.read(request, true);
  }

  /** `workBytes` is a CPU cost for the node's throttle, expressed as an equivalent number of received bytes. */
  bodyReceived(bytes: number, workBytes: number): void {
    this.nowMs = performance.now();
    if (this.#call?.isOver === false) this.#bodyWaitSinceMs = this.nowMs;
    this.host.received(bytes);
    this.worked(workBytes);
  }

  /** Resumes or pauses a request's body. The latest request also stays paused while the throttle sets `isHeld`. */
  read(request: IncomingMessage, isWanted: boolean): void {
    if (request === this.#request) this.#wantsBody = isWanted;
    if (isWanted && !(this.isHeld && request === this.#request)) request.resume();
    else request.pause();
  }

  override hold(isHeld: boolean): void {
    super.hold(isHeld);
    if (this.#request !== null) this.read(this.#request, this.#wantsBody);
  }

  /** Runs the periodic check. `wasAsleep` means that this process stalled, which is not held against the client. */
  override look(nowMs: number, wasAsleep: boolean, silenceMs: number): void {
    super.look(nowMs, wasAsleep, silenceMs);
    const call = this.#call;
    const isAwaitingBody =
      this.#request?.complete === false && (call === null || call.isOver || call.isAwaitingBytes);
    if (wasAsleep || !isAwaitingBody) this.#bodyWaitSinceMs = nowMs;
    else if (nowMs - this.#bodyWaitSinceMs >= silenceMs) this.drop("its request body timed out");
  }

  override goAway(): void {
    this.#isClosing = true;
    super.goAway();
    if (this.#responses.size === 0) this.socket.destroySoon();
  }

  #sent(response: ServerResponse): void {
    this.#responses.delete(response);
    if (this.#responses.size > 0) return;
    if (this.#isClosing) this.socket.destroySoon();
    // Raise Node's 5 s idle timeout. Some clients, such as Patroni, poll every few seconds, and fail if the server
    // closes the connection just as they send a request.
    else if (this.socket.timeout) this.socket.setTimeout(this.shared.limits.silenceMs);
  }
}
