import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { exitCodeOf, forceNewCluster } from "@raftkv/node";
import { expect } from "chai";
import { asNobody } from "../support/as-nobody.js";

describe("a new cluster of a survivor", () => {
  it("is not said to be impossible for want of data by a user who may not look at it", async () => {
    const dataDir = temporaryDirectory();
    try {
      mkdirSync(join(dataDir, "wal"));
      chmodSync(dataDir, 0);
      const forced = asNobody(() => forceNewCluster(dataDir, () => false));
      const error = await forced.catch((thrown: unknown) => thrown);
      expect(error).to.have.property("code", "FOREIGN_DATA");
      expect((error as Error).message)
        .to.contain("permission denied")
        .and.to.contain("do this as the user");
      expect(exitCodeOf(error)).to.equal(2);
    } finally {
      chmodSync(dataDir, 0o700);
      rmSync(dataDir, { recursive: true });
    }
  });
});
