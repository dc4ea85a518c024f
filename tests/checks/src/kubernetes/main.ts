// `npm run check kubernetes`: runs a real kube-apiserver on raftkv, and tries the manifests that run raftkv in Kubernetes.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { runCommand } from "@raftkv/bench/command";
import { integer, names, parseValues } from "@raftkv/bench/options";
import { addressesOf, withFolder, withSide } from "@raftkv/bench/running";
import { raftkvByCommand, THIS_BUILD } from "@raftkv/bench/sides/raftkv";
import { ApiServer, missingApiServer } from "@raftkv/bench/kubernetes/api-server";
import { checkAcceptance } from "./contrib/acceptance.js";
import { OWN_NAMESPACES, missingSandbox } from "./contrib/sandbox.js";
import { runScenario } from "@raftkv/bench/kubernetes/scenario";

const PARTS = ["store", "manifests", "pods"];
const SANDBOX_MAIN = fileURLToPath(new URL("contrib/sandbox-main.js", import.meta.url));

const HELP = `Usage: npm run check kubernetes -- [options]

The check has three parts. The first two need a kube-apiserver, and the third needs root on Linux. A part that lacks
what it needs is skipped.

  store      runs the kube-apiserver on three fresh nodes, and checks its watches, lists, contended updates, expiry
             and compaction
  manifests  gives it contrib/kubernetes, under strict field validation and the restricted Pod Security level
  pods       runs the commands and probes of contrib/kubernetes and of the compose file in Linux namespaces, through
             a rolling restart, a lost volume, a backup and a restore. No kubelet or container engine takes part

  --only PARTS           the parts to run, separated by commas              all
  --kube-apiserver FILE  the program                                        the one on the PATH
  --size N               ConfigMaps to create; the other steps scale along  1000
  --help
`;

function onStep(title: string, seconds: number): void {
  process.stdout.write(`ok  ${title} (${seconds.toFixed(1)} s)\n`);
}

async function withApiServer(
  program: string,
  signal: AbortSignal,
  body: (api: ApiServer) => Promise<void>,
): Promise<void> {
  const missing = missingApiServer(program);
  if (missing !== null) return void process.stdout.write(`SKIPPED: ${missing}\n`);
  process.stdout.write(`Starting three nodes and ${program}\n`);
  await withFolder(tmpdir(), (directory) =>
    withSide(
      raftkvByCommand(THIS_BUILD),
      { directory, nodes: 3, signal, profileDirectory: null },
      (running) => ApiServer.run({ program, endpoints: addressesOf(running), directory, signal }, body),
    ),
  );
}

async function runPods(signal: AbortSignal): Promise<void> {
  const missing = missingSandbox();
  if (missing !== null) return void process.stdout.write(`SKIPPED: the pods, because ${missing}\n`);
  process.stdout.write("Starting the pods in namespaces of their own\n");
  await withFolder(tmpdir(), async (directory) => {
    const args = [...OWN_NAMESPACES, process.execPath, SANDBOX_MAIN, directory];
    const child = spawn("unshare", args, { stdio: "inherit", signal, killSignal: "SIGKILL" });
    const [code] = (await once(child, "close")) as [number | null];
    if (code !== 0) throw new Error("the pods did not behave as the manual says");
  });
}

async function main(args: readonly string[], signal: AbortSignal): Promise<number> {
  const values = parseValues(args, { texts: ["only", "kube-apiserver", "size"], flags: [] });
  if (values === null) {
    process.stdout.write(HELP);
    return 0;
  }
  const parts = names("only", values["only"] ?? PARTS.join(","), PARTS);
  const size = integer("size", values["size"] ?? "1000", 1, 100_000);
  if (parts.includes("store") || parts.includes("manifests"))
    await withApiServer(values["kube-apiserver"] ?? "kube-apiserver", signal, async (api) => {
      if (parts.includes("store")) await runScenario(api, { size, onStep });
      if (!parts.includes("manifests")) return;
      const startMs = performance.now();
      await checkAcceptance(api);
      onStep("the manifests are accepted without a warning", (performance.now() - startMs) / 1000);
    });
  if (parts.includes("pods")) await runPods(signal);
  return 0;
}

await runCommand(HELP, (signal) => main(process.argv.slice(2), signal));
