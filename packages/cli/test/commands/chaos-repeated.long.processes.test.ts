import { seed } from "@raftkv/kit";
import { expect } from "chai";
import { chaos, onlyOnLinux } from "../support/chaos.js";
import { ClusterFolder, FREE_PORTS } from "../support/cluster-folder.js";

describe("raftkv chaos", () => {
  onlyOnLinux();

  it("passes ten times in a row with all four faults, beside a cluster in its folder", async () => {
    const here = new ClusterFolder();
    try {
      await here.must(`cluster start --detach ${FREE_PORTS}`);
      const state = async () => [
        here.nodes(),
        await here.runningNames(),
        (await here.rows()).map(({ hash }) => hash),
      ];
      await here.converged();
      const before = await state();
      for (let round = 0; round < 10; round += 1) {
        const run = chaos(["--time=30s", "--json", `--seed=${(seed() % 1_000_000) + round}`], {}, here.cwd);
        await run.ends(0, /"verdict":"pass".*"missed":\[\]/);
        expect(run.files()).to.deep.equal([]);
      }
      expect(await state()).to.deep.equal(before);
    } finally {
      await here.close();
    }
  });
});
