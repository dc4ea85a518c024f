import { cpSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { LOOK_EVERY_MS, Pauses, at } from "@raftkv/chaos";
import type { StruckFault } from "@raftkv/chaos";
import { Random, until } from "@raftkv/kit";
import type { ReportFault } from "../report/run-report.js";
import { PEER_TLS_SETTINGS } from "./network/peer-tls.js";
import { Testbed } from "./testbed/testbed.js";
import { compileShim } from "@raftkv/power-loss/compile";
import { mountSmallFileSystem } from "@raftkv/kit/harness/small-file-system";
import { absence } from "./nemeses/absence.js";
import { corrupt, replace } from "./nemeses/corrupt.js";
import { diskFull } from "./nemeses/disk-full.js";
import { powerLoss } from "./nemeses/power-loss.js";
import { wipe } from "./nemeses/wipe.js";
import { DEFAULTS, nodeSettings } from "./testbed/node-settings.js";
import { RunLimit, within } from "./limit.js";
import type { Library } from "./load.js";
import { Load } from "./load.js";
import { damagedStores, twoLeaders } from "./verdict/logs.js";
import { collectNotices } from "./verdict/notices.js";
import { NO_FAULT, measureStarvation, whyHopeless } from "./verdict/overload.js";
import { CHURN, syncMode } from "./options.js";
import type { RunArguments } from "./options.js";
import { GRACE_MS } from "./verdict/refusals.js";
import type { Trouble } from "./verdict/refusals.js";
import { playFaults } from "./faults/play.js";
import { planRun } from "./faults/schedule.js";
import { Standstills } from "./verdict/standstills.js";
import type { Standstill } from "./verdict/standstills.js";
import { releasedClient } from "./testbed/released.js";
import { workerProcesses } from "./testbed/worker-process.js";
import { WORKLOADS } from "./workloads/all.js";
import { busy } from "./workloads/busy.js";
import { inOrderOfLastLooks } from "./workloads/lease.js";
import type { Stage, Workload } from "./workloads/workload.js";

/** The time reserved after the faults for healing and calm. Its last `min` ms are for the final reads and checks. */
const AFTER_MS = { share: 0.12, min: 4_000, max: 30_000 } as const;
const LAST_LOOK_MS = 30_000;
/** Each workload must make progress within this time after the faults are healed. */
const PROGRESS_MS_MAX = 120_000;
const PROGRESS_ANSWERS = 5;
const DISK_MIB = 512;
/**
 * A node's data grows by about 1 MiB a minute, and five nodes may each hold three copies (live, snapshot, unsynced).
 */
const DISK_MIB_A_MINUTE = 16;
/** The time by which a run may overrun `--time`, for startup and for recovery after the faults. */
const LATE_MS_MAX = 300_000;
/** Closing needs its own limit, because a hung client or node may never close. */
const CLOSE_MS_MAX = 30_000;
/** A run that cannot judge is given up at this multiple of `--time`, which leaves room to end within twice that time. */
const OVERDUE = { times: 1.2, msMin: 36_000, closeMs: 2_000 } as const;
/** The subdirectory of a run that holds the nodes' data and logs. */
export const NODES = "nodes";

/** The raw results of a run, before they are checked. */
export interface Recorded {
  readonly dir: string;
  readonly load: Load;
  readonly workloads: readonly Workload[];
  /** The kinds of fault that were selected. */
  readonly nemeses: readonly string[];
  readonly faults: readonly (StruckFault & Pick<ReportFault, "resumed">)[];
  /** Why the run was given up before it could judge, or null. */
  readonly hopeless: string | null;
  /** The periods in which nodes start, and the final healing. Errors in them are excused, as they are during faults. */
  readonly unrest: readonly Trouble[];
  readonly standstills: readonly Standstill[];
  /** The share of the run in which the clients' process had work, but did not run. */
  readonly starvedShare: number;
  readonly longestPauseMs: number;
  /** The lines that told what each fault did. */
  readonly story: readonly string[];
  /** The client library's warnings about the outages. */
  readonly notices: readonly string[];
  /** The time for which the workloads ran. */
  readonly loadedMs: number;
  readonly settings: Readonly<Record<string, string>>;
  /** The problems found during the run, such as a stall, an unexpected exit or differing replicas. */
  readonly findings: readonly string[];
  readonly hashes: Readonly<Record<string, string>>;
}

/** The run was given up before its cluster had started. */
export class Hopeless extends Error {}

/** Prints a progress line. */
export type Tell = (line: string) => void;

/** Starts a cluster and the load, injects the faults, heals them, does the final reads, and stops the cluster. */
export async function record(arguments_: RunArguments, tell: Tell): Promise<Recorded> {
  const { nodes, pauseMs, seed, timeMs } = arguments_;
  const random = new Random(seed);
  const settingsRandom = random.fork();
  const afterMs = Math.min(Math.max(timeMs * AFTER_MS.share, AFTER_MS.min), AFTER_MS.max);
  const dir = newDirectory(arguments_);
  const small = withSmallDisk(arguments_.nemeses, arguments_.timeMs, tell);
  const { disk } = small;
  const { nemeses, shim } = withPowerLoss(small.nemeses, dir, tell);
  const withChurn = nemeses.includes(CHURN);
  const withDamage = [corrupt, replace].some(({ name }) => nemeses.includes(name));
  const withWipes = nemeses.includes(wipe.name);
  const isBusy = arguments_.workloads.includes(busy.name);
  const wanted = { withChurn, withDamage, withWipes, onSmallDisk: disk !== null };
  const settings = {
    FSM_SYNC_MODE: syncMode(),
    ...(isBusy ? DEFAULTS : nodeSettings(wanted, settingsRandom)),
    ...(arguments_.tls === true ? PEER_TLS_SETTINGS : {}),
  };
  const planned = isBusy
    ? [{ nemesis: absence, startMs: 2_000, lastsMs: 0, random: random.fork() }]
    : planRun(nemeses, timeMs - afterMs, random.fork());
  tell(
    `seed ${seed}, ${nodes} nodes, ${planned.length > 1 ? "up to " : ""}${planned.length} ${planned.length === 1 ? "fault" : "faults"} planned; everything is kept in ${dir}`,
  );
  const loadingMs = performance.now() - (arguments_.sinceMs ?? performance.now());
  const releasedUrl = arguments_.released === true ? await releasedClient() : null;
  const released = releasedUrl === null ? undefined : ((await import(releasedUrl)) as Library);
  const originMs = performance.now();
  // The length of a busy run is counted in entries, and each of its steps has a limit.
  const limit = new RunLimit(isBusy ? Infinity : timeMs + LATE_MS_MAX);
  const faults: StruckFault[] = [];
  let starvedShare = measureStarvation();
  const elapsedMs = (): number => loadingMs + performance.now() - originMs;
  const giveUpIfStarved = (state: string): void => {
    const why = whyHopeless(starvedShare(), state, elapsedMs());
    if (why !== null && !isBusy && arguments_.isPatient !== true) limit.giveUp(why);
  };
  const overdue = setInterval(() => {
    if (elapsedMs() < Math.max(OVERDUE.times * timeMs, OVERDUE.msMin)) return;
    giveUpIfStarved(planned.length > 0 && faults.length === 0 ? NO_FAULT.state : "the run was not over");
  }, 1_000).unref();
  const starting = Testbed.start({
    dir: join(dir, NODES),
    disk,
    nodes,
    oneAddress: arguments_.oneAddress === true,
    tls: arguments_.tls === true,
    shim,
    auto: withWipes,
    bare: isBusy,
    env: settings,
  });
  const cluster = await limit
    .wait(() => "the cluster", starting)
    .catch((error: unknown) => {
      clearInterval(overdue);
      if (/^not within|^given up/.test((error as Error).message))
        giveUpIfStarved("the cluster had not started");
      starting.then((late) => late.close()).catch(() => undefined);
      disk?.remove();
      throw limit.hopeless === null ? error : new Hopeless(limit.hopeless);
    });
  // This process is idle while the nodes start, which would hide an overload for long.
  starvedShare = measureStarvation();
  const workloads = WORKLOADS.filter(({ name }) => arguments_.workloads.includes(name));
  const load = new Load(() => cluster.endpoints, originMs);
  // A fault may be waiting for writes that a failed load will never send.
  load.signal.addEventListener("abort", () => {
    if (load.failure !== null) cluster.find(tellError(load.failure).join());
  });
  const findings: string[] = [];
  let hashes: Readonly<Record<string, string>> = {};
  const story: string[] = [];
  const pauses = new Pauses(load, (fault, outcome, resumed) => {
    const { label, start } = Object.assign(fault, { resumed });
    const line = `${at(start)} ${label}; ${outcome}`;
    story.push(line);
    tell(line);
  });
  const isLoaded = (): boolean => load.writes.length > 0 && !load.isEnding;
  const look = (): void => pauses.look(isLoaded() && cluster.hasMajority && !cluster.isDiskFull);
  const looking = setInterval(look, LOOK_EVERY_MS);
  const notices: string[] = [];
  const endNotices = planned.length === 0 ? null : collectNotices(notices);
  const wait = <T>(what: () => string, work: Promise<T>): Promise<T> =>
    limit.wait(what, cluster.unlessBroken(work));
  const startMs = load.nowMs();
  // If the run is aborted, the whole run counts as unrest, so no client error is reported as unexplained.
  let unrest: readonly Trouble[] = [{ start: 0, end: null }];
  const standstills = new Standstills(() => load.nowMs());
  // The last looks throw for a broken guarantee too, which nothing excuses.
  let isChecking = false;
  try {
    const stage: Stage = {
      load,
      random: random.fork(),
      pauseMs,
      released,
      startWorkerProcess: workerProcesses(load, releasedUrl),
    };
    for (const workload of workloads) {
      const started = workload.start({ ...stage, random: random.fork() });
      const what = (): string => `${workload.name} to start`;
      await within(LATE_MS_MAX, what, wait(what, started));
    }
    const starts = [{ start: 0, end: load.nowMs() }];
    const played = playFaults(planned, cluster, {
      nowMs: () => load.nowMs(),
      untilMs: timeMs - afterMs,
      onFault: (fault, isGradual) => {
        faults.push(fault);
        pauses.struck(fault, isGradual);
      },
      recovered: async () => {
        const start = load.nowMs();
        // A slow start is the machine's doing. Once the processes answer, the cluster has only the usual grace.
        await cluster.processes.reach("the nodes answer", () => cluster.processes.statuses());
        starts.push({ start, end: load.nowMs() });
        await cluster.processes.settled();
        await until("writes resume", () => pauses.haveWritesResumed || load.isEnding, {
          limitMs: PROGRESS_MS_MAX,
        });
      },
      signal: AbortSignal.any([load.signal, cluster.broken]),
    });
    await wait(() => `the end of the faults; the latest: ${faults.at(-1)?.label ?? "none"}`, played);
    const healingMs = load.nowMs();
    cluster.heal({ dropHeld: random.chance(0.5) });
    await wait(() => `the members: ${cluster.changes.step}`, cluster.changes.settled());
    const goesOn = progress(load, workloads, cluster.broken);
    await wait(() => "every workload to go on after all is healed", goesOn);
    if (!cluster.broken.aborted) tell(`${at(healingMs)} ended all faults`);
    unrest = [...starts, { start: healingMs, end: load.nowMs() }];
    // A short run skips the calm period. Time is left only if startup was slow, which means a busy machine.
    if (planned.length === 0 || afterMs - AFTER_MS.min > GRACE_MS)
      await calm(load, cluster.broken, timeMs - AFTER_MS.min);
    tell(`${at(load.nowMs())} ending the load, and checking what is stored`);
    await wait(() => "the clients' last answers", load.rest());
    // A node that exited by itself would exit again, so skip the final reads and only check the history.
    if (cluster.broken.aborted) throw new Error(cluster.findings[0]);
    isChecking = true;
    for (const workload of inOrderOfLastLooks(workloads)) {
      const looked = lastLook(workload, stage);
      await wait(() => `the last look of ${workload.name}`, looked);
    }
    hashes = await wait(() => "the replicas' hashes", compare(cluster, findings));
  } catch (error) {
    // A wait that runs out on a starved machine shows nothing. What the nodes and the load did wrong is found below.
    if (!cluster.broken.aborted && !isChecking && load.failure === null)
      giveUpIfStarved(`the run was broken off (${(error as Error).message})`);
    if (limit.hopeless === null || (isChecking && (error as Error).message !== limit.hopeless))
      findings.push(...tellError(error as Error));
    else if (load.failure !== null) findings.push(...tellError(load.failure));
  } finally {
    clearInterval(overdue);
    clearInterval(looking);
    pauses.close();
    standstills.close();
    findings.unshift(...cluster.findings);
    const tellIt = (error: unknown): void => void findings.push(...tellError(error as Error));
    if (limit.hopeless === null)
      await within(CLOSE_MS_MAX, () => "the clients to close", load.close()).catch(tellIt);
    else await Promise.race([load.close(), pause(OVERDUE.closeMs)]).catch(tellIt);
    await within(CLOSE_MS_MAX, () => "the nodes to end", cluster.close()).catch(tellIt);
    endNotices?.();
    findings.push(...twoLeaders(join(dir, NODES)));
    if (withWipes && !withDamage) findings.push(...damagedStores(join(dir, NODES)));
    if (disk !== null) {
      // Copy the data to its usual place, so that a failure can be investigated.
      cluster.emptyDisk();
      cpSync(cluster.processes.dir, join(dir, NODES), { recursive: true });
      disk.remove();
    }
  }
  return {
    dir,
    load,
    workloads,
    nemeses: isBusy ? [absence.name] : nemeses.filter((name) => name !== CHURN),
    faults: faults.toSorted((a, b) => a.start - b.start),
    hopeless: limit.hopeless,
    longestPauseMs: Math.round(pauses.longestMs),
    story,
    notices,
    unrest,
    standstills: standstills.found,
    starvedShare: starvedShare(),
    settings,
    findings: [...new Set(findings)],
    hashes,
    loadedMs: load.nowMs() - startMs,
  };
}

/** Mounts the small file system that `disk-full` needs. If that fails, the nemesis is skipped with a message. */
function withSmallDisk(nemeses: readonly string[], timeMs: number, tell: Tell) {
  if (!nemeses.includes(diskFull.name)) return { nemeses, disk: null };
  const disk = mountSmallFileSystem(DISK_MIB + DISK_MIB_A_MINUTE * Math.floor(timeMs / 60_000));
  if (typeof disk !== "string") return { nemeses, disk };
  tell(`skipped: ${diskFull.name}, ${disk}`);
  return { nemeses: nemeses.filter((name) => name !== diskFull.name), disk: null };
}

/** Compiles the shim that `power-loss` needs. If that fails, the nemesis is skipped with a message. */
function withPowerLoss(nemeses: readonly string[], dir: string, tell: Tell) {
  if (!nemeses.includes(powerLoss.name)) return { nemeses, shim: null };
  const shim = join(dir, "power-loss.so");
  const missing = compileShim(shim);
  if (missing === null) return { nemeses, shim };
  tell(`skipped: ${powerLoss.name}, ${missing}`);
  return { nemeses: nemeses.filter((name) => name !== powerLoss.name), shim: null };
}

function newDirectory({ out, seed }: RunArguments): string {
  const stamp = new Date().toISOString().replaceAll(/[:.]/g, "-");
  const dir = resolve(join(out, `${stamp}-seed-${seed}`));
  mkdirSync(dir, { recursive: true });
  return dir;
}

async function lastLook(workload: Workload, stage: Stage): Promise<void> {
  await workload.finish?.(stage, await stage.load.client({ timeoutMs: LAST_LOOK_MS }));
}

async function progress(load: Load, workloads: readonly Workload[], broken: AbortSignal): Promise<void> {
  load.countFromNow();
  const stalled = (): string[] =>
    workloads.flatMap(({ name }) => (load.answeredSince(name) < PROGRESS_ANSWERS ? [name] : []));
  await until(
    "every workload goes on after all is healed",
    async () => {
      if (load.failure !== null || broken.aborted) return true;
      const names = stalled();
      if (names.length > 0) throw new Error(`still without: ${names.join(", ")}`);
      return true;
    },
    { limitMs: PROGRESS_MS_MAX },
  );
}

/** Runs the load without faults for the remaining time, unless all of it would fall within the grace period. */
async function calm(load: Load, broken: AbortSignal, untilMs: number): Promise<void> {
  const leftMs = untilMs - load.nowMs();
  if (leftMs <= GRACE_MS) return;
  const signal = AbortSignal.any([load.signal, broken]);
  await pause(leftMs, undefined, { signal }).catch(() => undefined);
}

async function compare(cluster: Testbed, findings: string[]): Promise<Readonly<Record<string, string>>> {
  const statuses = await cluster.processes.converged(cluster.names);
  // A node goes on applying entries while it hashes, so its current revision may be a later one.
  const hashes = Object.fromEntries(
    statuses.map(({ hash, hashRevision, name, stateHash }) => [
      name,
      `revision ${hashRevision}, hash ${hash}, with all state ${stateHash}`,
    ]),
  );
  if (new Set(Object.values(hashes)).size !== 1)
    findings.push(`the replicas differ at one index: ${JSON.stringify(hashes)}`);
  return hashes;
}

function tellError(error: Error): string[] {
  const cause = error.cause instanceof Error ? ` (${error.cause.message})` : "";
  return [
    `${["Error", "NodeFailure"].includes(error.name) ? "" : `${error.name}: `}${error.message}${cause}`,
  ];
}
