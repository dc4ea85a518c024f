import { expect } from "chai";
import type { LeaseSpan } from "@raftkv/store";
import { makeDirectory, removeDirectories } from "../support/directory.js";
import { applyTo, durableNow, openWithGroup } from "../support/log.js";
import { withSeeds } from "../support/random.js";
import { RecordingDisk } from "../support/recording-disk.js";
import { isChange } from "../../dist/record/record-keys.js";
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

  it("S5: lists the sparse marks of full batches, which never share a flush with their changes", () =>
    withSeeds(3, async (random) => {
      const disk = new RecordingDisk();
      const store = await openWithGroup(await makeDirectory(), { unwrittenBytesMax: 0 }, disk);
      const dues = new Map<string, number>();
      const log: Operation[] = [];
      while (log.length < 100) {
        const [key, due] = [`k${random.below(10)}`, random.below(6)];
        dues.set(key, due);
        await applyTo(store, log, log.push(put(key, DUE + due)));
        if (random.below(20) === 0) await store.checkpoint(durableNow);
        const maxKeys = 1 + random.below(8);
        const { marks, more } = await store.leaseMarks({ from: DUE + 1, to: DUE + 5 }, { maxKeys });
        const all = [...dues].flatMap(([name, at]) => (at >= 1 && at < 5 ? `${at} ${name}` : [])).sort();
        const listed = marks.map((mark) => `${mark.lease - DUE} ${Buffer.from(mark.key).toString()}`);
        expect([listed, more]).to.deep.equal([all.slice(0, maxKeys), all.length > maxKeys]);
      }
      await store.hashState();
      await store.verify();
      await store.close();
      const unflushed = new Set<boolean>();
      for (const event of disk.events) {
        if (event.kind === "flush" && !event.latest) unflushed.clear();
        if (event.kind !== "write" || event.batch.revision !== undefined) continue;
        for (const { key, value } of event.batch.operations) if (value !== null) unflushed.add(isChange(key));
        expect(unflushed.size, "the kinds of records in one flush").to.be.at.most(1);
      }
    }));
});
