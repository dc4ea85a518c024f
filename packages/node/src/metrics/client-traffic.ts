import { ERRORS, MARKED_CODES, Op, REPLY_ERROR } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import type { Registry } from "prom-client";
import { counters } from "./read-metric.js";

const OPERATIONS = Object.entries(Op) as [keyof typeof Op, number][];
/** The errors that have a number on the wire. Replies are counted in arrays indexed by such numbers. */
const NUMBERED = Object.entries(ERRORS).flatMap(([code, { wire }]) =>
  wire === null ? [] : [{ code, wire }],
);
/**
 * These two errors have no wire code of their own: they are sent as INVALID_ARGUMENT plus a marker. To count them
 * separately, each is assigned an unused number above the real wire codes.
 */
const DENIALS = (["UNAUTHENTICATED", "PERMISSION_DENIED"] as const).map((code, at) => ({
  code,
  wire: Math.max(...NUMBERED.map(({ wire }) => wire)) + 1 + at,
  mark: MARKED_CODES.indexOf(code) + 1,
}));
const CODES = [...NUMBERED, ...DENIALS];

/** Counts the native protocol's replies by operation or error code, and the requests of all other protocols by kind. */
export class ClientTraffic {
  readonly #answers = new Float64Array(Math.max(...OPERATIONS.map(([, op]) => op)) + 1);
  readonly #refusals = new Float64Array(Math.max(...CODES.map(({ wire }) => wire)) + 1);

  readonly #served = { write: 0, read: 0, failed: 0 };

  served(kind: "write" | "read" | "failed"): void {
    this.#served[kind] += 1;
  }

  replied(reply: WireReply): void {
    // An error reply begins with the request's id, `REPLY_ERROR` and the wire code. A marker is its last field.
    const [, op, code] = reply;
    if (op !== REPLY_ERROR) this.#answers[op] = (this.#answers[op] ?? 0) + 1;
    else if (typeof code === "number") {
      const denial =
        code === ERRORS.INVALID_ARGUMENT.wire ? DENIALS.find(({ mark }) => mark === reply.at(-1)) : undefined;
      const slot = denial?.wire ?? code;
      this.#refusals[slot] = (this.#refusals[slot] ?? 0) + 1;
    }
  }

  register(registry: Registry): void {
    counters(
      registry,
      "raftkv_client_answers_total",
      "Client requests that were answered without an error, by operation",
      ["operation"],
      () => OPERATIONS.map(([operation, op]) => [{ operation }, this.#answers[op] ?? 0]),
    );
    counters(
      registry,
      "raftkv_client_refusals_total",
      "Client requests that failed, by error code",
      ["code"],
      () => CODES.map(({ code, wire }) => [{ code }, this.#refusals[wire] ?? 0]),
    );
    counters(
      registry,
      "raftkv_service_requests_total",
      "Requests through other protocols than the native one, by kind",
      ["kind"],
      () => Object.entries(this.#served).map(([kind, count]) => [{ kind }, count]),
    );
  }
}
