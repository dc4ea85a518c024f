import { StatusError } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import { codeOf, standIn } from "@raftkv/kit";
import { expect } from "chai";
import { checkLineage, noteVersion } from "../../dist/migration/lineage.js";
import { ImportState } from "../../dist/migration/state.js";

const key = Buffer.from("a");
const version = (revision: number, value = "v"): KeyValue =>
  standIn({ key, mod_revision: revision, value: Buffer.from(value) });

/** Checks an etcd that is at revision 9, for an import that has read the key at revision 5. */
function check(kvs: KeyValue[], isCompacted = false): Promise<number> {
  const state = new ImportState(null);
  noteVersion(state, version(5));
  const call = async (_method: unknown, { revision = 0 }): Promise<unknown> => {
    if (isCompacted && revision > 0)
      throw new StatusError({ code: 11, message: "required revision has been compacted" });
    return { header: { revision: 9 }, raftIndex: 20, kvs };
  };
  return checkLineage(state, key, standIn({ call }), {});
}

describe("an import from an etcd that has passed its old revision (E8)", () => {
  it("goes on if etcd still has the newest version that was read, or has compacted it", async () => {
    expect([await check([version(5)]), await check([version(6)], true)]).to.deep.equal([9, 9]);
  });

  it("stops if that version is gone or differs", async () => {
    for (const kvs of [[], [version(4)], [version(5, "other")]])
      expect(await codeOf(check(kvs))).to.equal("SOURCE_WENT_BACK");
    expect(await codeOf(check([version(4)], true))).to.equal("SOURCE_WENT_BACK");
  });
});
