import { WORKLOADS as REAL } from "../../../run/workloads/all.js";
import { etcdModel } from "./etcd/etcd-model.js";
import { reads } from "./reads/reads.js";
import { keeper } from "./keeper.js";
import { users } from "./users/users.js";
import { consumer } from "./state/consumer.js";
import { history } from "./state/history.js";
import { retention } from "./state/retention.js";
import type { Workload } from "./workload.js";

/** A heavy workload needs more data than a short run has. */
export const WORKLOADS: readonly Workload[] = [
  ...REAL.filter(({ isHeavy }) => isHeavy !== true),
  etcdModel,
  reads,
  users,
  keeper,
  consumer,
  history,
  retention,
];

/** The `users` workload starts first, and runs only beside workloads whose clients all get its login from the load. */
export function compatible(drawn: readonly Workload[]): readonly Workload[] {
  if (!drawn.includes(users)) return drawn;
  const withLogin: readonly Workload[] = [keeper, ...REAL.filter(({ name }) => name !== "etcd")];
  return [users, ...drawn.filter((other) => withLogin.includes(other))];
}
