import { Op, requestBytes } from "@raftkv/protocol";
import type { ErrorReply, Limits, Namespace, RaftKvError, Reply, WireRequest } from "@raftkv/protocol";
import type { Call } from "../calls/call.js";
import { sizedWire, txnSizeFault } from "../calls/txn-call.js";
import type { Chain } from "./chain.js";
import type { Connection } from "../transport/connection.js";
import type { Route } from "../transport/leader-finder.js";
import type { Requests } from "./requests.js";

/** Adds a namespace's prefix to the keys of requests, and strips it from the keys of replies. */
export class NamespacedRequests implements Requests {
  readonly #requests: Requests;
  readonly #namespace: Namespace;

  constructor(requests: Requests, namespace: Namespace) {
    this.#requests = requests;
    this.#namespace = namespace;
  }

  submit(
    call: Call,
    timeoutMs: number,
    signal: AbortSignal | null,
    chain: Chain | null = null,
  ): Promise<unknown> {
    return this.#requests.submit(new NamespacedCall(call, this.#namespace), timeoutMs, signal, chain);
  }

  check(call: Call): void {
    this.#requests.check(new NamespacedCall(call, this.#namespace));
  }
}

class NamespacedCall implements Call {
  readonly #call: Call;
  readonly #namespace: Namespace;

  constructor(call: Call, namespace: Namespace) {
    this.#call = call;
    this.#namespace = namespace;
  }

  get op(): Op {
    return this.#call.op;
  }

  get route(): Route {
    return this.#call.route;
  }

  get isWrite(): boolean {
    return this.#call.isWrite;
  }

  get isIdempotent(): boolean {
    return this.#call.isIdempotent;
  }

  get isOutsideSessions(): boolean {
    return this.#call.isOutsideSessions === true;
  }

  get isCheck(): boolean {
    return this.#call.isCheck === true;
  }

  get isBulk(): boolean {
    return this.#call.isBulk === true;
  }

  /** The prefix counts toward the size limits of keys and frames. */
  fault(limits: Limits): RaftKvError | null {
    const keyBytes = Math.max(0, limits.keyBytes - this.#namespace.prefix.length);
    const fault = this.#call.fault({ ...limits, keyBytes });
    if (fault !== null || this.op !== Op.txn) return fault;
    const wire = sizedWire(this);
    return txnSizeFault(wire, requestBytes(wire), limits);
  }

  toWire(id: number, deadlineMs: number, predecessor: number): WireRequest {
    return this.#namespace.request(this.#call.toWire(id, deadlineMs, predecessor));
  }

  resultOf(reply: Exclude<Reply, ErrorReply>, connection: Connection): unknown {
    return this.#call.resultOf(this.#namespace.reply(reply), connection);
  }
}
