import { CONDITIONS } from "@raftkv/node/internal/light";
import type { LocalMember } from "../api/local-member.js";
import { route } from "../calls/call.js";
import type { Call, Route } from "../calls/call.js";
import { STATUS } from "../wire/status.js";
import { ALARM_TYPE, Health, SERVING_STATUS } from "../wire/index.js";
import { alarmsOf } from "../api/alarms.js";
import type { FoundAlarms } from "../api/alarms.js";

const CHECK_INTERVAL_MS = 1_000;

/** Answers `/health` and gRPC's health service from cached state, because they are not rate-limited and must be cheap. */
export class HealthProbe {
  readonly #member: LocalMember;
  #found: FoundAlarms = { diskFull: false, hashAlarm: null };
  #nextCheckMs = 0;
  /** The open calls of `Health.Watch`, with the status that each was last sent. */
  readonly #watches = new Map<Call<{ status: number }>, number>();

  constructor(member: LocalMember) {
    this.#member = member;
  }

  /** As in etcd, the gRPC service reports on this server only, under the empty service name. */
  routes(): Route[] {
    return [
      route(Health.Check, ({ service }, call) => {
        if (service === "") call.reply({ status: this.#status });
        else call.fail({ code: STATUS.notFound, message: "unknown service" });
      }),
      route(Health.Watch, ({ service }, call) => {
        if (service === "") this.#inform(call);
        else call.send({ status: SERVING_STATUS.SERVICE_UNKNOWN });
      }),
    ];
  }

  get #status(): number {
    return SERVING_STATUS[CONDITIONS[this.#member.condition.now().name].health ? "SERVING" : "NOT_SERVING"];
  }

  #inform(call: Call<{ status: number }>): void {
    if (call.isOver) return void this.#watches.delete(call);
    const status = this.#status;
    if (this.#watches.get(call) !== status) call.send({ status });
    this.#watches.set(call, status);
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    for (const call of this.#watches.keys()) this.#inform(call);
    const { node } = this.#member;
    node.status(false).then(
      (status) => (this.#found = status),
      (error: unknown) => node.fail(error),
    );
  }

  get isCorrupt(): boolean {
    return alarmsOf(this.#member, this.#found).some(({ alarm }) => alarm === ALARM_TYPE.CORRUPT);
  }

  /** Returns etcd's reason text, or null if the member is healthy. Supports `exclude` and `serializable`. */
  whyUnhealthy(query: URLSearchParams): string | null {
    const { name: condition, reason } = this.#member.condition.now();
    if (!CONDITIONS[condition].health) return reason;
    for (const { alarm } of alarmsOf(this.#member, this.#found)) {
      const name = alarm === ALARM_TYPE.NOSPACE ? "NOSPACE" : "CORRUPT";
      if (!query.getAll("exclude").includes(name)) return `ALARM ${name}`;
    }
    return query.get("serializable") !== "true" && this.#member.node.leader === null
      ? "RAFT NO LEADER"
      : null;
  }
}
