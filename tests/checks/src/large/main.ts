import { spawn } from "node:child_process";
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { closeEverything, log, option, runProgram, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { AS_DEPLOYED, RAFTKV, planCluster } from "@raftkv/kit/cluster";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { CLIENT_TIMEOUT_MS, DataSet } from "./data-set.js";
import { Limits } from "./limits.js";
import { passes, replace } from "./replace.js";

const OPTIONS = {
  keys: option.integer("keys", 10_000_000, 1_000, 1_000_000_000),
  valueBytes: option.integer("the size of a value", 256, 1, 1_000_000),
  limitMib: option.integer("the memory of each process in MiB", 512, 256, 65_536),
  putsPerSecond: option.integer("puts a second during the replacement", 500, 10, 100_000),
  byPeak: option.flag("judge by the peak even where a cgroup can be made"),
};
/** The short log makes the wiped member need a snapshot at any size. */
const FLAGS = ["--snapshot-bytes-per-second=auto", "--replace-after-ms=1000", "--log-keep-entries=100"];

async function check(settings: Values<typeof OPTIONS>): Promise<boolean | number> {
  if (!existsSync("/proc/self/status")) return skipped("a process's memory is read from Linux's /proc");
  const limits = new Limits(["n1", "n2", "n3", "command"], settings);
  let isWithin: boolean;
  let faults: string[];
  try {
    faults = await play(settings, limits);
  } finally {
    await closeEverything();
    isWithin = limits.close();
  }
  for (const fault of faults.slice(0, 20)) log(`WRONG: ${fault}`);
  return isWithin && faults.length === 0;
}

async function play(settings: Values<typeof OPTIONS>, limits: Limits): Promise<string[]> {
  const step = async <T>(what: string, act: () => Promise<T>): Promise<T> => {
    const startMs = performance.now();
    const result = await act();
    log(`${what}: ${((performance.now() - startMs) / 1_000).toFixed(1)} s; ${limits.peaks()}`);
    return result;
  };
  const command = (...args: readonly string[]): Promise<void> =>
    new Promise((resolve, reject) =>
      limits.start("command", () => {
        const child = spawn(process.execPath, [RAFTKV, ...args], { stdio: ["ignore", "ignore", "inherit"] });
        child.once("exit", (code) =>
          code === 0 ? resolve() : reject(new Error(`${args[1]} ended with ${code}`)),
        );
        return child.pid ?? -1;
      }),
    );
  const data = new DataSet(settings);
  const nodes = await planCluster({ ...AS_DEPLOYED, auto: true, flags: [...FLAGS, ...limits.flags] });
  const start = (name: string): void => limits.start(name, () => nodes.spawn(name));
  nodes.names.forEach(start);
  const { term } = await nodes.settled();
  const client = await nodes.connect({ timeoutMs: CLIENT_TIMEOUT_MS });
  // The audit of a snapshot has the most to remember once the history is compacted.
  await step("fill", async () => client.compact(await data.fill(client)));

  const { name: leader } = await nodes.leader();
  const follower = nodes.names.find((one) => one !== leader) ?? "";
  await step("kill -9 and restart", async () => {
    await nodes.kill(follower);
    start(follower);
    await passes(nodes, follower, "/ready");
  });

  const value = (number: number): string => String(number).padEnd(256, ".");
  const load = new PutLoad([await nodes.connect()], { prefix: "n/", value, mayFail: true });
  const dataBytes = settings.keys * settings.valueBytes;
  const { faults, forcedTerms, name } = await step("replace", () =>
    replace({ nodes, client, load, start, dataBytes, putsPerSecond: settings.putsPerSecond }),
  );
  const compare = async (what: string, endpoint: string): Promise<void> => {
    const lost = [...(await data.faultsAt(endpoint)), ...(await load.faultsOn(endpoint))];
    for (const fault of lost) faults.push(`${what} is wrong: ${fault}`);
  };
  await nodes.settled();
  await step("read the new member", () => compare("the new member", nodes.endpoint(name)));

  const file = join(nodes.dir, "backup.snap");
  await step("save from it", () => command("snapshot", "save", file, "--endpoints", nodes.endpoint(name)));
  const elections = (await nodes.leader()).term - term - forcedTerms;
  log(`there were ${elections} elections beside the ${forcedTerms} that the check has forced`);
  if (elections > 0) faults.push("the store's size has caused an election");
  await client.close();
  await nodes.killAll();
  for (const gone of nodes.names) rmSync(nodes.dataDir(gone), { recursive: true });

  const alone = await planCluster({ ...AS_DEPLOYED, nodes: 1, init: false, flags: limits.flags });
  const member = [
    "--name=n1",
    `--data-dir=${alone.dataDir("n1")}`,
    `--initial-cluster=n1=${alone.peerEndpoint("n1")}`,
  ];
  await step("restore", () => command("snapshot", "restore", file, ...member));
  await step("start and read the restored node", async () => {
    limits.start("n1", () => alone.spawn("n1"));
    await passes(alone, "n1", "/ready");
    await compare("the restored node", alone.endpoint("n1"));
  });
  return faults;
}

process.exitCode = await runProgram({
  name: "check large",
  about: `Fills three nodes with far more data than they have memory, and restarts one. Then it wipes a follower under writes, moves the
leadership during the transfer and kills the new leader. Last it saves a snapshot from the new member, and restores it. No key may
be missing, the transfer must not begin anew, and while there is a majority the p99 of the puts may be three times the usual one.
For 5 GB in larger values, give --keys 50000 --value-bytes 100000. The disk needs five times the size of the data.`,
  options: OPTIONS,
  run: check,
});
