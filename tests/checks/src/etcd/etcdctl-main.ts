import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { log, option, runProgram, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { AS_DEPLOYED, RAFTKV, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { EtcdProcesses, etcdMissing, versionOf } from "@raftkv/kit/harness/etcd-processes";
import { SCRIPT } from "./etcdctl-script.js";
import type { Step } from "./etcdctl-script.js";
import { EtcdctlSession } from "./etcdctl-session.js";
import type { Outcome } from "./etcdctl-session.js";

const DOCS = readFileSync(new URL("../../../../docs/reference/etcd.md", import.meta.url), "utf8");

const OPTIONS = {
  etcd: option.text("the etcd program", "etcd"),
  etcdctl: option.list("the etcdctl programs (default etcdctl)", ["etcdctl"]),
  verbose: option.flag("print every command and its output"),
};
type Settings = Values<typeof OPTIONS>;

function judge({ remarks }: Step, expected: Outcome, found: Outcome): "same" | "documented" | "different" {
  if (expected.status !== found.status || found.status === -1) return "different";
  if (expected.output === found.output || remarks.has("unseen")) return "same";
  const reason = remarks.get("differs");
  return reason !== undefined && DOCS.includes(reason) ? "documented" : "different";
}

function show(who: string, { output, status }: Outcome): void {
  log(`  ${who}, status ${status ?? "none"}:\n${output.trimEnd().replace(/^/gm, "    ")}`);
}

/** Returns whether all differences are documented. */
async function runScript(etcdctl: string, etcd: EtcdProcesses, raftkv: NodeProcesses, settings: Settings) {
  const spare = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const file = join(raftkv.dir, "raftkv.snapshot");
  const peers = raftkv.names.map((name) => raftkv.peerEndpoint(name));
  const [theirs, ours] = await Promise.all([
    EtcdctlSession.open(etcdctl, {
      endpoints: etcd.endpoints,
      peers: etcd.peers,
      spare,
      file: `${file}.etcd`,
    }),
    EtcdctlSession.open(etcdctl, { endpoints: raftkv.endpoints, peers, spare, file }),
  ]);
  const [client, server] = [versionOf(etcdctl, "version"), versionOf(settings.etcd)];
  const steps = SCRIPT.filter(({ remarks }) => !remarks.has("new") || [client, server].every(isNew));
  const counts = { same: 0, documented: 0, different: 0 };
  for (const step of steps) {
    const [expected, found] = await Promise.all([theirs.run(step), ours.run(step)]);
    const verdict = judge(step, expected, found);
    counts[verdict] += 1;
    if (verdict !== "different" && !settings.verbose) continue;
    log(`${verdict}: ${step.line}`);
    if (verdict !== "same") show("etcd", expected);
    show("raftkv", found);
  }
  const inspected = spawnSync(process.execPath, [RAFTKV, "snapshot", "inspect", file], { encoding: "utf8" });
  if (inspected.status !== 0) log(`raftkv refuses the snapshot that etcdctl saved: ${inspected.stderr}`);
  log(
    `etcdctl ${client}, beside etcd ${server}: ${steps.length} commands; ${counts.same} the same, ` +
      `${counts.documented} differ as docs/reference/etcd.md says, ${counts.different} differ otherwise`,
  );
  return counts.different === 0 && inspected.status === 0;
}

function isNew(version: string): boolean {
  return !/^3\.[0-5]\./.test(version);
}

async function check(etcdctl: string, settings: Settings): Promise<boolean> {
  const etcd = await EtcdProcesses.start(settings.etcd, 3);
  try {
    const raftkv = await startCluster({
      ...AS_DEPLOYED,
      nodes: 3,
      env: { RAFTKV_ELECTION_TIMEOUT_MS: "1000" },
    });
    try {
      return await runScript(etcdctl, etcd, raftkv, settings);
    } finally {
      await raftkv.close();
    }
  } finally {
    await etcd.stop();
  }
}

async function checkAll(settings: Settings): Promise<boolean | number> {
  const absent = settings.etcdctl.find((program) => spawnSync(program, ["version"]).error !== undefined);
  const missing =
    absent === undefined
      ? etcdMissing(settings.etcd)
      : `${absent} is not installed (Debian: apt-get install etcd-client)`;
  if (missing !== null) return skipped(missing);
  let isSame = true;
  for (const etcdctl of settings.etcdctl) isSame = (await check(etcdctl, settings)) && isSame;
  return isSame;
}

process.exitCode = await runProgram({
  name: "check etcdctl",
  about: `Runs a script of etcdctl commands against three etcd members and three raftkv nodes. Fails if the exit status
differs, or if the output differs for a reason that docs/reference/etcd.md does not give.`,
  options: OPTIONS,
  run: checkAll,
});
