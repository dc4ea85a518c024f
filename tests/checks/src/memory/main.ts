import { existsSync, readFileSync } from "node:fs";
import type { Client } from "@raftkv/client";
import { closeEverything, log, metricOf, option, runProgram, skipped, until } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import { Cgroup } from "./cgroup.js";

const MIB = 1024 * 1024;
const NODE = "n1";
const KEPT_RECORDS = 1_000;
const INDEX_BYTES_MAX = 4 * MIB;
const TTL_SECONDS = 5;
const VALUE = "x".repeat(100);
const REQUESTS_AT_ONCE = 500;
const PROGRESS_MS = 5_000;
const PATIENCE = { limitMs: 300_000, everyMs: 500 };

interface Settings {
  readonly appends: number;
  readonly keys: number;
  readonly limitMib: number;
  readonly historyKeepMs: number;
  readonly hideLimit: boolean;
  readonly byPeak: boolean;
}

/** Returns a field of the process's status in MiB. VmHWM is the peak of its resident memory, with mapped files. */
function mibOf(pid: number, field: "VmHWM" | "VmRSS" | "RssAnon"): number {
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  return Math.ceil(Number(new RegExp(`^${field}:\\s*(\\d+) kB`, "m").exec(status)?.[1]) / 1024);
}

/**
 * Without a cgroup, the node learns of the limit in the two ways that it would in a cgroup. Node.js
 * reports the limit, and V8 gives half of it to the old generation and 1/128 of that to each semi-space.
 */
function limitedTo(limitMib: number): NodeJS.ProcessEnv {
  const options = [
    `--import=data:text/javascript,process.constrainedMemory=()=>${limitMib * MIB}`,
    `--max-old-space-size=${Math.ceil(limitMib / 2)}`,
    `--max-semi-space-size=${Math.min(16, Math.ceil(limitMib / 256))}`,
  ];
  return { NODE_OPTIONS: [process.env["NODE_OPTIONS"] ?? "", ...options].join(" ") };
}

async function send(
  what: string,
  count: number,
  pid: number,
  request: (number: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const progress = setInterval(() => {
    log(
      `  ${next} of ${count} ${what}, ${mibOf(pid, "VmRSS")} MiB resident, ${mibOf(pid, "RssAnon")} MiB of it anonymous`,
    );
  }, PROGRESS_MS);
  const caller = async (): Promise<void> => {
    while (next < count) await request(next++);
  };
  await Promise.all(Array.from({ length: REQUESTS_AT_ONCE }, caller)).finally(() => clearInterval(progress));
}

async function check(settings: Settings): Promise<boolean | number> {
  if (!existsSync("/proc/self/status"))
    return skipped("the peak of a process's memory is read from Linux's /proc");
  const { byPeak, hideLimit, limitMib } = settings;
  const cgroup = byPeak || hideLimit ? null : Cgroup.make(limitMib * MIB);
  if (cgroup === null) {
    const peakMib = await load(settings, null);
    log(
      `the node took at most ${peakMib} MiB: ${peakMib <= limitMib ? "within" : "MORE THAN"} ${limitMib} MiB`,
    );
    return peakMib <= limitMib;
  }
  try {
    await load(settings, cgroup);
    return cgroup.kills === 0;
  } finally {
    await closeEverything();
    log(`in a cgroup of ${limitMib} MiB, the kernel killed ${cgroup.kills} processes`);
    cgroup.remove();
  }
}

/** Runs the load, and returns the peak of the node's resident memory in MiB. */
async function load(settings: Settings, cgroup: Cgroup | null): Promise<number> {
  const { appends, hideLimit, historyKeepMs, keys, limitMib } = settings;
  const env = hideLimit || cgroup !== null ? {} : limitedTo(limitMib);
  const nodes = await planCluster({
    ...AS_DEPLOYED,
    nodes: 1,
    env,
    flags: ["--history-keep-ms", `${historyKeepMs}`],
  });
  const metric = (name: string): Promise<number> => metricOf(nodes.endpoint(NODE), `raftkv_store_${name}`);
  let pid = 0;
  let peakMib = 0;
  const start = async (): Promise<Client> => {
    pid = cgroup?.within(() => nodes.spawn(NODE)) ?? nodes.spawn(NODE);
    await nodes.ready(NODE);
    return nodes.connect();
  };
  const report = async (when: string): Promise<void> => {
    const indexMib = Math.ceil((await metric("header_bytes")) / MIB);
    const held = `${await metric("keys")} keys are left, and the index takes ${indexMib} MiB`;
    log(`${when}: the peak is ${mibOf(pid, "VmHWM")} MiB; ${held}`);
    peakMib = Math.max(peakMib, mibOf(pid, "VmHWM"));
  };
  const keysGone = (): Promise<unknown> =>
    until(
      "the trimmed records and expired keys are gone",
      async () => (await metric("keys")) <= 2 * KEPT_RECORDS,
      PATIENCE,
    );

  const client = await start();
  await report("at the start");
  const stream = client.stream("events");
  await stream.create({ keepRecords: KEPT_RECORDS });
  await send("appends", appends, pid, () => stream.append([{ body: VALUE }]));
  await keysGone();
  await report(`after ${appends} appends`);
  await send("puts", keys, pid, (number) =>
    client.put(`session/${number}`, VALUE, { ttlSeconds: TTL_SECONDS }),
  );
  await keysGone();
  await report(`after ${keys} keys have expired`);
  await client.close();
  await nodes.kill(NODE);
  await start();
  await keysGone();
  await until(
    "a checkpoint has shrunk the index",
    async () => (await metric("header_bytes")) <= INDEX_BYTES_MAX,
    PATIENCE,
  );
  await report("after kill -9 and a restart");
  return peakMib;
}

process.exitCode = await runProgram({
  name: "check memory",
  about: `Sends one node single appends to a stream that keeps ${KEPT_RECORDS} records, then puts keys that expire, then kills and
restarts the node. The node runs in a cgroup (v1) with the limit, and must not be killed. Where no cgroup can be made,
the node is told of the limit, and the peak of its resident memory must stay below it.`,
  options: {
    appends: option.integer("appends of one record", 3_000_000, 0, 1_000_000_000),
    keys: option.integer(`keys that expire after ${TTL_SECONDS} s`, 1_000_000, 0, 1_000_000_000),
    limitMib: option.integer("the limit in MiB", 256, 64, 65_536),
    historyKeepMs: option.integer("the node's setting; 0 never compacts the history", 0, 0, 3_600_000),
    byPeak: option.flag("judge by the peak even where a cgroup can be made"),
    hideLimit: option.flag("do not tell the node of the limit"),
  },
  run: check,
});
