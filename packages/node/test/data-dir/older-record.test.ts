import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { temporaryDirectory } from "@raftkv/kit";
import { openRecordOf } from "../../dist/data-dir/identity.js";

const MEMBER = { name: "n1", serverId: "1111111111111111", peer: "127.0.0.1:7501", client: null };
const OLDEST = {
  format: 1,
  name: "n1",
  serverId: MEMBER.serverId,
  clusterId: "c",
  start: "init",
  begun: true,
};

describe("a node.json of another version (R25)", () => {
  let directory: string;

  beforeEach(() => {
    directory = temporaryDirectory();
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  function opened(record: object): ReturnType<typeof openRecordOf> {
    writeFileSync(join(directory, "node.json"), JSON.stringify(record));
    return openRecordOf(directory);
  }

  it("is read without the fields that came later", () => {
    expect(opened({ ...OLDEST, members: [MEMBER] })).to.deep.equal({
      ...OLDEST,
      members: [{ ...MEMBER, witness: false }],
      former: [],
      restored: null,
      membersIndex: 0,
      removed: false,
      unfinished: false,
    });
  });

  it("is refused when its format is newer, and the error names both formats", () => {
    expect(() => opened({ ...OLDEST, members: [MEMBER], format: 3 }))
      .to.throw("has format 3, this version reads up to format 2")
      .with.property("code", "FOREIGN_DATA");
  });
});
