import { etcdApi } from "@raftkv/etcd";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";

/** Starts a node, which can also play etcd. */
async function startSide() {
  const cluster = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
  const endpoint = cluster.endpoint("n1");
  const run = (line: string) => raftkv(patient(`${line} --endpoints ${endpoint}`.split(" ")));
  return { endpoint, run, client: await cluster.connect() };
}

describe("a migration that would leave data behind", () => {
  it("fails the import for a mistyped prefix and for a writer, unless --yes makes it a rehearsal", async () => {
    const [source, target] = await Promise.all([startSide(), startSide()]);
    const line = `import --from-etcd ${source.endpoint} --replace --json`;
    await source.client.put("orders/0", "");
    expect(await target.run(`${line} --from-prefix order/`)).to.include({ code: 2 });
    const whileWriting = async (more: string): Promise<number> => {
      const over = new AbortController();
      const imported = target.run(line + more).finally(() => over.abort());
      while (!over.signal.aborted) await source.client.put("orders/1", "");
      return (await imported).code;
    };
    expect([await whileWriting(""), await whileWriting(" --yes")]).to.deep.equal([5, 0]);
    expect(await target.run(line)).to.include({ code: 0 });
  });

  it("refuses the export of a stream unless --partial is given, but not that of a queue", async () => {
    const [source, target] = await Promise.all([startSide(), startSide()]);
    const line = `export --to-etcd ${target.endpoint} --yes`;
    await source.client.queue("mail").add("later", { delayMs: 3_600_000 });
    expect(await source.run(line)).to.include({ code: 0 });
    await source.client.stream("audit").append([{ body: "paid" }]);
    await source.client.put("new", "");
    expect([(await source.run(line)).code, await target.client.get("new")]).to.deep.equal([2, null]);
    expect(await source.run(`${line} --partial`)).to.include({ code: 0 });
    expect(await target.client.get("new")).not.to.equal(null);
  });
});
