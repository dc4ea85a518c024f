import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { exitCodeOf, forceNewCluster } from "@raftkv/node";
import { expect } from "chai";
import { asNobody } from "../support/as-nobody.js";

describe("forceNewCluster", () => {
  it("reports an unreadable directory as a permission problem, not as missing data", async () => {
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
