import { mkdirSync, promises, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { mock } from "node:test";
import { standIn, temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { missingFile } from "../../dist/data-dir/missing-file.js";

describe("the search for a missing file (W16)", () => {
  afterEach(() => {
    mock.restoreAll();
    syncBuiltinESMExports();
  });

  it("finds each one, and does not wait for the disk once for each segment", async () => {
    const dataDir = temporaryDirectory();
    const [wal, record] = [join(dataDir, "wal"), join(dataDir, "node.json")];
    const neededPaths = Array.from({ length: 50 }, (_, at) => join(wal, `${at}.wal`));
    mkdirSync(wal);
    for (const path of [record, ...neededPaths]) writeFileSync(path, "");
    const search = () => missingFile(dataDir, standIn({ neededPaths }));
    const access = mock.method(promises, "access").mock;
    syncBuiltinESMExports();
    expect(await search()).to.equal(null);
    expect(access.callCount()).to.be.below(3);
    for (const [removed, found] of [
      [neededPaths[20], neededPaths[20]],
      [wal, neededPaths[0]],
      [record, record],
    ]) {
      rmSync(removed ?? "", { recursive: true });
      expect(await search()).to.equal(found);
    }
  });
});
