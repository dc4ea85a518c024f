import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { pino } from "pino";
import { hashWith } from "../../dist/auth/passwords/scrypt.js";
import { RootReset, prepareRootReset } from "../../dist/service/root-reset.js";
import { checkedJson } from "../../dist/data-dir/checked-json.js";

const OLD_SETTING = `$scrypt$ln=2,r=8,p=1$${"A".repeat(22)}$`;

describe("resetting root's password (A8)", () => {
  // Starts a `RootReset` on a data directory in which 0.2.0 has prepared a reset to this password.
  function startWith(password: string): { proposed: number; logged: string } {
    const dataDir = temporaryDirectory();
    const hash = hashWith(OLD_SETTING, Buffer.from(password));
    writeFileSync(join(dataDir, "root-reset.json"), checkedJson({ hash }));
    const seen = { proposed: 0, logged: "" };
    const logger = pino({}, { write: (line) => void (seen.logged += line) });
    new RootReset(dataDir, { add: () => void (seen.proposed += 1) }, logger).tick(0);
    return seen;
  }

  it("prepareRootReset rejects an empty password", async () => {
    const dataDir = temporaryDirectory();
    mkdirSync(join(dataDir, "wal"));
    for (const password of ["", "\0"]) {
      const failure = await prepareRootReset(dataDir, Buffer.from(password), 2).catch(
        (error: unknown) => error,
      );
      expect(failure).to.be.instanceOf(RangeError);
    }
  });

  it("RootReset proposes a reset that 0.2.0 prepared, unless its password is empty", () => {
    expect(startWith("found again")).to.deep.equal({ proposed: 1, logged: "" });
    for (const { logged, proposed } of ["", "\0"].map(startWith)) {
      expect(proposed).to.equal(0);
      expect(logged).to.contain("its password is empty");
    }
  });
});
