import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { itLong, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { REPLY_ERROR, getRequest } from "@raftkv/protocol";
import type { NodeStatus } from "@raftkv/node";
import { ask } from "../../support/http.js";
import { RawClient } from "../../support/raw-client.js";

interface Tables {
  getSync(key: Buffer): Buffer | undefined;
  batch(): {
    put(key: Buffer, value: Buffer): void;
    write(options: { readonly sync: true }): Promise<void>;
  };
  close(): Promise<void>;
}

interface TablesModule {
  readonly SortedTables: {
    open(location: string, options: object, fileSystem: unknown): Promise<Tables>;
  };
}

/** Imports a module that the store package does not export. */
function storeModule<Module>(path: string): Promise<Module> {
  return import(new URL(`../../../../store/dist/${path}`, import.meta.url).href) as Promise<Module>;
}

/** Changes the last byte of a short value in a stopped node's store, in a way that no checksum detects. */
async function tamper(dataDir: string, key: string): Promise<void> {
  const { SortedTables } = await storeModule<TablesModule>("tables/sorted-tables.js");
  const { nodeFileSystem } = await storeModule<{ readonly nodeFileSystem: unknown }>("disk/file-system.js");
  const group = join(dataDir, "groups", "1");
  const store = readdirSync(group).find((name) => name.startsWith("store-")) ?? "";
  const options = { create: false, writeBufferBytes: 1_000_000 };
  const tables = await SortedTables.open(join(group, store, "tables"), options, nodeFileSystem);
  const latest = Buffer.from(`L${key}`);
  const record = tables.getSync(latest) ?? Buffer.alloc(0);
  record[record.length - 1] = (record.at(-1) ?? 0) ^ 1;
  const batch = tables.batch();
  batch.put(latest, record);
  await batch.write({ sync: true });
  await tables.close();
}

async function statusOf(endpoint: string): Promise<NodeStatus> {
  return JSON.parse((await ask(endpoint, "/v1/status")).text) as NodeStatus;
}

describe("background hash checks", () => {
  let nodes: LocalNodes;
  const settings = { hashCheckIntervalMs: "100", hashCheckPercent: "100" };

  async function started(count: number, witnesses = 0): Promise<void> {
    nodes = await startCluster({ nodes: count, witnesses, settings });
  }

  /** Puts keys through the client library, which retries if the leader changes. */
  async function put(count: number): Promise<void> {
    const client = await nodes.connect();
    try {
      await Promise.all(Array.from({ length: count }, (_, at) => client.put(`key ${at}`, `value ${at}`)));
    } finally {
      await client.close();
    }
  }

  /** Waits until the node has matched a majority at an index beyond `above`, and returns that index. */
  const compared = (name: string, above: number): Promise<number> =>
    until(`${name} was compared`, async () => {
      const { hashComparedIndex } = await statusOf(nodes.endpoint(name));
      return hashComparedIndex > above ? hashComparedIndex : null;
    });

  itLong(
    "quarantine a replica that differs, for good, while the others name it and keep serving",
    async () => {
      await started(3);
      // Equal replicas raise no alarm, even under writes.
      let index = 0;
      for (let round = 0; round < 2; round += 1) {
        await put(300);
        index = await compared("n2", index);
      }
      for (const name of ["n1", "n2", "n3"]) await compared(name, 0);
      for (const status of await nodes.statuses()) {
        expect(status).to.include({ hashAlarm: null, failure: null });
        expect(await metricOf(nodes.endpoint(status.name), "raftkv_hash_differs")).to.equal(0);
      }
      // One replica gets a wrong value.
      const bad = (await nodes.leader()).name;
      const good = ["n1", "n2", "n3"].filter((name) => name !== bad);
      await nodes.stop(bad);
      await tamper(nodes.option(bad).dataDir, "key 77");
      await nodes.launch(bad);

      const expectStopped = async (): Promise<void> => {
        const status = await until(`${bad} knows that it differs`, async () => {
          const now = await statusOf(nodes.endpoint(bad));
          return now.failure === null ? null : now;
        });
        expect(status).to.include({ role: "failed", leader: null });
        expect(status.failure?.code).to.equal("REPLICA_DIFFERS");
        expect(status.failure?.message).to.contain(good.join(", ")).and.to.contain("must be replaced");
        for (const path of ["/ready", "/health"]) {
          const response = await ask(nodes.endpoint(bad), path);
          expect(response.status, path).to.equal(503);
          expect(JSON.parse(response.text), path).to.include({ code: "REPLICA_DIFFERS" });
        }
        expect(await metricOf(nodes.endpoint(bad), "raftkv_failed")).to.equal(1);
        expect(await metricOf(nodes.endpoint(bad), "raftkv_hash_differs")).to.equal(1);
        const client = await RawClient.greeted(nodes.endpoint(bad));
        const reply = await client.one(getRequest(1, 0, Buffer.from("key 77"), false, 0));
        expect(reply, "serializable reads too").to.include({
          op: REPLY_ERROR,
          code: "UNAVAILABLE",
          retryable: true,
        });
        client.close();
      };
      await expectStopped();
      expect(existsSync(join(nodes.option(bad).dataDir, "quarantine.json"))).to.equal(true);
      for (const name of good) {
        const status = await until(`${name} knows of it`, async () => {
          const now = await statusOf(nodes.endpoint(name));
          // A node that receives the wrong hash before the other correct one first reports a tie.
          return now.hashAlarm === null || now.hashAlarm.includes("no majority says yet") ? null : now;
        });
        expect(status).to.include({ hashAlarm: `${bad} differs from the majority`, failure: null });
        expect(await metricOf(nodes.endpoint(name), "raftkv_hash_differs")).to.equal(1);
      }
      await until("the others have a leader", async () =>
        (await nodes.statuses()).some(({ role }) => role === "leader"),
      );
      await put(10);

      // The quarantine survives a restart, and the node no longer counts towards a majority.
      await nodes.stop(bad);
      await nodes.launch(bad);
      await expectStopped();
      const { lastIndex } = await nodes.leader();
      await nodes.stop(good[0] ?? "");
      await until("the last one leads no more: the wrong one votes for nobody", async () =>
        (await nodes.statuses()).some(({ role }) => role === "leader") ? null : true,
      );
      expect((await statusOf(nodes.endpoint(bad))).lastIndex).to.be.at.most(lastIndex);
    },
  );

  it("raise an alarm but stop neither of two differing replicas, as a witness has no hash (R24)", async () => {
    await started(3, 1);
    await put(100);
    // Wait for a check after the puts. n2 has then applied them, and will not replay them over the changed value.
    await compared("n1", (await statusOf(nodes.endpoint("n1"))).lastIndex);
    await nodes.stop("n2");
    await tamper(nodes.option("n2").dataDir, "key 5");
    await nodes.launch("n2");
    for (const name of ["n1", "n2"]) {
      const status = await until(`${name} raises the alarm`, async () => {
        const now = await statusOf(nodes.endpoint(name));
        return now.hashAlarm === null ? null : now;
      });
      expect(status.failure).to.equal(null);
      expect(status.hashAlarm).to.match(
        /differ at index \d+, and no majority says yet which is right: n1 .*, n2 /,
      );
    }
    expect(await statusOf(nodes.endpoint("n3"))).to.include({ hashAlarm: null, hashComparedIndex: 0 });
    await put(10);
  });
});
