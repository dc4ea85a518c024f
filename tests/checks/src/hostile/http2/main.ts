import { fileURLToPath } from "node:url";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { etcdApi } from "@raftkv/etcd";
import { Random, log, metricOf, option, runProgram, skipped, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { Target } from "../raw-socket.js";
import { FAULTS, fuzz } from "./fuzz.js";
import type { FuzzCounts } from "./fuzz.js";
import { findH2spec, runH2spec } from "./h2spec.js";

/** This share of the frames only warms up the process. */
const WARM_UP = 0.1;
/** Compiled code and the garbage collector's own tables grow by less than this. */
const GROWTH_BYTES_MAX = 4 * 1024 * 1024;
/** The h2spec cases that may fail without TLS, each with the reason. */
const EXCUSED: Readonly<Record<string, string>> = {
  "Sends invalid connection preface": "the address also speaks HTTP/1.1, and answers such bytes with its 400",
};

const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../certificates/${name}.pem`, import.meta.url));

async function withNode(isSecure: boolean, check: (target: Target) => Promise<boolean>): Promise<boolean> {
  const settings = isSecure ? { certFile: pem("server"), keyFile: pem("server-key") } : {};
  const cluster = await startCluster({ nodes: 1, patient: false, settings, parts: { protocols: [etcdApi] } });
  try {
    const [host = "", port = ""] = cluster.endpoint("n1").split(":");
    return await check({ host, port: Number(port) });
  } finally {
    await cluster.close();
  }
}

async function conforms(program: string, isSecure: boolean, target: Target): Promise<boolean> {
  const { failed, summary } = await runH2spec(program, target, isSecure);
  const excuseOf = (name: string): string | undefined => (isSecure ? undefined : EXCUSED[name]);
  log(`h2spec ${isSecure ? "with" : "without"} TLS: ${summary}`);
  for (const name of failed) log(`  ${name}: ${excuseOf(name) ?? "WRONG"}`);
  return summary.endsWith(` ${failed.length} failed`) && failed.every((name) => excuseOf(name) !== undefined);
}

async function bytesKept({ host, port }: Target): Promise<number> {
  const clients = (): Promise<number> => metricOf(`${host}:${port}`, "raftkv_client_connections");
  await until("the node has no clients", async () => ((await clients()) === 0 ? true : null));
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  // A buffer's memory is freed only by the second collection.
  collect();
  collect();
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function survives(frames: number, seed: number, target: Target): Promise<boolean> {
  log("random frames");
  const random = new Random(seed);
  const counts: FuzzCounts = { frames: 0, connections: 0, ends: new Map() };
  await fuzz(target, frames * WARM_UP, random, counts);
  const before = await bytesKept(target);
  for (let tenth = 2; tenth <= 10; tenth += 1) {
    log(`  ${counts.frames} of ${frames} frames`);
    await fuzz(target, (frames * tenth) / 10, random, counts);
  }
  const grown = (await bytesKept(target)) - before;
  log(`  the node read ${counts.frames} frames on ${counts.connections} connections`);
  log(`  ${[...counts.ends].map(([end, count]) => `${end}: ${count}`).join(", ")}`);
  log(`  its memory changed by ${Math.round(grown / 1024)} KiB behind the first tenth`);
  return grown < GROWTH_BYTES_MAX && Object.values(FAULTS).every((fault) => !counts.ends.has(fault));
}

async function check({ frames, seed }: { frames: number; seed: number }): Promise<boolean | number> {
  const verdicts: boolean[] = [];
  const program = findH2spec();
  if (program !== null)
    for (const isSecure of [false, true])
      verdicts.push(await withNode(isSecure, (target) => conforms(program, isSecure, target)));
  verdicts.push(await withNode(false, (target) => survives(frames, seed, target)));
  log(verdicts.includes(false) ? "BROKEN" : "kept");
  if (verdicts.includes(false)) return false;
  return program !== null || skipped("h2spec is not on the PATH, and Go could not build it");
}

process.exitCode = await runProgram({
  name: "check http2",
  about: `Runs h2spec, then sends random and damaged frames to a node in this process (C6, C7). Fails if an h2spec case
fails that has no known excuse, or if the frames cause an internal error or leak memory.`,
  options: { frames: option.integer("random frames to send", 10_000_000, 0), seed: option.seed() },
  run: check,
});
