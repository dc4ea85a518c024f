// One simulated run: start a cluster, load it under faults, end the faults, and judge what the clients have seen.
// This folder is bundled with the product, so its timers and clocks are those of the simulation.
import { until } from "@raftkv/kit";
import { SimulatedCluster, World, pause } from "@raftkv/kit/sim";
import type { Line, Product } from "@raftkv/kit/sim";
import type { Outcome, Overrides } from "../outcome.js";
import { BackupAudit } from "./backup/audit.js";
import { checkRestores } from "./backup/restores.js";
import { SimulatedLoad } from "./clients.js";
import { last } from "./faults/fault.js";
import type { Scene } from "./faults/fault.js";
import { Ledger } from "./ledger/ledger.js";
import { probeFor } from "./ledger/probe.js";
import { checkStamps, readStamps } from "./ledger/replica-stamps.js";
import { Operator } from "./operator.js";
import { calmMachine, drawMachine, drawNetwork, drawPlan } from "./plan.js";
import type { Plan } from "./plan.js";
import { inOrderOfLastLooks } from "@raftkv/jepsen-lite/run/workloads/lease";
import type { Stage } from "./workloads/workload.js";

/** Once the faults have stopped, every workload must get this many answers within this time. */
const PROGRESS = { answers: 3, limitMs: 60_000, everyMs: 100 };
/**
 * A change of members that outlasts the faults gets this long under load. With the tiny log of some seeds, a learner
 * needs one snapshot after another, and catches up only when most writes have stopped.
 */
const CHANGE_UNDER_LOAD_MS = 5_000;
/** A member that still needs one snapshot after another this long after the faults gets help from the operator. */
const UNAIDED_MS = 15_000;
/** The longest rest between two faults of a brief run, which must not end before its first fault. */
const BRIEF_REST_MS_MAX = 300;
const LAST_LOOK_MS = 20_000;
const RUN_MS_MAX = 10 * 60_000;
/** A run with more callbacks than this is caught in a loop. */
const CALLBACKS_MAX = 20_000_000;

export async function runSeed(
  product: Product,
  seed: number,
  overrides: Overrides,
  onLine: (line: Line) => void,
): Promise<Outcome> {
  const world = new World(seed);
  const random = world.random.fork();
  const plan = drawPlan(random.fork(), overrides);
  for (const choose of product.tunables) choose(random.fraction());
  const cluster = new SimulatedCluster(world, product, plan.cluster);
  cluster.login = plan.workloads[0]?.login ?? {};
  drawNetwork(world, random);
  for (const machine of cluster.machines.values()) drawMachine(machine, random, plan);
  if (plan.hasPriorities)
    for (const name of cluster.names) cluster.configure(name, { leaderPriority: random.pick([0, 5, 10]) });
  const ledger = new Ledger(world);
  product.simulator.ledger = probeFor(ledger);
  const operator = new Operator(cluster, plan, random.fork());
  const audit = plan.hasBackup ? new BackupAudit(cluster, ledger, operator) : null;
  world.onLine = (line) => {
    onLine(line);
    operator.read(line);
    audit?.read(line);
  };
  const watchOver = (): void => {
    if (world.nowMs > RUN_MS_MAX || world.callbacks > CALLBACKS_MAX)
      world.fail(new Error("the run does not end"));
    world.at(world.nowMs + 1_000, watchOver);
  };
  watchOver();
  const judged: Record<string, boolean> = {};
  let operations = 0;
  let failure: string | null = null;
  try {
    await world.run(cluster.driver, async () => {
      const load = new SimulatedLoad(cluster, random.fork());
      const isAlone = plan.workloads.length === 1;
      const fillsDisks = plan.faults.some(({ name }) => name === "disk-full");
      await play(
        {
          cluster,
          isAlone,
          fillsDisks,
          isDamaged: (name) => name === operator.flipped,
          ledger,
          load,
          random,
          pauseMs: plan.pauseMs,
          released: product.released,
        },
        plan,
        operator,
        judged,
      ).finally(() => (operations = load.spans.length));
      load.checkDeadlines();
      if (audit === null) return;
      await audit.finish();
      await checkRestores(cluster, ledger, random.fork());
    });
  } catch (error) {
    failure = product.locate((error as Error).stack ?? String(error));
  }
  return outcomeOf(world, plan, { seed, operations, judged, failure });
}

function outcomeOf(
  { callbacks, marks, nowMs: virtualMs, traceHash: trace }: World,
  plan: Plan,
  result: Pick<Outcome, "seed" | "operations" | "judged" | "failure">,
): Outcome {
  return { ...result, trace, virtualMs, callbacks, plan: describe(plan), marks: [...marks.keys()] };
}

async function play(
  stage: Stage,
  plan: Plan,
  operator: Operator,
  judged: Record<string, boolean>,
): Promise<void> {
  const { cluster, load, random } = stage;
  await (plan.cluster.hasGrown ? cluster.grow() : cluster.start());
  const client = await load.client();
  for (const workload of plan.workloads) await workload.start({ ...stage, random: random.fork() });

  const over = new AbortController();
  const scene = { cluster, operator, plan, client, over: over.signal };
  const nemeses = Array.from({ length: plan.nemeses }, () => nemesis({ ...scene, random: random.fork() }));
  for (const fault of plan.faults)
    if (fault.isStanding === true) nemeses.push(fault.strike({ ...scene, random: random.fork() }));
  for (const one of nemeses) one.catch((error: unknown) => cluster.world.fail(error));
  await pause(plan.faultsMs, { signal: load.signal }).catch(() => undefined);
  if (load.failure !== null) throw load.failure;
  over.abort();
  operator.raisesLimitsFromMs = cluster.world.nowMs + UNAIDED_MS;
  const endFaults = async (): Promise<void> => {
    await Promise.all(nemeses);
    cluster.world.tell("fault", "the faults are over");
    cluster.world.network.slowPacketChance = 0;
    for (const machine of cluster.machines.values()) calmMachine(machine);
    for (const name of cluster.names) operator.revive(name);
  };
  const calm = endFaults();
  await Promise.race([calm, pause(CHANGE_UNDER_LOAD_MS)]);

  load.countFromNow();
  for (const { name } of plan.workloads) {
    const goesOn = (): boolean => load.failure !== null || load.answeredSince(name) >= PROGRESS.answers;
    await until(`${name} goes on after the faults`, goesOn, PROGRESS);
  }
  await load.rest();
  await calm;
  // The last looks expect a calm cluster, so the operator restarts no node during them.
  operator.raisesLimitsFromMs = Infinity;
  for (const workload of inOrderOfLastLooks(plan.workloads))
    await workload.finish?.(stage, await load.client({ timeoutMs: LAST_LOOK_MS }));
  operator.raisesLimitsFromMs = cluster.world.nowMs + UNAIDED_MS;
  for (const workload of plan.workloads) {
    const { explanation, ok, summary } = workload.judge(load.historyOf(workload.name));
    cluster.world.tell("verdict", `${workload.name}: ${summary}`);
    judged[workload.name] = ok === true;
    if (ok === false && !explanation.includes("nothing to judge"))
      throw new Error(`${workload.name} is broken: ${explanation}`);
  }
  await load.close();
  await compareReplicas(cluster);
  // The state hash omits the stamps (F16).
  for (const name of cluster.names) {
    const { read } = await until(`${name} shows its stamps`, async () => ({
      read: await readStamps(cluster, stage.ledger, name),
    }));
    if (read !== null) checkStamps(stage.ledger, read);
  }
}

async function nemesis(scene: Scene): Promise<void> {
  const { over, plan, random } = scene;
  const faults = plan.faults.filter(({ isStanding }) => isStanding !== true);
  while (faults.length > 0) {
    await last(scene, random.magnitude(20, plan.isBrief ? BRIEF_REST_MS_MAX : 4 * plan.electionTimeoutMs));
    if (over.aborted) return;
    await random.pick(faults).strike(scene);
  }
}

async function compareReplicas(cluster: SimulatedCluster): Promise<void> {
  await until("every member runs", () => cluster.running.length === cluster.names.length);
  await cluster.settled();
  const listed = (names: readonly string[]): string => names.toSorted().join();
  await until("every member knows the members", async () =>
    (await cluster.statuses()).every(
      ({ members }) => listed(members.map(({ name }) => name)) === listed(cluster.names),
    ),
  );
  await until("every member votes", async () =>
    (await cluster.statuses()).every(({ voting }) => voting === true),
  );
  const statuses = await cluster.converged();
  if (new Set(statuses.map(({ stateHash }) => stateHash)).size === 1) return;
  const hashes = statuses.map(
    ({ name, revision, stateHash }) => `${name} has ${stateHash} at revision ${revision}`,
  );
  throw new Error(`the replicas differ at one index: ${hashes.join(", ")}`);
}

function describe({ cluster, faults, hasBackup, hasPriorities, isAuto, workloads }: Plan): string {
  const names = (list: readonly { readonly name: string }[]): string =>
    list.map(({ name }) => name).join(",") || "none";
  const witness = cluster.witnesses > 0 ? " with a witness" : "";
  return `${cluster.nodes} nodes${cluster.hasGrown ? ", grown from one" : witness}${cluster.hasNames ? ", host names" : ""}${hasPriorities ? ", priorities" : ""}${isAuto ? ", --auto" : ""}${hasBackup ? ", --backup-to" : ""}; workloads ${names(workloads)}; faults ${names(faults)}`;
}
