// Runs the Go program in client/ on raftkv and on etcd, and compares what it prints.
import { deepStrictEqual } from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { withFolder } from "@raftkv/bench/running";
import { skipped } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { EtcdProcesses, versionOf } from "@raftkv/kit/harness/etcd-processes";

const SOURCE = fileURLToPath(new URL("../../src/kubernetes/client", import.meta.url));
const run = promisify(execFile);

export async function checkStorageClient(signal: AbortSignal): Promise<number> {
  if (spawnSync("go", ["version"]).status !== 0)
    return skipped("the storage client, because Go is not installed");
  process.stdout.write("Building Kubernetes' storage client and etcd, which takes minutes the first time\n");
  await withFolder(tmpdir(), async (directory) => {
    const go = async (...args: string[]) => (await run("go", args, { cwd: SOURCE, signal })).stdout.trim();
    await go("build", "-o", directory, "./...");
    async function answersOf(
      [endpoint = ""]: readonly string[],
      stop: () => Promise<void>,
    ): Promise<string[]> {
      try {
        return (await run(join(directory, "storage-client"), [endpoint], { signal })).stdout
          .trim()
          .split("\n");
      } finally {
        await stop();
      }
    }
    const etcd = await EtcdProcesses.start(join(directory, "etcd"), 1);
    const expected = await answersOf(etcd.endpoints, () => etcd.stop());
    const raftkv = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
    deepStrictEqual(await answersOf(raftkv.endpoints, () => raftkv.close()), expected);
    const versions = `${await go("list", "-m", "k8s.io/apiserver")} and etcd ${versionOf(join(directory, "etcd"))}`;
    process.stdout.write(`ok  ${expected.length} pages, streams and watches are the same with ${versions}\n`);
  });
  return 0;
}
