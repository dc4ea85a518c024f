import { cpSync, renameSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { closeWithTest, skipWithout } from "@raftkv/kit";
import { expect } from "chai";
import { requireCluster, withNode, writeCluster } from "@raftkv/launcher";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";
import { startCommand } from "../support/process.js";

const AS_DARWIN = fileURLToPath(new URL("../../../../scripts/platforms/as-darwin.cjs", import.meta.url));

describe("a local cluster on a system without /proc", () => {
  let folder: ClusterFolder;
  beforeEach(function () {
    skipWithout(this, "ps");
    folder = new ClusterFolder();
    closeWithTest(folder);
  });

  async function cluster(line: string, TZ = "UTC"): Promise<string> {
    const env = { NODE_OPTIONS: `--require=${JSON.stringify(AS_DARWIN)}`, LC_ALL: "C", TZ };
    const command = startCommand(["cluster", ...line.split(" ")], folder.cwd, env);
    expect(await command.ended(), command.output()).to.equal(0);
    return command.output();
  }

  it("knows its node although `ps` garbles the path, and takes no other process for it", async () => {
    const directory = join(folder.cwd, "größe");
    try {
      await cluster(`start --detach --nodes 1 --dir größe ${FREE_PORTS}`);
      cpSync(join(directory, "cluster.json"), join(folder.directory, "cluster.json"));
      expect(await cluster("stop"), "in a copy").to.equal("nothing was running\n");

      const state = requireCluster(directory);
      const identity = state.nodes[0]?.identity?.replace(/(:\d\d) \d{4}/, "$1 1999");
      writeCluster(directory, withNode(state, "n1", { identity }));
      expect(await cluster("stop --dir größe"), "with a reused pid").to.equal("nothing was running\n");
      writeCluster(directory, state);

      await cluster("kill n1 --dir größe", "EST5");
      await cluster("start-node n1 --dir größe");
      // The node is paused, since it must not see its directory move.
      await cluster("kill n1 --dir größe --signal SIGSTOP");
      // A file system that ignores letter case knows the directory by this name too.
      renameSync(directory, join(folder.cwd, "Größe"));
      await cluster("kill n1 --dir Größe").finally(() => renameSync(join(folder.cwd, "Größe"), directory));
    } finally {
      await folder.run("cluster stop --dir größe");
    }
  });

  it("stops a node that was started without a recorded identity, as by 0.9.0", async () => {
    await folder.must(`cluster start --detach --nodes 1 ${FREE_PORTS}`);
    writeCluster(folder.directory, withNode(requireCluster(folder.directory), "n1", { identity: undefined }));
    await cluster("stop");
    expect(folder.nodes().map(({ pid }) => pid)).to.deep.equal([null]);
  });
});
