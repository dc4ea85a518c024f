// `npm run check http2`: h2spec, then random and damaged frames, against a node in this process (C6, C7). Exits 1 when a case fails
// that is not excused, or the frames find a bug or leave something behind; 2 for a wrong option.
import { randomInt } from "node:crypto";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { etcdApi } from "@raftkv/etcd";
import { Random, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { Target } from "../raw-socket.js";
import { FAULTS, fuzz } from "./fuzz.js";
import type { FuzzCounts } from "./fuzz.js";
import { findH2spec, runH2spec } from "./h2spec.js";

const USAGE = "usage: npm run check http2 -- [--frames 10000000] [--seed N]";
/** The first part of the frames only warms the process up. */
const WARM_UP = 0.1;
/** Compiled code and the collector's own tables grow by less. */
const GROWTH_BYTES_MAX = 4 * 1024 * 1024;
/** Cases of h2spec that may fail without TLS, and why. */
const EXCUSED: Readonly<Record<string, string>> = {
  "Sends invalid connection preface": "the address also speaks HTTP/1.1, and answers such bytes with its 400",
};

const log = (line: string): void => void process.stdout.write(`${line}\n`);
const pem = (name: string): string =>
  fileURLToPath(new URL(`../../../../certificates/${name}.pem`, import.meta.url));

async function withNode(isSecure: boolean, check: (target: Target) => Promise<boolean>): Promise<boolean> {
  const settings = isSecure ? { certFile: pem("server"), keyFile: pem("server-key") } : {};
  const cluster = await startCluster({ nodes: 1, patient: false, settings, parts: { lendTo: etcdApi } });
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
  // The memory of buffers is given back a collection later.
  collect();
  collect();
  const { arrayBuffers, heapUsed } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function survives(frames: number, seed: number, target: Target): Promise<boolean> {
  log(`random frames, again with: npm run check http2 -- --frames ${frames} --seed ${seed}`);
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

function readArguments(): { readonly frames: number; readonly seed: number } | null {
  try {
    const { values } = parseArgs({
      options: {
        frames: { type: "string", default: "10000000" },
        seed: { type: "string", default: String(randomInt(2 ** 32)) },
      },
    });
    for (const [name, value] of Object.entries(values))
      if (!/^\d{1,15}$/.test(value)) throw new RangeError(`--${name} must be a whole number`);
    return { frames: Number(values.frames), seed: Number(values.seed) };
  } catch (error) {
    process.stderr.write(`error: ${(error as Error).message}\n${USAGE}\n`);
    return null;
  }
}

const settings = readArguments();
if (settings === null) process.exitCode = 2;
else {
  const verdicts: boolean[] = [];
  const program = findH2spec();
  if (program === null) log("h2spec is SKIPPED: it is not on the PATH, and Go could not build it");
  else
    for (const isSecure of [false, true])
      verdicts.push(await withNode(isSecure, (target) => conforms(program, isSecure, target)));
  verdicts.push(await withNode(false, (target) => survives(settings.frames, settings.seed, target)));
  log(verdicts.includes(false) ? "BROKEN" : "kept");
  process.exitCode = verdicts.includes(false) ? 1 : 0;
}
