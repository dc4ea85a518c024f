import { existsSync, readFileSync } from "node:fs";
import { GrpcClient, KV, Watch } from "@raftkv/etcd";
import { closeWithTest } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const DOCUMENTS = 1_000;

describe("A node with --memory-bytes 256MiB", () => {
  it("C7: keeps to it while it answers a range, a history and watches of 250 MB", async function () {
    if (!existsSync("/proc/self/status")) this.skip();
    const cluster = await planCluster({
      processes: true,
      nodes: 1,
      disk: true,
      flags: ["--memory-bytes", "256MiB"],
    });
    const status = `/proc/${cluster.spawn("n1")}/status`;
    await cluster.settled();
    const [client, etcd] = [await cluster.connect(), new GrpcClient(`http://${cluster.endpoint("n1")}`)];
    closeWithTest(etcd);
    for (let at = 0; at < DOCUMENTS; at++) await client.put(`d/${at}`, Buffer.alloc(250_000, at));
    const { revision } = await client.put("d/0", "");
    const { revision: start_revision } = await client.delete({ prefix: "d/" });
    const mib: number[] = [];
    const sampling = setInterval(
      () => mib.push(Number(/RssAnon:\s+(\d+)/.exec(readFileSync(status, "utf8"))?.[1]) / 1024),
      10,
    );
    try {
      const range = { key: Buffer.from("d/"), range_end: Buffer.from("d0") };
      const { kvs } = await etcd.call(KV.Range, { ...range, revision });
      const { entries } = await client.history({ prefix: "d/" }, { limit: DOCUMENTS });
      expect([kvs.length, entries.length]).to.deep.equal([DOCUMENTS, DOCUMENTS]);
      const [stalled, reading] = [etcd.open(Watch.Watch), etcd.open(Watch.Watch)];
      for (const stream of [stalled, reading]) {
        stream.send({ create_request: { ...range, start_revision, prev_kv: true, fragment: true } });
        await stream.next();
      }
      await client.compact(start_revision);
      let values = 0;
      for await (const { events } of reading)
        if ((values += events.filter(({ prev_kv }) => prev_kv !== null).length) === DOCUMENTS) break;
      expect(values).to.equal(DOCUMENTS);
    } finally {
      clearInterval(sampling);
    }
    expect(Math.max(...mib)).to.be.within(1, 256);
  });
});
