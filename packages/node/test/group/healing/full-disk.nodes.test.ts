import { existsSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { ServiceNodes } from "../../support/service-nodes.js";
import { groupDirectory } from "./damage.js";

/** Every write to it fails with ENOSPC (full(4)). */
const FULL = "/dev/full";

describe("a damaged store on a full disk (R26, S12)", () => {
  it(`is not fatal: the node writes damaged.json later, and heals (needs ${FULL})`, async function () {
    if (!existsSync(FULL)) this.skip();
    const cluster = await ServiceNodes.start(2);
    const { nodes } = cluster;
    try {
      await nodes.start();
      // With the other member down, the healing cannot finish.
      await nodes.stop("n2");
      const note = join(groupDirectory(nodes, "n1"), "damaged.json");
      symlinkSync(FULL, `${note}.tmp`);
      const healing = async () => (await nodes.status("n1")).healing;
      const store = cluster.node("n1").data()?.store ?? expect.fail("n1 has no store");
      store.fail(new StoreCorruptError("000005.ldb", "a checksum", "another"));
      expect(await healing()).to.contain("000005.ldb");
      expect(existsSync(note)).to.equal(false);

      rmSync(`${note}.tmp`);
      await until("the damage is noted", () => nodes.failures.get("n1") ?? (existsSync(note) || null));
      expect([...nodes.failures.values()]).to.deep.equal([]);
      await nodes.launch("n2");
      await until("n1 is whole", async () => (await healing()) === null);
      expect(existsSync(note)).to.equal(false);
    } finally {
      await cluster.close();
    }
  });
});
