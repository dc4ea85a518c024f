import { CONDITIONS, servesData } from "@raftkv/node/internal/light";
import type { LocalMember } from "../api/local-member.js";
import { isLearnerToEtcd } from "../cluster/cluster-service.js";
import type { ProbeAnswer } from "../grpc/server.js";
import type { HealthProbe } from "./health.js";

const PATH = /^\/(livez|readyz)(?:\/(\w+))?$/;

/** Returns the reason for a failure, or null if the check passes. */
type Check = (query: URLSearchParams) => string | null | Promise<string | null>;

/** Serves `/livez` and `/readyz` with the same checks, names and responses as etcd 3.6. */
export class Probes {
  readonly #member: LocalMember;
  readonly #checks: Readonly<Record<string, ReadonlyMap<string, Check>>>;

  constructor(member: LocalMember, health: HealthProbe) {
    const { condition, node } = member;
    this.#member = member;
    this.#checks = {
      livez: new Map([
        ["serializable_read", () => (CONDITIONS[condition.now().name].livez ? null : condition.whyNot)],
      ]),
      readyz: new Map<string, Check>([
        [
          "data_corruption",
          (query) =>
            health.isCorrupt && !query.getAll("exclude").includes("CORRUPT")
              ? "alarm activated: CORRUPT"
              : null,
        ],
        [
          "serializable_read",
          () =>
            servesData(condition.calls) && (node.options.witness || node.data() !== null)
              ? null
              : "this node has no data to serve now",
        ],
        ["linearizable_read", (query) => (query.get("serializable") === "true" ? null : this.#whyNoRead())],
        [
          "non_learner",
          () =>
            node.members().some((info) => info.serverId === node.serverId && isLearnerToEtcd(info))
              ? "not supported for learner"
              : null,
        ],
      ]),
    };
  }

  answer(path: string, query: URLSearchParams): Promise<ProbeAnswer> | null {
    const [, probe = "", checkName] = PATH.exec(path) ?? [];
    const probeChecks = [...(this.#checks[probe] ?? [])];
    const requestedChecks = probeChecks.filter(([name]) => name === (checkName ?? name));
    if (requestedChecks.length === 0) return null;
    const excluded = checkName === undefined ? query.getAll("exclude") : [];
    return run(
      requestedChecks.filter(([name]) => !excluded.includes(name)),
      query,
    );
  }

  async #whyNoRead(): Promise<string | null> {
    const { condition, node } = this.#member;
    if (node.leader === null) return "RAFT NO LEADER";
    return CONDITIONS[(await condition.probe()).name].ready ? null : "no leader confirmed a read";
  }
}

async function run(checks: readonly [string, Check][], query: URLSearchParams): Promise<ProbeAnswer> {
  let lines = "";
  let isHealthy = true;
  for (const [name, check] of checks) {
    const why = await check(query);
    lines += why === null ? `[+]${name} ok\n` : `[-]${name} failed: ${why}\n`;
    isHealthy &&= why === null;
  }
  if (!isHealthy) return { status: 503, text: `${lines}\n` };
  return { status: 200, text: `${query.has("verbose") ? lines : ""}ok\n` };
}
