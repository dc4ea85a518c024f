// `npm run check kubernetes`: runs a real kube-apiserver on raftkv, and tries the manifests that run raftkv in Kubernetes.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { runCommand, someOf } from "@raftkv/bench/command";
import { addressesOf, withFolder, withSide } from "@raftkv/bench/running";
import { raftkvByCommand, THIS_BUILD } from "@raftkv/bench/sides/raftkv";
import { ApiServer, missingApiServer } from "@raftkv/bench/kubernetes/api-server";
import { option, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { NO_S3_SERVER, installedS3Programs } from "@raftkv/kit/harness/s3-server";
import { checkAcceptance } from "./contrib/acceptance.js";
import { OWN_NAMESPACES, missingSandbox } from "./contrib/sandbox.js";
import { checkStorageClient } from "./storage-client.js";
import { runScenario } from "@raftkv/bench/kubernetes/scenario";

const SANDBOX_MAIN = fileURLToPath(new URL("contrib/sandbox-main.js", import.meta.url));

const ABOUT = `The check has four parts. The first needs Go, the next two a kube-apiserver, and the last root on Linux and rclone or weed.
A part that lacks what it needs is skipped, and the check then ends with 77.

  client     builds Kubernetes' storage client and etcd, and compares its lists, streams and watches on both servers
  store      runs the kube-apiserver on three fresh nodes, and checks its watches, lists, contended updates, expiry
             and compaction
  manifests  gives it contrib/kubernetes, under strict field validation and the restricted Pod Security level
  pods       runs the commands and probes of contrib/kubernetes and of the compose file in Linux namespaces, through
             a rolling restart, a lost volume, a backup and a restore. No kubelet or container engine takes part`;

const OPTIONS = {
  only: someOf("the parts to run", ["client", "store", "manifests", "pods"]),
  kubeApiserver: option.text("the program", "kube-apiserver"),
  size: option.integer("ConfigMaps to create; the other steps scale along", 1_000, 1, 100_000),
};

function onStep(title: string, seconds: number): void {
  process.stdout.write(`ok  ${title} (${seconds.toFixed(1)} s)\n`);
}

async function withApiServer(
  program: string,
  signal: AbortSignal,
  body: (api: ApiServer) => Promise<void>,
): Promise<number> {
  const missing = missingApiServer(program);
  if (missing !== null) return skipped(missing);
  process.stdout.write(`Starting three nodes and ${program}\n`);
  await withFolder(tmpdir(), (directory) =>
    withSide(
      raftkvByCommand(THIS_BUILD),
      { directory, nodes: 3, signal, profileDirectory: null },
      (running) => ApiServer.run({ program, endpoints: addressesOf(running), directory, signal }, body),
    ),
  );
  return 0;
}

async function runPods(signal: AbortSignal): Promise<number> {
  const noServer = installedS3Programs().length === 0 ? `they need an S3 server: ${NO_S3_SERVER}` : null;
  const missing = missingSandbox() ?? noServer;
  if (missing !== null) return skipped(`the pods, because ${missing}`);
  process.stdout.write("Starting the pods in namespaces of their own\n");
  await withFolder(tmpdir(), async (directory) => {
    const args = [...OWN_NAMESPACES, process.execPath, SANDBOX_MAIN, directory];
    const child = spawn("unshare", args, { stdio: "inherit", signal, killSignal: "SIGKILL" });
    const [code] = (await once(child, "close")) as [number | null];
    if (code !== 0) throw new Error("the pods did not behave as the manual says");
  });
  return 0;
}

async function main(values: Values<typeof OPTIONS>, signal: AbortSignal): Promise<number> {
  const { only: parts, kubeApiserver, size } = values;
  let code = parts.includes("client") ? await checkStorageClient(signal) : 0;
  if (parts.includes("store") || parts.includes("manifests"))
    code |= await withApiServer(kubeApiserver, signal, async (api) => {
      if (parts.includes("store")) await runScenario(api, { size, onStep });
      if (!parts.includes("manifests")) return;
      const startMs = performance.now();
      await checkAcceptance(api);
      onStep("the manifests are accepted without a warning", (performance.now() - startMs) / 1000);
    });
  if (parts.includes("pods")) code |= await runPods(signal);
  return code;
}

await runCommand({ name: "check kubernetes", about: ABOUT, options: OPTIONS, run: main });
