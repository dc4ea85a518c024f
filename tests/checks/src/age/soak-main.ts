import { deepStrictEqual, fail, ok } from "node:assert";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, atExit, log, option, runProgram, skipped, temporaryDirectory } from "@raftkv/kit";
import { AS_DEPLOYED, RAFTKV, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { NUMERIC_SETTINGS } from "@raftkv/node";
import { passes } from "../large/replace.js";
import { backupFlags } from "./ageing.js";
import { LOADS } from "./loads.js";
import { sizesOf } from "./measures.js";

const ROUND_MS = 500;
const PUTS_PER_ROUND = 40;
const QUARTERS = 4;
const BACKUP_BYTES = "the backup: bytes";
const GROWTH_MAX = 1.1;
/** A log keeps a segment for reuse once it has needed it, which may first happen late in a run. */
const SEGMENT_MIB = NUMERIC_SETTINGS.walSegmentBytes.default / 2 ** 20;
/** Each quarter has the same faults. They spare n1, because a restart would hide a leak. */
const FAULTS = [
  { victim: "n2", leader: "n1", losesDisk: false },
  { victim: "n3", leader: "n1", losesDisk: true },
  { victim: "n3", leader: "n3", losesDisk: false },
  { victim: "n2", leader: "n2", losesDisk: true },
] as const;

/** Returns 512 characters that do not compress. */
const noise = (number: number): string =>
  createHash("shake256", { outputLength: 384 }).update(String(number)).digest("base64");

class Soak {
  /** The peak of each measure in each quarter. */
  readonly peaks = new Map<string, number[]>();
  readonly #pids = new Map<string, number>();
  readonly #nodes: NodeProcesses;

  constructor(nodes: NodeProcesses) {
    this.#nodes = nodes;
    for (const name of nodes.names) this.#pids.set(name, nodes.spawn(name));
  }

  async strike(client: Client, { leader, losesDisk, victim }: (typeof FAULTS)[number]): Promise<void> {
    const nodes = this.#nodes;
    await client.members.transferLeadership({ to: leader });
    this.#pids.delete(victim);
    await nodes.kill(victim);
    if (losesDisk) await rm(nodes.dataDir(victim), { recursive: true });
    const pid = nodes.spawn(victim);
    await passes(nodes, victim, "/voting");
    this.#pids.set(victim, pid);
  }

  sample(quarter: number, backup: string): void {
    const note = (measure: string, value = NaN): void => {
      const peaks = this.peaks.get(measure) ?? [];
      peaks[quarter] = Math.max(peaks[quarter] ?? 0, value);
      this.peaks.set(measure, peaks);
    };
    note(BACKUP_BYTES, sizesOf(process.pid, backup).bytes);
    for (const [name, pid] of this.#pids) {
      const sizes = sizesOf(pid, this.#nodes.dataDir(name));
      for (const measure of ["memory", "descriptors", "files", "bytes"] as const)
        note(`${name === "n1" ? name : "the others"}: ${measure}`, sizes[measure]);
    }
  }
}

async function check({ minutes }: { readonly minutes: number }): Promise<boolean | number> {
  if (!existsSync("/proc/self/status")) return skipped("a process's memory is read from Linux's /proc");
  const dir = temporaryDirectory({ disk: true });
  atExit(() => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
  const flags = ["--history-keep-ms=1m", "--replace-after-ms=5s", ...backupFlags(dir, "2m")];
  const nodes = await planCluster({ ...AS_DEPLOYED, auto: true, flags });
  const soak = new Soak(nodes);
  await nodes.settled();
  const client = await nodes.connect({ timeoutMs: PATIENCE_MS });
  const another = (): Promise<Client> => connect({ endpoints: nodes.endpoints, timeoutMs: PATIENCE_MS });
  const loads = await Promise.all(
    Object.values(LOADS).map((load) => load({ client, connect: another, uses: 8 })),
  );
  const roundsPerFault = Math.ceil((minutes * 60_000) / ROUND_MS / QUARTERS / FAULTS.length);
  // No key is overwritten before it has been audited.
  const keys = roundsPerFault * PUTS_PER_ROUND;
  const ledger = new PutLoad([client], { prefix: "ledger/", keys, value: noise }).watch();
  await client.put("held", "", { lease: await client.lease({ ttlSeconds: 30 }) });

  const beganMs = performance.now();
  let round = 0;
  const load = async (quarter: number): Promise<void> => {
    do {
      round += 1;
      // A lost job would keep its round waiting for ever.
      const overdue = setTimeout(() => fail(`round ${round} has not ended`), 2 * PATIENCE_MS);
      await Promise.all([ledger.blast(PUTS_PER_ROUND, PUTS_PER_ROUND), ...loads.map((each) => each(round))]);
      clearTimeout(overdue);
      soak.sample(quarter, join(dir, "backup"));
      await pause(Math.max(0, beganMs + round * ROUND_MS - performance.now()));
    } while (round % roundsPerFault !== 0);
  };
  for (let quarter = 0; quarter < QUARTERS; quarter += 1)
    for (const fault of FAULTS) {
      await Promise.all([load(quarter), soak.strike(client, fault)]);
      await nodes.settled();
      deepStrictEqual(await ledger.faults(), []);
      for (const endpoint of nodes.endpoints) deepStrictEqual(await ledger.faultsOn(endpoint), [], endpoint);
      const peaks = [...soak.peaks.values()].map((values) => values[quarter]?.toFixed(0));
      log(`quarter ${quarter + 1}: none of ${ledger.acknowledged} puts is lost; peaks ${peaks.join(" ")}`);
    }
  ok(await client.get("held"), "a lease that was renewed has expired");
  const tookMinutes = (performance.now() - beganMs) / 60_000;
  log(`the load took ${tookMinutes.toFixed(1)} minutes`);
  await ledger.stop();
  await client.close();
  await nodes.killAll();
  const verify = [RAFTKV, "backup", "verify", join(dir, "backup"), "--max-age", "1m"];
  const env = { ...process.env, RAFTKV_BACKUP_KEY_FILE: join(dir, "backup.key") };
  log((await promisify(execFile)(process.execPath, verify, { env })).stdout);
  const verdicts = [...soak.peaks].map(([measure, peaks]) => isLevel(measure, peaks));
  return verdicts.every(Boolean) && tookMinutes <= GROWTH_MAX * minutes;
}

function isLevel(measure: string, peaks: readonly number[]): boolean {
  const [second = NaN, last = NaN] = [peaks[1], peaks[3]];
  const hasLog = measure.endsWith(": bytes") && measure !== BACKUP_BYTES;
  const isWithin = last <= GROWTH_MAX * second + (hasLog ? SEGMENT_MIB : 0);
  const curve = peaks.map((peak) => peak.toFixed(0).padStart(6)).join("");
  log(`${measure.padEnd(24)}${curve}, x${(last / second).toFixed(2)}: ${isWithin ? "level" : "GROWS"}`);
  return isWithin;
}

process.exitCode = await runProgram({
  name: "check soak",
  about: `Sends three nodes the loads of "check age" and watched puts, at a steady rate, with compaction and a backup. Sixteen times, a
follower or the leader is killed or loses its disk. The rate must hold, and no put be lost. The last quarter's peaks of memory (MiB),
descriptors, files and bytes (MiB) may be a tenth above the second's, and a node's bytes one log segment more.
They take ten minutes to settle, so a short run fails.`,
  options: { minutes: option.integer("the length of the run", 60, 1, 10_000) },
  run: check,
});
