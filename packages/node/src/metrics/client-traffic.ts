import { ERRORS, MARKED_CODES, Op, REPLY_ERROR } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { Counter } from "prom-client";
import type { Registry } from "prom-client";

const OPERATIONS = Object.entries(Op) as [keyof typeof Op, number][];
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

/** Counts the replies sent to clients, by operation or error code. */
export class ClientTraffic {
  readonly #answers = new Float64Array(Math.max(...OPERATIONS.map(([, op]) => op)) + 1);
  readonly #refusals = new Float64Array(Math.max(...CODES.map(({ wire }) => wire)) + 1);

  replied(reply: WireReply): void {
    const [, op, code] = reply;
    if (op !== REPLY_ERROR) this.#answers[op] = (this.#answers[op] ?? 0) + 1;
    else if (typeof code === "number") {
      const denial =
        code === ERRORS.INVALID_ARGUMENT.wire ? DENIALS.find(({ mark }) => mark === reply.at(-1)) : undefined;
      const place = denial?.wire ?? code;
      this.#refusals[place] = (this.#refusals[place] ?? 0) + 1;
    }
  }

  register(registry: Registry): void {
    const answers = this.#answers;
    const refusals = this.#refusals;
    registry.registerMetric(
      new Counter({
        name: "raftkv_client_answers_total",
        help: "Client requests that were answered without an error, by operation",
        labelNames: ["operation"],
        registers: [],
        collect() {
          this.reset();
          for (const [operation, op] of OPERATIONS) this.inc({ operation }, answers[op] ?? 0);
        },
      }),
    );
    registry.registerMetric(
      new Counter({
        name: "raftkv_client_refusals_total",
        help: "Client requests that failed, by error code",
        labelNames: ["code"],
        registers: [],
        collect() {
          this.reset();
          for (const { code, wire } of CODES) this.inc({ code }, refusals[wire] ?? 0);
        },
      }),
    );
  }
}
