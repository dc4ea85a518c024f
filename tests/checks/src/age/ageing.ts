import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, log, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { LOADS } from "./loads.js";
import { atOneSpeed, costsOf, processorMs, sizesOf } from "./measures.js";
import type { Sample } from "./measures.js";

const SAMPLES = 24;
/** History is kept for this many rounds, and not for a time, so that its size does not depend on the machine's speed. */
const HISTORY_ROUNDS = 50;
/** The log reaches these limits early in the run. */
const SHORT_LOG = ["--wal-segment-bytes", "1MiB", "--log-keep-entries", "200"];

export interface Run {
  readonly loads: readonly (keyof typeof LOADS)[];
  readonly nodes?: number;
  readonly hasBackup?: boolean;
  readonly keepsHistory?: boolean;
}

export interface Ageing extends Run {
  readonly dir: string;
  readonly checkpoints: number;
  readonly usesPerRound: number;
  readonly build: string | null;
  readonly withTimes: boolean;
}

/** Ages a cluster in `dir`, and returns the samples of n1, which takes a checkpoint after each round and never restarts. */
export async function age(run: Ageing): Promise<Sample[]> {
  const { build, dir, nodes = 1 } = run;
  const flags = [...SHORT_LOG, ...(run.hasBackup === true ? backupFlags(dir) : [])];
  const cluster = await planCluster({ processes: true, nodes, dir, flags });
  if (build !== null) for (const name of cluster.names) cluster.builds.set(name, build);
  try {
    const samples = await loadAndSample(cluster, run);
    for (const name of cluster.names) await cluster.stop(name);
    if (run.withTimes) await addRestarts(cluster, samples);
    const starts = cluster.names.map(
      (name) =>
        `"$@" node start --name ${name} --data-dir ${name} --listen-client ${cluster.endpoint(name)} --listen-peer ${cluster.peerEndpoint(name)} ${flags.map((flag) => flag.replace(dir, ".")).join(" ")} &`,
    );
    const script = [
      "# Run this in its directory, with the raftkv command as its arguments.",
      "trap 'kill $(jobs -p)' EXIT",
      ...starts,
      "wait\n",
    ];
    writeFileSync(join(dir, "start.bash"), script.join("\n"));
    return samples;
  } finally {
    await cluster.close();
  }
}

export function backupFlags(dir: string, keep = "30s"): string[] {
  const location = join(dir, "backup");
  const keyFile = join(dir, "backup.key");
  mkdirSync(location, { recursive: true });
  writeFileSync(keyFile, randomBytes(32).toString("hex"), { mode: 0o600 });
  return [
    "--backup-to",
    location,
    "--backup-key-file",
    keyFile,
    "--backup-every-ms",
    "500",
    "--backup-keep-ms",
    keep,
  ];
}

async function loadAndSample(cluster: NodeProcesses, run: Ageing): Promise<Sample[]> {
  const pids = cluster.names.map((name) => cluster.spawn(name));
  await cluster.settled();
  const client = await cluster.connect();
  const context = {
    client,
    connect: () => connect({ endpoints: cluster.endpoints, timeoutMs: PATIENCE_MS }),
    uses: run.usesPerRound,
  };
  const loads = await Promise.all(run.loads.map((name) => LOADS[name](context)));
  const checkpoint = async (): Promise<void> => {
    const response = await fetch(`http://${cluster.endpoint("n1")}/v1/admin/checkpoint`, { method: "POST" });
    const text = await response.text();
    if (!response.ok) throw new Error(`a checkpoint failed: ${text}`);
  };
  const samples: Sample[] = [];
  for (let round = 1, floor = 0; round <= run.checkpoints; round++) {
    // A checkpoint is skipped unless something has been written.
    const [{ revision }] = await Promise.all([
      client.put("round", String(round)),
      ...loads.map((load) => load(round)),
    ]);
    if (round % HISTORY_ROUNDS === 0 && run.keepsHistory !== true) {
      if (floor > 0) await client.compact(floor);
      floor = revision;
    }
    await checkpoint();
    if (round * SAMPLES < (samples.length + 1) * run.checkpoints) continue;
    const sizes = sizesOf(pids[0] as number, cluster.dataDir("n1"));
    if (run.withTimes) await copyAsAfterCrash(cluster, samples.length);
    samples.push({ ...sizes, ...(run.withTimes ? await costsOf(pids, client, checkpoint) : {}) });
    if (samples.length % 4 === 0) log(`  ${round} of ${run.checkpoints} checkpoints`);
  }
  await client.close();
  return atOneSpeed(samples);
}

async function copyAsAfterCrash(cluster: NodeProcesses, sample: number): Promise<void> {
  const copy = cluster.dataDir(`copy-${sample}`);
  cluster.pause("n1");
  // A thread may finish its removal of a file after the signal.
  await until("the files are copied", () => {
    rmSync(copy, { recursive: true, force: true });
    cpSync(cluster.dataDir("n1"), copy, { recursive: true });
    return true;
  });
  cluster.resume("n1");
}

/** Starts n1 from each sample's copy. A restart during the run would hide whatever only a restart removes. */
async function addRestarts(cluster: NodeProcesses, samples: readonly Sample[]): Promise<void> {
  const [own, aside] = [cluster.dataDir("n1"), cluster.dataDir("aside")];
  renameSync(own, aside);
  // The stride mixes early and late copies, so that a change in the machine's speed hits both.
  for (let turn = 0; turn < SAMPLES; turn++) {
    const at = (7 * turn) % SAMPLES;
    renameSync(cluster.dataDir(`copy-${at}`), own);
    const pid = cluster.spawn("n1");
    await cluster.reach(
      "n1 has opened its store",
      async () => ((await cluster.status("n1")).revision ? true : null),
      ["n1"],
    );
    (samples[at] as Sample).restart = processorMs(pid);
    await cluster.kill("n1");
    rmSync(own, { recursive: true });
  }
  renameSync(aside, own);
}
