import { expect } from "chai";
import type { LeaseSpan } from "@raftkv/store";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, openWithGroup } from "../support/log.js";
import type { Operation } from "../support/model.js";

/** Lease ids just above this number encode a key's own expiry time. */
const DUE = 2 ** 51;
const put = (key: string, lease: number): Operation => ({
  kind: "put",
  key: Buffer.from(key),
  value: Buffer.from("v"),
  lease,
});

describe("Store.leaseMarks", () => {
  afterEach(removeDirectories);

  it("lists the keys of a range of leases in order, including new writes, and resumes at fromKey", async () => {
    const store = await openWithGroup(await makeDirectory());
    const log = [put("d", DUE + 1), put("c", DUE + 2), put("b", DUE + 2), put("a", DUE + 3), put("plain", 5)];
    await applyTo(store, [...log, put("moved", DUE + 1), put("moved", DUE + 9)], 7);
    // Returns each key with its lease's offset from DUE, followed by the `more` flag.
    const listed = async (span: LeaseSpan, maxKeys: number): Promise<unknown[]> => {
      const { marks, more } = await store.leaseMarks(span, { maxKeys });
      return [...marks.map(({ lease, key }) => `${lease - DUE} ${Buffer.from(key).toString()}`), more];
    };
    expect(await listed({ from: DUE, to: DUE + 3 }, 3)).to.deep.equal(["1 d", "2 b", "2 c", false]);
    expect(await listed({ from: DUE + 2, fromKey: Buffer.from("c"), to: 2 * DUE }, 2)).to.deep.equal([
      "2 c",
      "3 a",
      true,
    ]);
    await store.close();
  });
});
