// `StaleDiskError` tells an operator how to replace a member whose directory has lost votes or entries.
import { expect } from "chai";
import { StaleDiskError } from "../../dist/data-dir/stale-disk.js";
import { record, three } from "../support/founders.js";

describe("StaleDiskError (R27)", () => {
  it("gives the command that adds the member again in its old role", () => {
    const messageOf = (witness: boolean): string =>
      new StaleDiskError("/data", record({ members: three("n1", { witness }) }), "evidence").message;
    expect(messageOf(false)).to.include("`raftkv member add n1 --peer n1:7501`");
    expect(messageOf(true)).to.include("`raftkv member add n1 --peer n1:7501 --witness`");
  });
});
