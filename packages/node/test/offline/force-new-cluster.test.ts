import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { exitCodeOf, forceNewCluster, parseNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { LogWriter, term } from "raft-ts";
import { openRecord, saveRecord } from "../../dist/data-dir/identity.js";
import { FIRST_GROUP } from "../../dist/group/open-group.js";
import { asNobody } from "../support/as-nobody.js";
import { scratchDirectory } from "../support/scratch-directory.js";

describe("forceNewCluster", () => {
  const directory = scratchDirectory();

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

  it("writes its entries in a new term, so that none can be taken for an entry of the old leader", async () => {
    const dataDir = directory.path;
    const addresses = {
      listenClient: "127.0.0.1:7401",
      listenPeer: "127.0.0.1:7501",
      initialCluster: "n1=127.0.0.1:7501",
    };
    const record = openRecord(parseNodeOptions({ name: "n1", dataDir, init: true, ...addresses }, {}), false);
    saveRecord(dataDir, { ...record, clusterId: "c".repeat(32) });
    const log = await LogWriter.open({ dir: join(dataDir, "wal"), enableMemtable: false });
    log.append({
      group: FIRST_GROUP,
      hardState: { currentTerm: term(7), votedFor: null },
      base: null,
      entries: [],
    });
    await log.close();
    await forceNewCluster(dataDir, () => true);
    // A second run reports the log as the first has left it.
    expect(await forceNewCluster(dataDir, () => true)).to.include({ lastTerm: 8 });
  });
});
