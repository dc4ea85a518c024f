import { cpSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, skipFor } from "@raftkv/kit";
import { expect } from "chai";
import { commandLineOf, nodeProcessState, requireCluster, runningNodes } from "@raftkv/launcher";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";

describe("a local cluster whose folder moves", () => {
  it("keeps its node after a renaming or a move to another disk, but a copy gets none", async function () {
    skipFor(this, process.platform === "linux" ? null : "only Linux shows a process's paths exactly");
    const folder = new ClusterFolder();
    closeWithTest(folder);
    const at = (name: string): string => join(folder.cwd, name);
    const runningIn = (name: string): number => runningNodes(at(name), requireCluster(at(name))).length;
    await folder.must(`cluster start --detach --nodes 1 ${FREE_PORTS}`);
    const pid = folder.nodes()[0]?.pid ?? 0;
    // The node is paused, since it would otherwise stop by itself.
    await folder.must("cluster kill n1 --signal SIGSTOP");
    cpSync(join(folder.directory, "cluster.json"), at("copy/cluster.json"));
    expect(runningIn("copy")).to.equal(0);
    renameSync(folder.directory, at("renamed"));
    try {
      mkdirSync(join(folder.directory, "n1"), { recursive: true });
      expect([runningIn("renamed"), runningIn("copy")]).to.deep.equal([1, 0]);
      rmSync(folder.directory, { recursive: true });
      const earlier = `${pid} 1 0:0`;
      expect(nodeProcessState(pid, at("copy/n1"), earlier), "with a reused pid").to.equal("gone");
      await folder.must("cluster stop --dir copy");
      expect(commandLineOf(pid)).to.equal(null);
    } finally {
      rmSync(folder.directory, { recursive: true, force: true });
      renameSync(at("renamed"), folder.directory);
    }
  });
});
