import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { requireOwner } from "../../dist/offline/owner.js";
import { asNobody } from "../support/as-nobody.js";

describe("requireOwner", () => {
  it("reports an unreadable directory as a permission problem, not as missing data", function () {
    const dataDir = temporaryDirectory();
    try {
      mkdirSync(join(dataDir, "wal"));
      chmodSync(dataDir, 0);
      asNobody(this, () =>
        expect(() => requireOwner(dataDir))
          .to.throw(/permission denied.*do this as the user/)
          .with.property("code", "FOREIGN_DATA"),
      );
    } finally {
      chmodSync(dataDir, 0o700);
      rmSync(dataDir, { recursive: true });
    }
  });

  it("points to the folder below a directory that holds no node", () => {
    const folder = temporaryDirectory();
    mkdirSync(join(folder, "data", "wal"), { recursive: true });
    expect(() => requireOwner(folder))
      .to.throw(`${join(folder, "data")} does`)
      .with.property("code", "NO_DATA");
    rmSync(folder, { recursive: true });
  });
});
