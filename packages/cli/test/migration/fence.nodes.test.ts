// During an import from etcd, a Fence writes the copied keys, and must stop once another client writes to their range.
import type { Client } from "@raftkv/client";
import { etcdApi } from "@raftkv/etcd";
import { PATIENCE_MS, closeWithTest, codeOf } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Fence } from "../../dist/migration/fence.js";
import { Link } from "../../dist/migration/link.js";
import { ImportState } from "../../dist/migration/state.js";

/** The ways in which another client can change the imported range, each with the key that it changes. */
const OTHERS: Record<string, readonly [key: string, write: (client: Client) => Promise<unknown>]> = {
  overwrites: ["p/old", (client) => client.put("p/old", "same")],
  deletes: ["p/old", (client) => client.delete("p/old")],
  creates: ["p/new", (client) => client.put("p/new", "theirs")],
};

describe("Fence (E8)", () => {
  let client: Client;
  let endpoint: string;
  before(async () => {
    const nodes = await startCluster({
      nodes: 1,
      settings: { maxTxnOperations: 128 },
      parts: { protocols: [etcdApi] },
    });
    [client, endpoint] = [await nodes.connect(), nodes.endpoint("n1")];
  });

  /** Resets the range "p/" to the one key "p/old", and returns a fence that has checked it up to that write. */
  async function begin() {
    await client.delete({ prefix: "p/" });
    const state = new ImportState(null);
    state.checked = { revision: (await client.put("p/old", "same")).revision, keys: 1 };
    const range = { key: Buffer.from("p/"), range_end: Buffer.from("p0") };
    const target = new Link(
      {
        name: "it",
        addresses: [endpoint],
        range,
        tls: () => null,
        user: async () => null,
        clusterId: null,
        warn() {},
      },
      PATIENCE_MS,
    );
    closeWithTest(target);
    const fence = new Fence({ client, target, state }, new AbortController().signal);
    const write = (...keys: string[]) =>
      fence.write(
        keys.map((key, group) => ({
          key: Buffer.from(key),
          value: Buffer.from("copy"),
          lease: 0,
          exists: key === "p/old",
          group,
        })),
      );
    return { fence, target, write };
  }
  const copies = async () =>
    (await client.getRange({ prefix: "p/" })).entries.filter((entry) => entry.text() === "copy");
  const compact = async () => client.compact((await client.put("beside", "")).revision);

  for (const [does, [key, other]] of Object.entries(OTHERS)) {
    it(`writes neither the key that another client ${does} just after the check, nor any after it`, async () => {
      const { fence, target, write } = await begin();
      // The other client writes once, right after the fence's check has read the cluster's revision.
      const revision = target.revision.bind(target);
      target.revision = () =>
        (target.revision = revision)().then(async (read) => (await other(client), read));
      // The fence aborts its transaction on purpose, by naming a lease that does not exist.
      expect([await codeOf(write(key, "p/later")), await codeOf(fence.check())]).to.deep.equal([
        "LEASE_NOT_FOUND",
        "OTHER_WRITER",
      ]);
      expect(await copies()).to.deep.equal([]);
    });

    for (const isCompacted of [false, true])
      it(`writes nothing once another client ${does} a key${isCompacted ? ", even if that is compacted" : ""}`, async () => {
        const { write } = await begin();
        await other(client);
        if (isCompacted) await compact();
        expect([await codeOf(write("p/later")), await copies()]).to.deep.equal(["OTHER_WRITER", []]);
      });
  }

  it("keeps to the cluster's limit on a transaction's operations", async () => {
    const { fence } = await begin();
    for (const exists of [false, true])
      await fence.write(
        Array.from({ length: 100 }, (_, at) => ({
          key: Buffer.from(`p/${at}`),
          value: Buffer.from("copy"),
          lease: 0,
          exists,
          group: 0,
        })),
      );
    expect(await copies()).to.have.length(100);
  });

  it("is not stopped by writes outside its range, or by compactions", async () => {
    const { write } = await begin();
    await write("p/1");
    await client.put("beside", "");
    await write("p/2");
    await compact();
    await write("p/old");
    expect(await copies()).to.have.length(3);
  });
});
