// During an import from etcd, a Fence writes the copied keys, and must stop once another client writes to their range.
import type { Client } from "@raftkv/client";
import { etcdApi } from "@raftkv/etcd";
import { PATIENCE_MS, closeWithTest, codeOf, failure } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Fence } from "../../dist/migration/fence.js";
import { Link } from "../../dist/migration/link.js";
import { ImportState } from "../../dist/migration/state.js";

/** The ways in which another client can change the imported range. */
const INTRUSIONS = [
  { does: "overwrites", key: "p/old", intrude: (client: Client) => client.put("p/old", "same") },
  { does: "deletes", key: "p/old", intrude: (client: Client) => client.delete("p/old") },
  { does: "creates", key: "p/new", intrude: (client: Client) => client.put("p/new", "theirs") },
];

/** A key to write. `exists` says whether the import expects it in the cluster. */
function copyOf(key: string, { exists, group }: { readonly exists: boolean; readonly group: number }) {
  return { key: Buffer.from(key), value: Buffer.from("copy"), lease: 0, exists, group };
}

/** Runs `action` once, between the link's next reading of the cluster's revision and the return of that reading. */
function afterNextRevisionRead(link: Link, action: () => Promise<unknown>): void {
  const readRevision = link.revision.bind(link);
  link.revision = async () => {
    link.revision = readRevision;
    const revision = await readRevision();
    await action();
    return revision;
  };
}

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
  async function setUp(writer = client, address = endpoint) {
    await writer.delete({ prefix: "p/" });
    const state = new ImportState(null);
    state.checked = { revision: (await writer.put("p/old", "same")).revision, keys: 1 };
    const range = { key: Buffer.from("p/"), range_end: Buffer.from("p0") };
    const target = new Link(
      {
        name: "it",
        addresses: [address],
        range,
        tls: () => null,
        user: async () => null,
        clusterId: null,
        warn() {},
      },
      PATIENCE_MS,
    );
    closeWithTest(target);
    const fence = new Fence({ client: writer, target, state }, new AbortController().signal);
    const write = (...keys: string[]) =>
      fence.write(keys.map((key, group) => copyOf(key, { exists: key === "p/old", group })));
    return { fence, target, write };
  }
  const copies = async () =>
    (await client.getRange({ prefix: "p/" })).entries.filter((entry) => entry.text() === "copy");
  const compact = async () => client.compact((await client.put("beside", "")).revision);

  for (const { does, intrude, key } of INTRUSIONS) {
    it(`writes neither the key that another client ${does} just after the check, nor any after it`, async () => {
      const { fence, target, write } = await setUp();
      afterNextRevisionRead(target, () => intrude(client));
      // The fence aborts its transaction on purpose, by naming a lease that does not exist.
      expect(await codeOf(write(key, "p/later"))).to.equal("LEASE_NOT_FOUND");
      expect(await codeOf(fence.check())).to.equal("OTHER_WRITER");
      expect(await copies()).to.deep.equal([]);
    });

    it(`writes nothing once another client ${does} a key`, async () => {
      const { write } = await setUp();
      await intrude(client);
      expect(await codeOf(write("p/later"))).to.equal("OTHER_WRITER");
      expect(await copies()).to.deep.equal([]);
    });

    it(`writes nothing once another client ${does} a key, even if that is compacted`, async () => {
      const { write } = await setUp();
      await intrude(client);
      await compact();
      expect(await codeOf(write("p/later"))).to.equal("OTHER_WRITER");
      expect(await copies()).to.deep.equal([]);
    });
  }

  it("blames another client only if the history names one", async () => {
    const stopOf = async (writer: Client, address: string): Promise<string> => {
      const { fence } = await setUp(writer, address);
      await writer.put("p/old", "theirs");
      return (await failure(fence.check())).message;
    };
    expect(await stopOf(client, endpoint)).to.match(/^another client is writing/);
    // Log format 7 records no authors.
    const nameless = await startCluster({ nodes: 1, parts: { protocols: [etcdApi], logFormat: 7 } });
    expect(await stopOf(await nameless.connect(), nameless.endpoint("n1"))).to.match(
      /^the history does not tell who changed "p\/old"/,
    );
  });

  it("keeps to the cluster's limit on a transaction's operations", async () => {
    const { fence } = await setUp();
    const keys = Array.from({ length: 100 }, (_, at) => `p/${at}`);
    await fence.write(keys.map((key) => copyOf(key, { exists: false, group: 0 })));
    await fence.write(keys.map((key) => copyOf(key, { exists: true, group: 0 })));
    expect(await copies()).to.have.length(100);
  });

  it("is not stopped by writes outside its range, or by compactions", async () => {
    const { write } = await setUp();
    await write("p/1");
    await client.put("beside", "");
    await write("p/2");
    await compact();
    await write("p/old");
    expect(await copies()).to.have.length(3);
  });
});
