import { WORKLOADS as REAL } from "@raftkv/jepsen-lite/run/workloads/all";
import { appender } from "@raftkv/jepsen-lite/run/workloads/appender";
import { increments } from "@raftkv/jepsen-lite/run/workloads/increment";
import { lock } from "@raftkv/jepsen-lite/run/workloads/lock";
import { queue } from "@raftkv/jepsen-lite/run/workloads/queue";
import { pause } from "@raftkv/kit/sim";
import { startDeadJobs } from "./dead-jobs.js";
import { startHandlerRuns } from "./handler-runs.js";
import { orderedJobs } from "./ordered-jobs.js";
import { startPipelines } from "./pipelines.js";
import { etcdModel } from "./etcd/etcd-model.js";
import { past, pastJobs, pastUsers } from "./history/past.js";
import { quotas } from "./quotas.js";
import { reads } from "./reads/reads.js";
import { releases } from "./releases/releases.js";
import { keeper } from "./keeper.js";
import { lasting } from "./lasting/lasting.js";
import { space } from "./space.js";
import { startElection } from "./uses/election.js";
import { holders } from "./uses/holders.js";
import { registry } from "./uses/registry.js";
import { users } from "./users/users.js";
import { consumer } from "./state/consumer.js";
import { history } from "./state/history.js";
import { mirror } from "./state/mirror.js";
import { retention } from "./state/retention.js";
import type { Stage, Workload } from "./workload.js";

/**
 * The workloads of jepsen-lite that test retries are given faults that cause retries. Some get further clients, whose
 * answers only the simulator's model can judge.
 */
const TUNING: Readonly<Record<string, Partial<Workload>>> = {
  counter: { faults: ["lost-replies"] },
  queue: {
    faults: ["lost-replies", "client-link"],
    start: together((stage) => queue.start(stage), startDeadJobs, startHandlerRuns),
  },
  lock: { start: together((stage) => lock.start(stage), startElection) },
  // Batches can overtake each other only if several are in flight, and are rejected and resent one by one.
  appender: {
    faults: ["disk-full", "partition", "lost-replies"],
    start: together((stage) => appender.start({ ...stage, pauseMs: stage.pauseMs / 4 }), startPipelines),
  },
};

function together(...starts: readonly Workload["start"][]): Workload["start"] {
  return async (stage) => {
    for (const start of starts) await start({ ...stage, random: stage.random.fork() });
  };
}

const seldom = increments("idlers", ({ load, random }) =>
  pause(random.magnitude(5_000, 240_000), { signal: load.signal }).catch(() => undefined),
);

/** Clients that idle for up to minutes increment beside steady ones, while nodes fail in silence (C36, F3). */
const idlers: Workload = {
  ...seldom,
  faults: ["power-loss", "power-loss", "stall", "lost-replies"],
  faultsMs: 240_000,
  start: together(
    (stage) => increments(seldom.name).start({ ...stage, pauseMs: 10_000 }),
    ...Array.from({ length: 4 }, () => (stage: Stage) => seldom.start(stage)),
  ),
};

/** A heavy workload needs more data than a short run has. */
export const WORKLOADS: readonly Workload[] = [
  ...REAL.filter(({ isHeavy }) => isHeavy !== true).map((real) => ({ ...real, ...TUNING[real.name] })),
  etcdModel,
  reads,
  users,
  keeper,
  holders,
  registry,
  consumer,
  history,
  retention,
  mirror,
  past,
  pastJobs,
  pastUsers,
  lasting,
  quotas,
  space,
  releases,
  orderedJobs,
  idlers,
];

/** A workload with a login starts first, and runs only beside workloads whose clients all get that from the load. */
export function compatible(drawn: readonly Workload[]): readonly Workload[] {
  // Full disks and compactions would break what the other workloads expect.
  if (drawn.length > 1 && drawn.includes(space)) return compatible(drawn.filter((one) => one !== space));
  // Its team keeps the cluster busy enough, and needs the whole history.
  if (drawn.length > 1 && drawn.includes(lasting)) return compatible(drawn.filter((one) => one !== lasting));
  // These workloads have the same keys.
  if (drawn.includes(past) && drawn.includes(pastJobs))
    return compatible(drawn.filter((one) => one !== past));
  const first = drawn.find(({ login }) => login !== undefined);
  if (first === undefined) return drawn;
  const withLogin = [keeper, ...REAL]
    .map(({ name }) => name)
    .filter((name) => name !== "etcd" && name !== "sharing");
  return [first, ...drawn.filter(({ name }) => withLogin.includes(name))];
}
