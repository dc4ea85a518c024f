// `npm run check kubernetes`: runs a real kube-apiserver on raftkv, and tries the manifests that run raftkv in Kubernetes.
import { tmpdir } from "node:os";
import { runCommand, someOf } from "@raftkv/bench/command";
import { addressesOf, withFolder, withSide } from "@raftkv/bench/running";
import { raftkvByCommand, THIS_BUILD } from "@raftkv/bench/sides/raftkv";
import { ApiServer, missingApiServer } from "@raftkv/bench/kubernetes/api-server";
import { option, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { checkAcceptance } from "./acceptance.js";
import { checkStorageClient } from "./storage-client.js";
import { runScenario } from "@raftkv/bench/kubernetes/scenario";

const ABOUT = `The check has three parts. The first needs Go, and the others a kube-apiserver.
A part that lacks what it needs is skipped, and the check then ends with 77.

  client     builds Kubernetes' storage client and etcd, and compares its lists, streams and watches on both servers
  store      runs the kube-apiserver on three fresh nodes, and checks its watches, lists, contended updates, expiry
             and compaction
  manifests  gives it contrib/kubernetes, under strict field validation and the restricted Pod Security level`;

const OPTIONS = {
  only: someOf("the parts to run", ["client", "store", "manifests"]),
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
  return code;
}

await runCommand({ name: "check kubernetes", about: ABOUT, options: OPTIONS, run: main });
